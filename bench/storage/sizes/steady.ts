// Flushed small writes over a thin 1 TiB in the steady state. A new disk is faster, because its checksum log is
// empty. So Holdfast is measured only when its files show that the log has filled, and it is never left idle.

import { closeSync, openSync, readdirSync, readSync, statSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import path from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { decodeSlots, type Proof, slotBytes } from '../../../src/storage/component/meta.ts';
import { cpuUs, end, type Process } from '../../harness/processes.ts';
import { heading, row } from '../../harness/report.ts';
import { percentile, round, sum } from '../../harness/statistics.ts';
import { startCephImage } from '../ceph.ts';
import { watchDrive } from '../drive.ts';
import { atLeast, atMost } from '../goals.ts';
import { has, newFolder, options, otherProgram, repetitions } from '../options.ts';
import { profiled } from '../profile.ts';
import { startServedDisks } from '../served-disks.ts';
import { ceph, mirrored, ofOther } from '../systems.ts';
import { type Commit, commitsOnImage, commitsOnSocket, writesPerCommit } from './commits.ts';
import { addRatio } from './ratios.ts';
import { removeStores, thinBytes } from './stores.ts';

export const steadyTitle = 'Commits of 16 writes over a thin 1 TiB, in the steady state';
const turnMs = Number(options.seconds ?? (options.quick ? 0.2 : 15)) * 1000;
/** The warm-up makes larger commits, which fill the marks and the log sooner. */
const writesPerWarmUpCommit = 256;
const maxWarmUpMs = 1_800_000;
/** Less than `bitmapClear`, after which a disk counts as idle, and ends its checkpoint. */
const keepBusyEveryMs = 1000;

interface System {
  readonly name: string;
  readonly processes: Process[];
  readonly commit: Commit;
  /** What the header of a replica says. Ceph has none. */
  readonly proof?: () => Proof;
  /** The time of each commit, by turn. */
  readonly turns: number[][];
  /** In all turns. */
  readonly spent: { cpuUs: number; flushes: number; writtenKiB: number };
  stop(): Promise<unknown>;
}

const unmeasured = (): Pick<System, 'turns' | 'spent'> => ({
  turns: [],
  spent: { cpuUs: 0, flushes: 0, writtenKiB: 0 },
});

const dataFilesIn = (folder: string): string[] =>
  readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .map((file) => path.join(folder, file))
    .filter((file) => file.endsWith('.data') && statSync(file).size > thinBytes);

async function startHoldfast(name: string, program?: string): Promise<System> {
  const folder = newFolder('steady', program === undefined ? 'own' : 'other');
  const daemons = await startServedDisks(folder, program);
  await daemons.create('db', thinBytes, 2);
  const commit = await commitsOnSocket((await daemons.serve('db')).socket);
  const [data = ''] = dataFilesIn(folder);
  const proof = (): Proof => {
    const slots = new Uint8Array(2 * slotBytes);
    const head = openSync(data.replace(/data$/, 'head'), 'r');
    readSync(head, slots);
    closeSync(head);
    return decodeSlots(slots, path.basename(data, '.data')).meta.proof as Proof;
  };
  const stop = async () => {
    await daemons.assertInSync();
    await Promise.all(daemons.processes.map(end));
  };
  return { name, processes: daemons.processes, commit, proof, ...unmeasured(), stop };
}

async function startCeph(): Promise<System> {
  const image = { sizeBytes: thinBytes, replicas: 2, osds: 2 };
  const settings = { bluestore_block_size: 16 * 2 ** 30 };
  const folder = newFolder('steady', 'ceph');
  const cluster = await startCephImage(folder, `${options.network}.2`, image, settings);
  // librbd is a part of the data path, and runs in this process.
  const processes = [...cluster.pids, process.pid].map((pid) => ({ pid }));
  const commit = commitsOnImage(cluster.adminConf, thinBytes);
  return { name: ceph, processes, commit, ...unmeasured(), stop: () => cluster.stop() };
}

/** Returns the time of each commit. The other systems of Holdfast get one write a second meanwhile. */
async function commitWhile(
  system: System,
  all: readonly System[],
  goesOn: (elapsedMs: number) => boolean,
  writes = writesPerCommit,
): Promise<number[]> {
  const others = all.filter((one) => one !== system && one.proof !== undefined);
  const timesMs: number[] = [];
  const beganMs = performance.now();
  for (let nextMs = beganMs; goesOn(performance.now() - beganMs); await nextTurn()) {
    if (performance.now() >= nextMs) {
      for (const other of others) await other.commit(1);
      nextMs = performance.now() + keepBusyEveryMs;
    }
    const fromMs = performance.now();
    await system.commit(writes);
    timesMs.push(performance.now() - fromMs);
  }
  return timesMs;
}

/** Returns a function that gives a row of the table: what a replica has done for the writes since this call. */
function watchFiles({ name, proof }: System): (phase: string, writes: number) => string[] {
  const before = proof?.();
  return (phase, writes) => {
    const after = proof?.();
    if (before === undefined || after === undefined) return [name, phase, String(writes), '', ''];
    const marks = (after.marksSequence - before.marksSequence) / writes;
    const checkpoints = after.start.generation - before.start.generation;
    return [name, phase, String(writes), round(marks), String(checkpoints)];
  };
}

/** The log is full after about 830,000 writes. */
async function warmUp(system: System, all: readonly System[]): Promise<string[][]> {
  const { proof } = system;
  const phase = async (title: string, goesOn: (ms: number) => boolean, writes: number) => {
    const cells = watchFiles(system);
    return cells(title, (await commitWhile(system, all, goesOn, writes)).length * writes);
  };
  if (proof === undefined || options.quick)
    return [await phase('warm-up', (ms) => ms < 2 * turnMs, writesPerCommit)];
  const isFilling = (ms: number): boolean => {
    if (ms > maxWarmUpMs) throw new Error('the checksum log has not filled');
    return proof().end.generation === 0;
  };
  return [
    await phase('the new disk', (ms) => ms < turnMs / 2, writesPerCommit),
    await phase('until the log is full', isFilling, writesPerWarmUpCommit),
  ];
}

const perSecond = (timesMs: number[]) => (1000 * writesPerCommit * timesMs.length) / sum(timesMs);

function report(systems: readonly System[], files: readonly string[][]): void {
  heading('system', 'phase', 'writes', 'pages of marks for each write', 'checkpoints ended');
  for (const cells of files) row(...cells);
  const waits = { median: 0.5, p99: 0.99, 'p99.9': 0.999, longest: 1 };
  const titles = Object.keys(waits).map((title) => `${title}, ms`);
  const costs = ['CPU for each write, us', 'KiB for each write', 'drive flushes for each commit'];
  heading('system', 'writes/s', 'in each turn', ...titles, ...costs);
  for (const { name, turns, spent } of systems) {
    const all = turns.flat();
    const rates = [round(perSecond(all)), turns.map(perSecond).map(round).join(', ')];
    const times = Object.values(waits).map((share) => round(percentile(all, share)));
    const writes = all.length * writesPerCommit;
    const each = [spent.cpuUs / writes, spent.writtenKiB / writes, spent.flushes / all.length];
    row(name, ...rates, ...times, ...each.map((one) => (Number.isNaN(one) ? '-' : round(one))));
  }
  const beside = (figure: (timesMs: number[]) => number) => (name: string) => {
    const [ours, theirs] = [name, ceph].map((it) => systems.find((one) => one.name === it)?.turns);
    return ours && theirs ? [figure(ours.flat()) / figure(theirs.flat())] : [];
  };
  addRatio(`${steadyTitle}: the rate`, 'Ceph RBD', mirrored, beside(perSecond), atLeast(2));
  const p99 = beside((timesMs) => percentile(timesMs, 0.99));
  addRatio(`${steadyTitle}: the p99`, 'Ceph RBD', mirrored, p99, atMost(1));
}

export async function benchSteady(): Promise<void> {
  await removeStores();
  const systems = await Promise.all([
    ...(has('ceph', 'ceph-osd', 'ceph-mon', 'ceph-mgr', 'rbd') ? [startCeph()] : []),
    ...(otherProgram ? [startHoldfast(ofOther(mirrored), otherProgram)] : []),
    startHoldfast(mirrored),
  ]);
  const files: string[][] = [];
  for (const system of systems) files.push(...(await warmUp(system, systems)));
  const watched = systems.map(watchFiles);
  for (let turn = 0; turn < repetitions; turn += 1) {
    for (const system of systems) {
      const spentUs = () => sum(system.processes.map(cpuUs));
      const [beforeUs, driveWork] = [spentUs(), watchDrive()];
      const work = () => commitWhile(system, systems, (ms) => ms < turnMs);
      system.turns.push(await profiled(`steady ${system.name}`, system, work));
      const { flushes, writtenKiB } = driveWork();
      system.spent.cpuUs += spentUs() - beforeUs;
      system.spent.flushes += flushes;
      system.spent.writtenKiB += writtenKiB;
      process.stderr.write('.');
    }
  }
  for (const [at, { turns }] of systems.entries())
    files.push(watched[at]?.('measured', turns.flat().length * writesPerCommit) ?? []);
  await Promise.all(systems.map((system) => system.stop()));
  report(systems, files);
  // Side by side, because a file system with the option `discard` takes minutes for each.
  await Promise.all(dataFilesIn(newFolder('steady')).map((file) => rm(file)));
}
