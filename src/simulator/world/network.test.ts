import { expect, it } from 'vitest';
import { hostId } from '../../model/ids.ts';
import type { TransportEvents } from '../../ports/transport.ts';
import { VirtualNetwork } from './network.ts';
import { SeededRandom } from './random.ts';
import { VirtualTime } from './time.ts';

const [a, b] = [hostId('a'), hostId('b')];
const receiver = { isFrozen: false, receive: (callback: () => void) => callback() };

it('a session delivers its frames in order, also after its link was cut for a moment', () => {
  for (let seed = 0; seed < 100; seed += 1) {
    const time = new VirtualTime(() => {});
    const network = new VirtualNetwork(time, new SeededRandom(`${seed}`), { loss: 0.05 });
    const got: number[] = [];
    const ignored: TransportEvents = { up: () => {}, down: () => {}, frame: () => {} };
    const sender = network.attach(a, receiver);
    const other = network.attach(b, receiver);
    sender.start(ignored);
    other.start({ ...ignored, frame: (_from, [number = -1]) => got.push(number) });
    sender.setPeers(new Map([[b, '']]));
    other.setPeers(new Map([[a, '']]));
    time.advance(500);
    for (let number = 0; number < 200; number += 1) {
      if (number === 50) network.cut(a, b);
      if (number === 100) network.heal(a, b);
      sender.send(b, [new Uint8Array([number])]);
      time.advance(5);
    }
    time.advance(5000);
    expect(got).toEqual([...got].sort((one, two) => one - two));
    expect(got.length).toBeGreaterThan(100);
  }
});

it('a line delays the frames of its direction, and queues them at its rate', () => {
  const time = new VirtualTime(() => {});
  const network = new VirtualNetwork(time, new SeededRandom('line'));
  const arrivals: string[] = [];
  const [atA, atB] = [a, b].map((host) => {
    const transport = network.attach(host, receiver);
    const frame = () => arrivals.push(`${host} at ${Math.floor(time.now() - 500)}`);
    transport.start({ up: () => {}, down: () => {}, frame });
    transport.setPeers(new Map([[host === a ? b : a, '']]));
    return transport;
  });
  time.advance(500);
  network.setLine(a, b, { delayMs: 200, bitsPerSecond: 2e6 });
  atA?.send(b, [new Uint8Array(25_000)]);
  atA?.send(b, [new Uint8Array(25_000)]);
  atB?.send(a, [new Uint8Array(25_000)]);
  time.advance(1000);
  expect(arrivals).toEqual(['a at 0', 'b at 300', 'b at 400']);
});
