// The disk parts of the storage benchmark: the workloads, the systems that run each, and the table of goals.

import { setTimeout } from 'node:timers/promises';
import { endAll } from '../harness/processes.ts';
import { heading } from '../harness/report.ts';
import { round } from '../harness/statistics.ts';
import { atLeast, atMost, type Goal, goalRow } from './goals.ts';
import type { Load } from './nbd.ts';
import { ms, options, repetitions } from './options.ts';
import { profiled } from './profile.ts';
import { divided, type Figure, figuresOf, measure, print } from './results.ts';
import {
  bare,
  ceph,
  cephTriple,
  dropCaches,
  local,
  MiB,
  many,
  mirrored,
  nbdkit,
  ofOther,
  qemuDirect,
  qemuNbd,
  type System,
  startSystems,
  triple,
  wholeDisk,
  withOther,
} from './systems.ts';

type Shape = Omit<Load, 'ms'> & { readonly what: string };
type Workload = [Shape, systems: string[]];

export const warmUpMs = 500;
const small = { blockBytes: 4096, depth: 16 };
const large = { blockBytes: MiB, depth: 4 };

export const shapes = {
  smallWrites: { what: '4 KiB writes, depth 16', ...small, write: true },
  singleWrites: { what: '4 KiB writes, depth 1', ...small, write: true, depth: 1 },
  durableWrites: { what: '4 KiB writes, depth 16, each durable', ...small, write: true, fua: true },
  smallReads: { what: '4 KiB reads, depth 16', ...small },
  singleReads: { what: '4 KiB reads, depth 1', ...small, depth: 1 },
  largeWrites: { what: '1 MiB writes, depth 4', ...large, write: true },
  largeDurable: { what: '1 MiB writes, depth 4, each durable', ...large, write: true, fua: true },
  firstWrites: {
    what: '1 MiB writes, depth 4, to quiet regions',
    ...large,
    write: true,
    once: true,
  },
  largeReads: { what: '1 MiB reads, depth 4', ...large },
  smallCold: { what: '4 KiB reads, depth 16, not cached', ...small, once: true },
  largeCold: { what: '1 MiB reads, depth 4, not cached', ...large, once: true },
};

/** In the order of a repetition. The first system of each is compared with the others. */
const workloads: Workload[] = [
  [shapes.firstWrites, [mirrored]],
  [shapes.smallWrites, [mirrored, many, ceph, local, qemuNbd, nbdkit]],
  [shapes.singleWrites, [local, qemuNbd, mirrored]],
  [shapes.durableWrites, [mirrored, ceph]],
  [shapes.smallReads, [mirrored, ceph, qemuNbd]],
  [shapes.singleReads, [mirrored, qemuNbd]],
  [shapes.largeWrites, [mirrored, bare, many, ceph]],
  [shapes.largeDurable, [mirrored]],
  [shapes.largeReads, [mirrored, ceph, qemuNbd]],
  [shapes.smallCold, [mirrored, ceph, qemuNbd]],
  [shapes.largeCold, [mirrored, ceph, qemuNbd]],
];

export async function benchDisk() {
  await runAll('disk', workloads);
  printGoals();
}

export async function benchReplicas() {
  await runAll('replicas', [[shapes.durableWrites, [triple, cephTriple]]]);
  printGoals();
}

/** What O_DIRECT would change, measured on a server that has both modes. */
export const benchDirect = () =>
  runAll(
    'direct',
    Object.values(shapes)
      .filter((shape) => shape !== shapes.firstWrites)
      .map((shape) => [shape, [qemuDirect, qemuNbd]]),
  );

/** V8 needs some seconds of each kind of request to compile the data path. */
export async function warmUp(systems: Map<string, System>) {
  for (const name of [mirrored, triple, local].flatMap(withOther)) {
    for (const shape of [
      shapes.smallReads,
      shapes.durableWrites,
      shapes.smallWrites,
      shapes.singleReads,
    ]) {
      await systems.get(name)?.run({ ...shape, ms: name.startsWith(local) ? 300 : 2000 });
    }
    await systems.get(name)?.flush();
  }
}

