// The disk parts of the storage benchmark: the workloads, the systems that run each, and the table of goals.

import { once } from 'node:events';
import { mkdirSync } from 'node:fs';
import path from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { ms, options, repetitions } from './options.mjs';
import { start } from './processes.mjs';
import { compare, divided, figuresOf, measure, print, round, spread } from './results.mjs';
import { median } from './samples.mjs';
import {
  bare,
  ceph,
  dropCaches,
  local,
  MiB,
  many,
  mirrored,
  nbdkit,
  qemuDirect,
  qemuNbd,
  startSystems,
  wholeDisk,
} from './systems.mjs';

const warmUpMs = 500;
const small = { blockBytes: 4096, depth: 16 };
const large = { blockBytes: MiB, depth: 4 };

export const shapes = {
  smallWrites: { what: '4 KiB writes, depth 16', ...small, write: true },
  singleWrites: { what: '4 KiB writes, depth 1', ...small, write: true, depth: 1 },
  durableWrites: { what: '4 KiB writes, depth 16, each durable', ...small, write: true, fua: true },
  smallReads: { what: '4 KiB reads, depth 16', ...small },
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
const workloads = [
  [shapes.firstWrites, [mirrored]],
  [shapes.smallWrites, [mirrored, many, ceph, local, qemuNbd, nbdkit]],
  [shapes.singleWrites, [local, qemuNbd, mirrored]],
  [shapes.durableWrites, [mirrored, ceph]],
  [shapes.smallReads, [mirrored, ceph, qemuNbd]],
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

/** What O_DIRECT would change, measured on a server that has both modes. */
export const benchDirect = () =>
  runAll(
    'direct',
    Object.values(shapes)
      .filter((shape) => shape !== shapes.firstWrites)
      .map((shape) => [shape, [qemuDirect, qemuNbd]]),
  );

/** V8 needs some seconds of each kind of request to compile the data path. */
export async function warmUp(systems) {
  for (const name of [mirrored, local].filter((one) => systems.has(one))) {
    for (const shape of [shapes.smallReads, shapes.durableWrites, shapes.smallWrites]) {
      await systems.get(name).run({ ...shape, ms: name === mirrored ? 2000 : 300 });
    }
    await systems.get(name).flush();
  }
}

async function runAll(part, all) {
  const only = new RegExp(options.only);
  const chosen = all.map(([shape, names]) => [
    shape,
    names.filter((name) => only.test(`${shape.what}: ${name}`)),
  ]);
  const { systems, daemons } = await startSystems(
    part,
    chosen.flatMap(([, names]) => names),
  );
  await warmUp(systems);
  const busyPeriods = [];
  for (let repetition = 0; repetition < repetitions; repetition += 1) {
    const cold = new Set();
    // Until the write-intent bits of the last writes are cleared.
    if (repetition === 0) await setTimeout(4000);
    for (const [shape, names] of chosen) {
      for (const name of names.filter((one) => systems.has(one))) {
        const system = systems.get(name);
        if (shape.write && !shape.once) await system.setIntentBits?.();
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
    if (repetition + 1 < repetitions) for (const system of cold) await system.run(wholeDisk);
  }
  await systems.get(ceph)?.stop();
  for (const [{ what }, [first, ...others]] of chosen) {
    print(what);
    for (const other of others) compare(what, first, other);
  }
  if (daemons === null) return;
  const lateMs = round(daemons.latestHeartbeatMs(busyPeriods));
  console.log(`\nthe latest heartbeat while Holdfast was under load: ${lateMs} ms late`);
}

/** Records the system's processes with perf(1), which sees all threads and the kernel. */
async function profiled(title, { processes }, work) {
  if (options.profile === undefined) return work();
  mkdirSync(options.profile, { recursive: true });
  const file = path.join(options.profile, title.replaceAll(/[ ,]+/g, '-'));
  const pids = processes.map(({ pid }) => pid).join(',');
  const args = ['record', '-g', '-F', '2000', '-p', pids, '-o', `${file}.data`];
  const perf = start('perf', args, { log: `${file}.log` });
  const exited = once(perf, 'exit');
  await work().finally(() => perf.kill('SIGINT'));
  await exited;
}

function printGoals() {
  const { smallWrites, singleWrites, durableWrites, largeWrites, largeReads } = shapes;
  const of = ({ what }, system, key) => figuresOf(what, system, key);
  const ratio = (shape, ours, theirs, key) => divided(of(shape, ours, key), of(shape, theirs, key));
  const share = (shape) => of(shape, mirrored, 'mainShare').map((part) => 100 * part);
  const atLeast = (goal) => [goal, (value) => value >= goal];
  const atMost = (goal) => [`at most ${goal}`, (value) => value <= goal];
  const none = ['', () => true];
  const besideLarge = (shape) => divided(of(shape, mirrored), of(largeWrites, ceph));
  const rows = [
    ['1 MiB writes, two replicas', 'Ceph RBD', ratio(largeWrites, mirrored, ceph), atLeast(2)],
    ['The same, each durable', 'Ceph RBD', besideLarge(shapes.largeDurable), none],
    ['The same, not durable, to quiet regions', 'Ceph RBD', besideLarge(shapes.firstWrites), none],
    [
      '1 MiB writes, CPU per MiB',
      'the bare pipeline',
      ratio(largeWrites, mirrored, bare, 'cpuUs'),
      atMost(1.5),
    ],
    ['1 MiB reads', 'Ceph RBD', ratio(largeReads, mirrored, ceph), atLeast(1.5)],
    [`${durableWrites.what} on both`, 'Ceph RBD', ratio(durableWrites, mirrored, ceph), atLeast(8)],
    [`${smallWrites.what}, two replicas`, 'Ceph RBD', ratio(smallWrites, mirrored, ceph), none],
    ...[
      [smallWrites, 1.2],
      [singleWrites, 0.8],
    ].map(([shape, goal]) => [
      `${shape.what}, one local replica`,
      'qemu-nbd',
      ratio(shape, local, qemuNbd),
      atLeast(goal),
    ]),
    ...[smallWrites, largeWrites].flatMap((shape) => [
      [`${shape.what}: control thread's share of CPU, %`, 'the daemon', share(shape), atMost(5)],
      [`${shape.what}: 32 disks, total`, 'one disk', ratio(shape, many, mirrored), atLeast(1)],
      [`${shape.what}: the least served of 32`, 'their mean', of(shape, many, 'leastShare'), none],
    ]),
    ...[shapes.smallReads, shapes.smallCold, shapes.largeCold].flatMap((shape) => [
      [shape.what, 'Ceph RBD', ratio(shape, mirrored, ceph), none],
      [shape.what, 'qemu-nbd', ratio(shape, mirrored, qemuNbd), none],
    ]),
  ];
  console.log('\n| workload | compared with | result | goal |\n|---|---|---|---|');
  for (const [work, beside, values, [goal, isMet]] of rows) {
    if (values.length === 0) continue;
    const verdict = isMet(median(values)) ? '' : ': **missed**';
    console.log(`| ${work} | ${beside} | ${spread(values)} | ${goal}${verdict} |`);
  }
}
