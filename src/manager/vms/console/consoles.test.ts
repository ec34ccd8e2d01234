// The console relay between real peers on virtual time, with guests and reports that the test controls.

import { beforeEach, describe, expect, it } from 'vitest';
import { SeededRandom } from '../../../../test/support/seeded-random.ts';
import { SilentLog } from '../../../../test/support/silent-log.ts';
import { TestNetwork, VirtualClock } from '../../../../test/support/virtual-ports.ts';
import { HoldfastError } from '../../../model/errors.ts';
import { timings } from '../../../model/limits.ts';
import { createPeer } from '../../../peer/peer.ts';
import { pause } from '../../../ports/clock.ts';
import type { VmContext } from '../../services/vm/context.ts';
import { maxChannels } from './channels.ts';
import { createConsoles } from './consoles.ts';
import { chunkBytes, maxPendingRequests } from './rpc.ts';

const names = ['a', 'b', 'c', 'silent'];
const encode = (text) => new TextEncoder().encode(text);
const decode = (bytes) => new TextDecoder().decode(bytes);

/** A display that always has more to send, unless it is idle. */
class FakeChannel {
  isClosed = false;
  isIdle = false;
  readBytes = 0;
  written = [];
  #wake = () => {};

  async read(maxBytes) {
    if (this.isIdle) await new Promise((resolve) => (this.#wake = resolve));
    if (this.isClosed) return null;
    this.readBytes += maxBytes;
    return new Uint8Array(maxBytes);
  }

  async write(bytes) {
    this.written.push(bytes);
  }

  close() {
    this.isClosed = true;
    this.#wake();
  }
}

class FakeGuests {
  log = null;
  channels = [];
  input = '';
  hasSockets = true;
  openDelayMs = 0;

  print(text) {
    this.log = { id: 1, text: '', ...this.log, modifiedMs: clock.wallTime() };
    this.log.text += text;
  }

  statLog = async (_vm, source) =>
    this.log === null || source === 'qemu'
      ? null
      : { ...this.log, sizeBytes: this.log.text.length };
  tailOffset = async (_vm, _source, lines) =>
    this.log.text
      .split(/(?<=\n)/)
      .slice(0, -lines)
      .join('').length;
  readLog = async (_vm, _source, offset, maxBytes) => ({
    offset,
    bytes: encode(this.log.text.slice(offset, offset + maxBytes)),
  });
  hasDevice = async () => this.hasSockets;
  writeSerial = async (_vm, bytes) => void (this.input += decode(bytes));
  openVnc = async () => {
    await pause(clock, this.openDelayMs);
    this.channels.push(new FakeChannel());
    return this.channels.at(-1);
  };
}

let clock: VirtualClock;
let network: TestNetwork;
let hosts;
let place;

function createHost(self) {
  const transport = network.attach(self);
  const peer = createPeer({ self, network: 'HA', transport, clock, log: new SilentLog() });
  const info = () => ({
    name: 'web',
    host: place?.host ?? null,
    power: place?.guest.state ?? 'off',
  });
  const views = {
    find: () => ({ vm: 'id', name: 'web', lock: {} }),
    running: () => place,
    info,
    again: info,
    powerWhenNotRunning: () => 'off',
  };
  const ha = {
    hosts: () => names.map((host) => ({ host, silentForMs: peer.isConnected(host) ? 0 : null })),
  };
  const guests = new FakeGuests();
  const storage = { caughtUp: async () => {} };
  const stops: (() => void)[] = [];
  const onStop = (stop: () => void) => stops.push(stop);
  const options = { peer, consoles: guests, onStop, views, storage, ha, clock, timings };
  const consoles = self === 'silent' ? null : createConsoles(options as unknown as VmContext);
  peer.start();
  transport.setPeers(new Map(names.filter((name) => name !== self).map((name) => [name, name])));
  return { consoles, guests, stop: () => stops.map((stop) => stop()) };
}

const runOn = (host, state = 'running') => (place = { host, guest: { state } });
const query = { source: 'serial', lines: 2, cursor: null, follow: false, host: null };
const read = (more = {}, via = 'a') =>
  clock.wait(hosts[via].consoles.readLog('web', { ...query, ...more }));
const openVnc = () => clock.wait(hosts.a.consoles.open('web', 'vnc'));

function follower() {
  let cursor = null;
  return async (via = 'a') => {
    const page = await read({ cursor, follow: true }, via);
    cursor = page.cursor;
    return page.problem ?? decode(page.bytes);
  };
}

beforeEach(async () => {
  clock = new VirtualClock();
  network = new TestNetwork(clock, new SeededRandom(1));
  hosts = Object.fromEntries(names.map((name) => [name, createHost(name)]));
  runOn('b');
  await clock.run(10);
});

describe('the log', () => {
  it('begins with the last lines and continues through any host', async () => {
    const next = follower();
    hosts.b.guests.print('1\n2\n3\n');
    expect(await next('a')).toBe('2\n3\n');
    clock.after(300, () => hosts.b.guests.print('4\n'));
    expect(await next('c')).toBe('4\n');
    expect(await next('b')).toBe('');
  });

  it('follows a failover without the older output of the new host', async () => {
    const next = follower();
    hosts.c.guests.print('last week\n');
    hosts.b.guests.print('before\n');
    expect(await next()).toBe('before\n');
    network.detach('b');
    expect(await next()).toBe('Host b is unreachable');
    runOn('c');
    hosts.c.guests.print('1\n2\n3\n');
    expect(await next()).toBe('1\n2\n3\n');
  });

  it('is read to its end on the host that the VM has left', async () => {
    const next = follower();
    expect(await next()).toBe('');
    hosts.b.guests.print('shutdown\n');
    runOn('c');
    hosts.c.guests.print('boot\n');
    expect([await next(), await next()]).toEqual(['shutdown\n', 'boot\n']);
  });

  it('is read from its start when the file was replaced', async () => {
    const next = follower();
    hosts.b.guests.print('1\n');
    await next();
    hosts.b.guests.log = { id: 2, text: 'after a reboot\n', modifiedMs: 0 };
    expect(await next()).toBe('after a reboot\n');
  });

  it('comes from the last host of a VM that is off, or from the host that is named', async () => {
    place = null;
    await expect(read()).rejects.toThrow(/Found no log of VM web; .*: silent$/);
    hosts.b.guests.print('first\n');
    await clock.run(10);
    hosts.c.guests.print('second\n');
    expect(await read()).toMatchObject({ bytes: encode('second\n'), skippedHosts: ['silent'] });
    expect(await read({ host: 'b' })).toMatchObject({ bytes: encode('first\n') });
    await expect(read({ host: 'z' })).rejects.toMatchObject({ code: 'unknown-host' });
    await expect(read({ cursor: 'v1,b:1:-1' })).rejects.toMatchObject({ code: 'bad-request' });
  });

  it('moves one chunk for each request, however much the guest writes', async () => {
    const { cursor } = await read();
    hosts.b.guests.print('x'.repeat(10 * chunkBytes));
    const page = await read({ cursor, follow: true });
    expect([page.bytes.length, page.remainingBytes]).toEqual([chunkBytes, 9 * chunkBytes]);
  });

  it('refuses followers beyond the limit', async () => {
    const { cursor } = await read();
    const follow = () => hosts.a.consoles.readLog('web', { ...query, cursor, follow: true });
    const pages = await clock.wait(
      Promise.all(Array.from({ length: maxPendingRequests + 1 }, follow)),
    );
    expect(pages.flatMap((page) => page.problem ?? [])).toEqual([
      'Too many consoles are open on b',
    ]);
  });
});

describe('serial input', () => {
  const send = (via, text) => clock.wait(hosts[via].consoles.writeSerial('web', encode(text)));

  it('reaches the guest from every host', async () => {
    for (const via of ['a', 'b', 'c']) await send(via, via);
    expect(hosts.b.guests.input).toBe('abc');
  });

  it('is not called lost after a timeout', async () => {
    hosts.b.guests.writeSerial = () => Promise.reject(new HoldfastError('timeout', 'Late'));
    await expect(send('a', 'x')).rejects.toThrow('it may still get');
  });

  it.each([
    ['off', () => (place = null), 'not-running', /is not running/],
    ['paused', () => runOn('b', 'paused'), 'not-running', /is paused on b/],
    ['on a dead host', () => network.detach('b'), 'unreachable', /Host b is unreachable/],
    ['without sockets', () => (hosts.b.guests.hasSockets = false), 'conflict', /no interactive/],
  ])('is refused for a VM that is %s', async (_what, arrange, code, message) => {
    arrange();
    await expect(send('a', 'x')).rejects.toMatchObject({
      code,
      message: expect.stringMatching(message),
    });
    expect(hosts.b.guests.input).toBe('');
  });
});

describe('a channel', () => {
  it('takes from the guest only what the viewer asks for', async () => {
    const channel = await openVnc();
    await clock.wait(channel.read(2 ** 30));
    const { delivered } = network;
    await clock.run(60_000);
    expect(hosts.b.guests.channels[0].readBytes).toBe(chunkBytes);
    expect(network.delivered).toBe(delivered);
  });

  it('splits a large write', async () => {
    await clock.wait((await openVnc()).write(new Uint8Array(chunkBytes + 1)));
    expect(hosts.b.guests.channels[0].written.map((bytes) => bytes.length)).toEqual([
      chunkBytes,
      1,
    ]);
  });

  it('stays open while the display is idle, and leaves no timer when it is closed', async () => {
    const channel = await openVnc();
    hosts.b.guests.channels[0].isIdle = true;
    const pending = channel.read(1);
    await clock.run(60_000);
    channel.close();
    expect(await clock.wait(pending)).toBeNull();
    await clock.run(10_000);
    expect(clock.step()).toBe(false);
  });

  it.each([
    ['the session breaks', () => network.cutBothWays('a', 'b')],
    ["the viewer's host dies", () => network.detach('a')],
    ["the guest's daemon stops", () => hosts.b.stop()],
  ])('is closed when %s', async (_what, fault) => {
    const channel = await openVnc();
    fault();
    await expect(clock.wait(channel.read(1))).rejects.toMatchObject({ code: 'unreachable' });
    await clock.run(10);
    expect(hosts.b.guests.channels[0].isClosed).toBe(true);
  });

  it('is closed when the session broke while it was being opened', async () => {
    hosts.b.guests.openDelayMs = 500;
    clock.after(100, () => network.cutBothWays('a', 'b'));
    await expect(openVnc()).rejects.toMatchObject({ code: 'unreachable' });
    await clock.run(1000);
    expect(hosts.b.guests.channels[0].isClosed).toBe(true);
  });

  it('is refused beyond the limit, until another is closed', async () => {
    const channels = [];
    while (channels.length < maxChannels) channels.push(await openVnc());
    await expect(openVnc()).rejects.toMatchObject({ code: 'no-capacity' });
    channels[0].close();
    await openVnc();
    expect(hosts.b.guests.channels.filter((one) => !one.isClosed)).toHaveLength(maxChannels);
  });
});

it('sends nothing and sets no timer while no console is open', () => {
  expect([network.delivered, clock.step()]).toEqual([0, false]);
});
