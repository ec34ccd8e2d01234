// The probes of guest networks between hosts on one switch, with faults of the switch, of the hosts and by guests.

import { describe, expect, test } from 'vitest';
import { SilentLog } from '../../../test/support/silent-log.ts';
import { VirtualClock } from '../../../test/support/virtual-ports.ts';
import { HoldfastError } from '../../model/errors.ts';
import { Jobs } from '../../ports/jobs.ts';
import { NetworkProbes } from './network-probes.ts';

function seededRandom() {
  let state = 1;
  const next = () => (state = (state * 48_271) % 2_147_483_647) / 2_147_483_647;
  return { next, id: () => `${state}`.padStart(16, 'a') + `${next() && state}`.padStart(16, 'b') };
}

class Segments {
  clock = new VirtualClock();
  random = seededRandom();
  hosts = new Map();
  /** Whether the switch delivers a frame. */
  passes = () => true;
  sent = [];

  constructor(count, vlans = [0, 20], mtu?, bridge = 'br0') {
    this.bridge = bridge;
    this.mtu = mtu;
    this.nics = vlans.map((vlan) => ({ bridge, mtu, ...(vlan > 0 && { vlan }) }));
    for (let n = 1; n <= count; n++) this.boot(`h${n}`);
  }

  boot(name) {
    this.hosts.get(name)?.probes.stop();
    const host = { queue: [], vlans: [], hasLink: true, isComplete: true, refusal: null };
    this.hosts.set(name, host);
    const spec = { nics: this.nics };
    host.probes = new NetworkProbes({
      self: name,
      ports: this.#ports(name, host),
      peers: [this.#peer(name, host)],
      catalog: { vmIds: () => ['vm'], vm: () => ({ spec, activeSpec: spec }) },
      bridges: () => [this.bridge],
      timings: { heartbeatIntervalMs: 500, suspectAfterMs: 1500 },
      clock: this.clock,
      jobs: new Jobs({ clock: this.clock, log: new SilentLog() }),
      random: this.random,
      log: new SilentLog(),
    });
    this.clock.after(this.random.next() * 2000, () => host.probes.start());
  }

  #ports(from, host) {
    return {
      want: (vlans) => void (host.vlans = vlans.get(this.bridge) ?? []),
      vlansOf: () => (host.hasLink ? host.vlans : []),
      mtuOf: () => host.mtu ?? 9000,
      send: (_, to, frame, isBroadcast) => {
        const sent = { ...frame, from, to, isBroadcast };
        this.sent.push(sent);
        if (this.passes(sent)) this.hosts.get(to).queue.push(frame);
      },
      receive: () => ({ frames: host.queue.splice(0), isComplete: host.isComplete }),
    };
  }

  #peer(from, host) {
    return {
      connected: () => [...this.hosts.keys()],
      isConnected: () => true,
      serve: (_, service) => void (host.service = service),
      ask: async (to, _, body) => {
        const { refusal, service } = this.hosts.get(to);
        if (refusal !== null) throw new HoldfastError(refusal, 'no answer');
        return service(body, { from });
      },
    };
  }

  cut(host, vlan) {
    this.passes = (frame) =>
      ![frame.from, frame.to].includes(host) || (vlan ?? frame.vlan) !== frame.vlan;
  }

  /** Such as `h2:20`. */
  faults() {
    return [...this.hosts].flatMap(([name, { probes }]) =>
      probes.faults.map(({ vlan }) => `${name}:${vlan}`),
    );
  }

  /** All faults that are reported at some time within these seconds. */
  async seen(seconds) {
    const seen = new Set();
    for (let step = 0; step < 2 * seconds; step++) {
      await this.clock.run(500);
      for (const fault of this.faults()) seen.add(fault);
    }
    return [...seen].map(String).sort();
  }
}

async function working(...args) {
  const world = new Segments(...args);
  expect(await world.seen(10)).toEqual([]);
  return world;
}

test('only the host whose port lacks a VLAN reports it, within 7 s and until it is back', async () => {
  const world = await working(3);
  world.cut('h2', 20);
  expect(await world.seen(7)).toEqual(['h2:20']);
  expect(world.hosts.get('h2').probes.faults).toEqual([
    { bridge: 'br0', vlan: 20, cause: 'unheard' },
  ]);
  expect(await world.seen(60)).toEqual(['h2:20']);
  world.passes = () => true;
  await world.clock.run(3500);
  expect(await world.seen(10)).toEqual([]);
});

test.each(['from', 'to'])('frames that are lost only %s a host are its fault', async (end) => {
  const world = await working(3, [0]);
  world.passes = (frame) => frame[end] !== 'h2';
  expect(await world.seen(20)).toEqual(['h2:0']);
});

test('a VLAN that has never worked on one host is found by the word of the others', async () => {
  const world = new Segments(3);
  world.cut('h3', 20);
  expect(await world.seen(12)).toEqual(['h3:20']);
});

test('bridges that were never connected have no fault, and few probes', async () => {
  const world = new Segments(3, [0]);
  world.passes = () => false;
  expect(await world.seen(60)).toEqual([]);
  world.sent = [];
  await world.clock.run(60_000);
  expect(world.sent.length).toBeLessThanOrEqual(3 * 2 * 6);
});

test('a private network has a fault even if it has never worked', async () => {
  const world = new Segments(3, [0], undefined, 'hfn0123456789ab');
  world.passes = () => false;
  expect((await world.seen(12)).sort()).toEqual(['h1:0', 'h2:0', 'h3:0']);
});