async function runAll(part: string, all: Workload[]) {
  const only = new RegExp(options.only);
  const chosen = all.map(
    ([shape, names]): Workload => [
      shape,
      names.flatMap(withOther).filter((name) => only.test(`${shape.what}: ${name}`)),
    ],
  );
  const { systems, daemons, otherDaemons } = await startSystems(
    part,
    chosen.flatMap(([, names]) => names),
  );
  await warmUp(systems);
  const busyPeriods: [number, number][] = [];
  for (let repetition = 0; repetition < repetitions; repetition += 1) {
    const cold = new Set<System>();
    // Until the write-intent bits of the last writes are cleared.
    if (repetition === 0) await setTimeout(4000);
    for (const [shape, names] of chosen) {
      // The first to run pays for what the last workload has left behind, so the order alternates.
      for (const name of repetition % 2 === 0 ? names : names.toReversed()) {
        const system = systems.get(name);
        if (system === undefined) continue;
        if (shape.write && !shape.once) await system.setIntentBits?.();
        // A machine that reclaims idle memory has evicted most from the system that has waited longest.
        if (!shape.write && !shape.once) await system.run(wholeDisk);
        if (shape.once && !shape.write) {
          await dropCaches(system);
          cold.add(system);
        }
        const beganMs = Date.now();
        const work = () => system.run({ ...shape, ms, warmUpMs: shape.once ? 0 : warmUpMs });
        await profiled(`${shape.what} ${name}`, system, () =>
          measure(shape.what, name, system.processes, work),
        );
        // Or the next system would pay for the writeback.
        if (shape.write) await system.flush();
        if (system.processes === daemons?.processes) busyPeriods.push([beganMs, Date.now()]);
      }
    }
    await daemons?.assertInSync();
    await otherDaemons?.assertInSync();
    if (repetition + 1 < repetitions) for (const system of cold) await system.run(wholeDisk);
  }
  for (const system of systems.values()) await system.stop?.();
  await endAll();
  for (const [{ what }, [first = '']] of chosen) print(what, first);
  if (daemons === null) return;
  const lateMs = round(daemons.latestHeartbeatMs(busyPeriods));
  console.log(`\nthe latest heartbeat while Holdfast was under load: ${lateMs} ms late`);
}

function printGoals() {
  const { smallWrites, singleWrites, durableWrites, largeWrites, largeReads } = shapes;
  const of = ({ what }: Shape, system: string, key?: Figure) => figuresOf(what, system, key);
  const ratio = (shape: Shape, ours: string, theirs: string, key?: Figure) =>
    divided(of(shape, ours, key), of(shape, theirs, key));
  const besideCeph = (work: string, shape: Shape, goal?: Goal) =>
    goalRow(work, 'Ceph RBD', ratio(shape, mirrored, ceph), goal);
  const besideLarge = (work: string, shape: Shape) =>
    goalRow(work, 'Ceph RBD', divided(of(shape, mirrored), of(largeWrites, ceph)));
  const ofLocal = (shape: Shape, goal: Goal) =>
    goalRow(`${shape.what}, one local replica`, qemuNbd, ratio(shape, local, qemuNbd), goal);

  heading('workload', 'compared with', 'result', 'goal');
  besideCeph('1 MiB writes, two replicas', largeWrites, atLeast(2));
  besideLarge('The same, each durable', shapes.largeDurable);
  besideLarge('The same, not durable, to quiet regions', shapes.firstWrites);
  const cpu = ratio(largeWrites, mirrored, bare, 'cpuUs');
  goalRow('1 MiB writes, CPU per MiB', 'the bare pipeline', cpu, atMost(1.5));
  besideCeph('1 MiB reads', largeReads, atLeast(1.5));
  besideCeph(`${durableWrites.what} on both`, durableWrites, atLeast(8));
  const ofThree = ratio(durableWrites, triple, cephTriple);
  goalRow(`${durableWrites.what} on three`, 'Ceph RBD, size 3', ofThree, atLeast(5));
  besideCeph(`${smallWrites.what}, two replicas`, smallWrites);
  ofLocal(smallWrites, atLeast(1.2));
  ofLocal(singleWrites, atLeast(0.8));
  const readCpu = ratio(shapes.singleReads, mirrored, qemuNbd, 'cpuUs');
  goalRow(`${shapes.singleReads.what}, CPU per read`, qemuNbd, readCpu, atMost(1.5));
  for (const shape of [smallWrites, largeWrites]) {
    const share = of(shape, mirrored, 'mainShare').map((part) => 100 * part);
    goalRow(`${shape.what}: control thread's share of CPU, %`, 'the daemon', share, atMost(5));
    goalRow(`${shape.what}: 32 disks, total`, 'one disk', ratio(shape, many, mirrored), atLeast(1));
    goalRow(`${shape.what}: the least served of 32`, 'their mean', of(shape, many, 'leastShare'));
  }
  for (const shape of [shapes.smallReads, shapes.smallCold, shapes.largeCold]) {
    besideCeph(shape.what, shape);
    goalRow(shape.what, qemuNbd, ratio(shape, mirrored, qemuNbd));
  }
  for (const shape of Object.values(shapes)) {
    for (const name of [mirrored, triple, local, many]) {
      goalRow(`${shape.what}: ${name}`, 'the other checkout', ratio(shape, name, ofOther(name)));
    }
  }
}
