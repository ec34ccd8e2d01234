// Measures how fast the simulator runs a small and a large cluster.

import assert from 'node:assert';
import { parseArgs } from 'node:util';
import { crc32 } from 'node:zlib';
import { hostId } from '../src/model/ids.ts';
import { timings } from '../src/model/limits.ts';
import { inOwnTurn, settlePromises } from '../src/platform/promises.ts';
import { World } from '../src/simulator/world/world.ts';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    hosts: { type: 'string' },
    vms: { type: 'string' },
    seconds: { type: 'string' },
  },
});

const sizes = {
  small: { hosts: 6, vms: 10, seconds: 300, workload: { intervalMs: 1000, blocks: 8 } },
  large: { hosts: 64, vms: 10_000, seconds: 30, workload: { intervalMs: 10_000, blocks: 0 } },
};

const GiB = 2 ** 30;
/** So many VMs are asked for at once while the cluster is set up. */
const batch = 200;

type Size = typeof sizes.small;

function createWorld(size: Size) {
  return new World({
    seed: 1,
    networks: 'separate',
    loss: { storage: 0, ha: 0 },
    timings,
    workload: size.workload,
    settle: settlePromises(),
    crc32,
    log: null,
    hosts: Array.from({ length: size.hosts }, (_, index) => ({
      name: `h${index + 1}`,
      kind: 'full',
      drift: 0,
      cpus: 64,
      memoryBytes: Math.max(512, (4 * size.vms) / size.hosts) * GiB,
      diskBytes: 8e12,
    })),
  });
}

/** Returns how many times as fast as real time it ran. */
function timePhase({ time }: World, title: string, work: () => void) {
  const wall = performance.now();
  const cpu = process.cpuUsage();
  const before = { ms: time.now(), events: time.events };
  work();
  const wallMs = performance.now() - wall;
  const { user, system } = process.cpuUsage(cpu);
  const cpuMs = (user + system) / 1000;
  const virtualMs = time.now() - before.ms;
  const events = time.events - before.events;
  const residentMiB = process.memoryUsage.rss() / 2 ** 20;
  console.log(
    `${title} ${(wallMs / 1000).toFixed(1).padStart(7)} s for ${(virtualMs / 1000).toFixed(1).padStart(6)} s virtual` +
      ` = ${(virtualMs / wallMs).toFixed(1).padStart(6)}x (${(virtualMs / cpuMs).toFixed(1)}x by processor time),` +
      ` ${(events / wallMs).toFixed(0)}k events/s, resident ${residentMiB.toFixed(0)} MiB`,
  );
  return { wall: virtualMs / wallMs, cpu: virtualMs / cpuMs };
}

function simulate(name: string, size: Size) {
  const world = createWorld(size);
  let misreads = 0;
  let mostGot = 0;
  world.observe({
    misread: () => (misreads += 1),
    reached(_, point) {
      if (point.at === 'ha.metadataGet') mostGot = Math.max(mostGot, point.values);
    },
  });
  const { time } = world;
  const timed = (what: string, work: () => void) =>
    timePhase(world, `${name} ${what.padEnd(10)}`, work);
  const until = (what: string, condition: () => boolean, limitMs: number, everyMs: number) => {
    if (!time.advanceUntil(condition, limitMs, everyMs)) throw new Error(`${what}: not in time`);
  };
  const names = Array.from({ length: size.vms }, (_, index) => `vm-${index + 1}`);
  const ask = (asked: (vm: string, index: number) => Promise<unknown>) => {
    for (let from = 0; from < names.length; from += batch) {
      const part = names.slice(from, from + batch);
      time.await(Promise.all(part.map((vm, index) => asked(vm, from + index))), 120_000);
    }
  };
  const hostOf = (index: number) => hostId(`h${1 + (index % size.hosts)}`);
  const managerOf = (index: number) =>
    world.manager(hostOf(index)) ?? assert.fail('a host is down');

  timed('boot', () => {
    for (const machine of world.machines) machine.powerOn();
    const isUp = (machine: World['machines'][number]) =>
      machine.host?.manager.status().master != null;
    until('boot', () => world.machines.every(isUp), 30_000, 100);
  });
  timed('create', () =>
    ask((vm, index) => {
      world.addVm(vm, [GiB]);
      const disks = [{ sizeBytes: GiB }];
      return managerOf(index).createVm({ name: vm, memoryBytes: GiB, disks });
    }),
  );
  timed('start', () => ask((vm, index) => managerOf(index).startVm(vm, { on: hostOf(index) })));
  const isProtected = () => {
    const { vms } = managerOf(1).status();
    return vms.protected === size.vms && vms.running === size.vms;
  };
  timed('protect', () => until('protection', isProtected, 120_000, 500));
  timed('settle', () => time.advance(15_000));
  const steady = timed('steady', () => time.advance(size.seconds * 1000));
  timed('failover', () => {
    world.machine(managerOf(1).status().master ?? '').cutPower();
    mostGot = 0;
    while (mostGot < size.vms / 2) {
      const begun = performance.now();
      time.step();
      if (mostGot < size.vms / 2) continue;
      const tookMs = (performance.now() - begun).toFixed(0);
      console.log(`${name} a new master knows ${mostGot} protected VMs after ${tookMs} ms`);
    }
    until('failover', isProtected, 120_000, 500);
  });
  timed('after', () => time.advance((size.seconds * 1000) / 3));
  if (misreads > 0) throw new Error(`${misreads} misreads`);
  const resident = process.resourceUsage().maxRSS / 2 ** 20;
  console.log(
    `${name}: ${size.hosts} hosts, ${size.vms} VMs: ${steady.wall.toFixed(1)} times real time (${steady.cpu.toFixed(1)} by processor time), at most ${resident.toFixed(2)} GiB resident`,
  );
}

const chosen = positionals[0] ?? 'all';
for (const [name, size] of Object.entries(sizes)) {
  if (chosen !== 'all' && chosen !== name) continue;
  const hosts = Number(values.hosts ?? size.hosts);
  const vms = Number(values.vms ?? size.vms);
  const seconds = Number(values.seconds ?? size.seconds);
  // A turn of its own: nothing else may run between two events of virtual time.
  await inOwnTurn(() => simulate(name, { ...size, hosts, vms, seconds }));
}
