import { expect, it } from 'vitest';
import { SeededRandom } from '../../test/support/seeded-random.ts';
import { SilentLog } from '../../test/support/silent-log.ts';
import { TestNetwork, VirtualClock } from '../../test/support/virtual-ports.ts';
import { hostId } from '../model/ids.ts';
import { createPeer } from './peer.ts';

it.each([
  [8, 2000],
  [32, 8000],
])('gives a request of %i MiB a timeout of %i ms', async (mebibytes, timeoutMs) => {
  const clock = new VirtualClock();
  const self = hostId('a');
  const transport = new TestNetwork(clock, new SeededRandom(1), { giveUpMs: 30 }).attach(self);
  const peer = createPeer({ self, network: 'storage', transport, clock, log: new SilentLog() });
  peer.on('write', () => {});
  peer.start();
  const beganAtMs = clock.now();
  const payload = new Uint8Array(mebibytes * 2 ** 20);
  const code = new Promise((resolve) =>
    peer.request(self, 'write', null, payload, 2000, (error) => resolve(error?.code)),
  );
  expect(await clock.wait(code, 20_000)).toBe('timeout');
  expect(clock.now() - beganAtMs).toBeCloseTo(timeoutMs, -2);
});