test.each([2, 3])('all of %i hosts report a dead switch, also after a restart', async (count) => {
  const world = await working(count, [0]);
  const all = [...world.hosts.keys()].map((name) => `${name}:0`);
  world.passes = () => false;
  expect(await world.seen(7)).toEqual(all);
  world.hosts.get('h2').refusal = 'unreachable';
  world.hosts.get('h2').hasLink = false;
  await world.clock.run(120_000);
  world.boot('h2');
  await world.clock.run(12_000);
  expect(world.faults()).toEqual(all);
});

test('a host is not blamed when only a host that was cut off earlier is left to ask', async () => {
  const world = await working(3);
  world.cut('h3', 20);
  await world.clock.run(20_000);
  Object.assign(world.hosts.get('h2'), { refusal: 'unreachable', hasLink: false });
  expect(await world.seen(60)).toEqual(['h3:20']);
});

test.each([
  ['is stalled', { refusal: 'timeout', hasLink: false }],
  ['refuses to take part', { refusal: 'bad-request', hasLink: false }],
  ['knows that its uplink is dead', { hasLink: false }],
])('the silence of a peer that %s proves nothing', async (_, state) => {
  const world = await working(2);
  world.cut('h2');
  Object.assign(world.hosts.get('h2'), state);
  expect(await world.seen(60)).toEqual([]);
});

test('a loss of two seconds is no fault', async () => {
  const world = await working(3);
  world.cut('h2');
  expect(await world.seen(2)).toEqual([]);
  world.passes = () => true;
  expect(await world.seen(10)).toEqual([]);
});

test("a guest that takes a host's address causes no fault", async () => {
  const world = await working(3);
  world.passes = ({ to, isBroadcast }) => to !== 'h2' || isBroadcast;
  expect(await world.seen(60)).toEqual([]);
});

test('a flood that overflows the queue causes no fault', async () => {
  const world = await working(3);
  world.hosts.get('h2').isComplete = false;
  world.passes = ({ to }) => to !== 'h2';
  expect(await world.seen(60)).toEqual([]);
});

test('a guest hides no fault with old frames, reflected ones, or those of another VLAN', async () => {
  const world = await working(3);
  const { queue } = world.hosts.get('h2');
  const old = [...world.sent];
  world.passes = ({ from, to, vlan, token }) => {
    if (from === 'h2' || vlan === 0) queue.push({ vlan: 20, token }, ...old);
    return vlan === 0 || ![from, to].includes('h2');
  };
  expect(await world.seen(7)).toEqual(['h2:20']);
});

describe('large frames', () => {
  const lower = (world, ...hosts) =>
    (world.passes = ({ from, to, mtu = 0 }) =>
      mtu <= 1500 || !hosts.some((it) => it === from || it === to));
  const faultsOf = (world) => [...world.hosts.values()].map(({ probes }) => probes.faults);
  const tooSmall = { bridge: 'br0', vlan: 0, cause: 'mtu', mtu: 9000 };

  test.each([0, 10])(
    'that one switch port drops after %i s are the fault of its host',
    async (seconds) => {
      const world = new Segments(3, [0], 9000);
      await world.clock.run(seconds * 1000);
      lower(world, 'h2');
      expect(await world.seen(25)).toEqual(['h2:0']);
      expect(faultsOf(world)).toEqual([[], [tooSmall], []]);
      lower(world);
      await world.clock.run(3500);
      expect(await world.seen(10)).toEqual([]);
    },
  );

  test('that are lost between the only two hosts that probe them single out neither', async () => {
    const world = new Segments(3, [0], 9000);
    world.hosts.get('h3').mtu = 1500;
    expect(await world.seen(10)).toEqual([]);
    lower(world, 'h2', 'h3');
    await world.clock.run(60_000);
    const unlocated = [{ ...tooSmall, isUnlocated: true }];
    expect(faultsOf(world)).toEqual([unlocated, unlocated, []]);
  });

  test('are not blamed for a dead switch port, nor while it comes back', async () => {
    const world = await working(3, [0], 9000);
    const causes = new Set();
    for (let step = 0; step < 400; step++) {
      if (step === 0) world.cut('h2');
      if (step === 250) lower(world);
      await world.clock.run(100);
      for (const { cause } of faultsOf(world).flat()) causes.add(cause);
    }
    expect([...causes]).toEqual(['unheard']);
  });

  test('make one round trip in 6 s while they pass', async () => {
    const world = await working(3, [0], 9000);
    world.sent = [];
    await world.clock.run(60_000);
    expect(world.sent.filter(({ mtu }) => mtu === 9000).length).toBe(3 * 10 * 2);
  });
});

test('64 hosts with 100 VLANs send 100 frames a second each, and find a dead rack', async () => {
  const vlans = Array.from({ length: 100 }, (_, index) => index + 1);
  const world = new Segments(64, vlans);
  await world.clock.run(6000);
  world.sent = [];
  await world.clock.run(2000);
  expect(world.sent.length).toBe(64 * 100 * 2);
  expect(world.sent.some(({ isBroadcast }) => isBroadcast)).toBe(false);
  const rack = [...world.hosts.keys()].slice(0, 16);
  world.passes = ({ from, to, vlan }) => vlan > 1 || !(rack.includes(from) || rack.includes(to));
  expect(await world.seen(7)).toEqual(rack.map((name) => `${name}:1`).sort());
});
