// What a repair costs: the bytes of a resync, the time of a rebuild, that of a resync beside a busy guest, and a guest's
// latency meanwhile.

import { setTimeout } from 'node:timers/promises';
import { run } from '../../../src/lab/program.ts';
import { waitUntil } from '../../../src/lab/waiting.ts';
import type { Process } from '../../harness/processes.ts';
import { type Figures, sum } from '../../harness/statistics.ts';
import { atMost } from '../goals.ts';
import { fullBytes, longMs, repetitions } from '../options.ts';
import { profiled } from '../profile.ts';
import { divided } from '../results.ts';
import { ceph, MiB, mirrored } from '../systems.ts';
import { beside, commits, fill, freshOffsets, lasting, runFio } from './fio-jobs.ts';
import { addRatio, Series } from './ratios.ts';
import type { ReplicatedStore } from './store.ts';
import { replicatedStores } from './stores.ts';
import { fullDisk } from './writes.ts';

const pageBytes = 8192;
/** One page in 256, so that the ratio does not depend on the disk's size. */
const missedPages = fullBytes / pageBytes / 256;
/** The guest begins to write when this share of the replica has been rebuilt. */
const guestFromShare = 0.1;

function until(what: string, isDone: () => Promise<boolean>, everyMs: number): Promise<void> {
  const missing = async () => ((await isDone()) ? null : what);
  const { signal } = new AbortController();
  return waitUntil('waiting', missing, { timeoutMs: 3_600_000, signal, everyMs });
}

export async function benchResync(): Promise<void> {
  const stores = await replicatedStores('full');
  // Until the write-intent bits of the last part's writes are cleared.
  await setTimeout(5000);
  const what = 'Bytes of a resync after scattered 8 KiB writes';
  const cases = [what, `${what} and a change of writer`].map((title, index) => ({
    title,
    changesWriter: index === 1,
    ratios: new Series(`${title}, for each byte missed`),
  }));
  for (let repetition = 0; repetition < repetitions; repetition += 1) {
    for (const { title, changesWriter, ratios } of cases) {
      const offsets = freshOffsets();
      for (const store of stores) {
        if (changesWriter && store.changeWriter === undefined) continue;
        const bytes = await resyncBytes(title, store, offsets, changesWriter);
        ratios.add(store.name, bytes / (missedPages * pageBytes));
      }
    }
  }
  for (const { title, ratios } of cases) {
    ratios.print();
    addRatio(title, 'the bytes missed', mirrored, (system) => ratios.of(system), atMost(16));
  }
  addRatio(
    `${what}, on Ceph`,
    'the bytes missed',
    ceph,
    (system) => cases[0]?.ratios.of(system) ?? [],
  );
}

async function resyncBytes(
  title: string,
  store: ReplicatedStore,
  offsets: string[],
  changesWriter: boolean,
): Promise<number> {
  await store.leave();
  const job = ['--rw=randwrite', `--bs=${pageBytes}`, '--iodepth=8', '--end_fsync=1'];
  await runFio(store, job, offsets, [`--number_ios=${missedPages}`]);
  if (changesWriter) await store.changeWriter?.();
  const returned = store.comeBack();
  // Asked again and again, because a connection may close before the end.
  const connections = new Map<string, number>();
  const isDone = async () => {
    const isInSync = await store.isInSync();
    for (const [ends, bytes] of await trafficOf(returned)) connections.set(ends, bytes);
    return isInSync;
  };
  await profiled(`${title} ${store.name}`, store, () => until('the resync ends', isDone, 250));
  if (changesWriter) await store.changeWriter?.();
  return sum([...connections.values()]);
}

/** The bytes that each TCP connection of a process has sent and received, as the kernel counts them. */
async function trafficOf({ pid }: Process): Promise<[ends: string, bytes: number][]> {
  const lines = (
    await run(['ss', '--tcp', '--info', '--numeric', '--processes', '--oneline'])
  ).split('\n');
  return lines
    .filter((line) => line.includes(`pid=${pid},`))
    .map((line) => [
      line.split(/\s+/).slice(3, 5).join(' '),
      sum([...line.matchAll(/bytes_(?:acked|received):(\d+)/g)].map(([, bytes]) => Number(bytes))),
    ]);
}

export async function benchRebuild(): Promise<void> {
  const stores = await replicatedStores('full');
  const what = `Rebuilding a replica of ${fullDisk}`;
  const seconds = new Series(`${what}, s`);
  const rates = new Series('The same, MiB/s');
  const before = new Series("p99 of a guest's flushed writes without a rebuild, ms");
  const during = new Series('The same during the rebuild, ms');
  for (let repetition = 0; repetition < repetitions; repetition += 1) {
    const [calm, busy] = [freshOffsets(), freshOffsets()];
    for (const store of stores) {
      before.add(store.name, (await commits(store, [...calm, ...lasting(longMs)])).p99);
      await store.leave();
      await store.wipe();
      store.comeBack();
      const { ms, guest } = await profiled(`${what} ${store.name}`, store, () =>
        rebuild(store, busy),
      );
      await until('the replica is in sync', () => store.isInSync(), 500);
      seconds.add(store.name, ms / 1000);
      rates.add(store.name, fullBytes / MiB / (ms / 1000));
      during.add(store.name, guest.p99);
    }
  }
  for (const series of [seconds, rates, before, during]) series.print();
  const times = (system: string) => divided(seconds.of(system), seconds.of(ceph));
  addRatio(`${what}, time`, "Ceph's recovery", mirrored, times, atMost(1));
  const latency = "p99 of a guest's flushed writes during that rebuild";
  const slowdown = (system: string) => divided(during.of(system), before.of(system));
  addRatio(latency, 'the same without', mirrored, slowdown, atMost(3));
  addRatio(`${latency}, on Ceph`, 'the same without', ceph, slowdown);
}

/** Times the copying, without the delay before it. A guest writes for a part of that time. */
async function rebuild(
  store: ReplicatedStore,
  offsets: string[],
): Promise<{ ms: number; guest: Figures }> {
  const reached = (share: number) =>
    until('the rebuild goes on', async () => (await store.rebuiltShare()) >= share, 100);
  await reached(Number.MIN_VALUE);
  const beganMs = performance.now();
  await reached(guestFromShare);
  const rebuilt = new AbortController();
  const [guest, ms] = await Promise.all([
    commits(store, [...offsets, ...lasting(longMs)], rebuilt.signal),
    reached(1).then(() => {
      rebuilt.abort();
      return performance.now() - beganMs;
    }),
  ]);
  return { ms, guest };
}

const missedBytes = Math.min(1024 * MiB, fullBytes / 2);
const busyGuest = [
  '--rw=randrw',
  '--bs=4k',
  '--iodepth=16',
  `--offset=${missedBytes}`,
  `--size=${missedBytes / 4}`,
];

export async function benchBusyResync(): Promise<void> {
  const stores = await replicatedStores('full');
  const what = `Resync of ${missedBytes / MiB} MiB of a last copy`;
  const idle = new Series(`${what}, idle, s`);
  const busy = new Series('The same beside a guest with 16 requests in flight, s');
  const latency = "p99 of that guest's flushed writes meanwhile";
  const p99 = new Series(`${latency}, ms`);
  for (let repetition = 0; repetition < repetitions; repetition += 1) {
    const offsets = freshOffsets();
    for (const store of stores) {
      await missWrites(store);
      idle.add(store.name, (await timeResync(store, async () => null)).seconds);
      await missWrites(store);
      const { result: timed } = await beside(store, busyGuest, () =>
        timeResync(store, (ended) => commits(store, [...offsets, ...lasting(3_600_000)], ended)),
      );
      busy.add(store.name, timed.seconds);
      p99.add(store.name, timed.result.p99);
    }
  }
  for (const series of [idle, busy, p99]) series.print();
  const slowdown = (system: string) => divided(busy.of(system), idle.of(system));
  addRatio(`${what}, beside a busy guest`, 'the idle resync', mirrored, slowdown, atMost(4));
  addRatio('The same, on Ceph', 'its idle recovery', ceph, slowdown);
  const besideCeph = (system: string) => divided(p99.of(system), p99.of(ceph));
  addRatio(latency, "Ceph's during its recovery", mirrored, besideCeph, atMost(1));
}

async function missWrites(store: ReplicatedStore): Promise<void> {
  await store.leave();
  await runFio(store, fill, [`--size=${missedBytes}`]);
}

/** More than a returning process exchanges before it gets data. */
const begunAfterBytes = 4 * MiB;

/** The time begins when the returning process has got its first data, which the kernel tells for every system alike. */
async function timeResync<Result>(
  store: ReplicatedStore,
  meanwhile: (ended: AbortSignal) => Promise<Result>,
): Promise<{ seconds: number; result: Result }> {
  const returned = store.comeBack();
  const hasBegun = async () =>
    sum((await trafficOf(returned)).map(([, bytes]) => bytes)) > begunAfterBytes;
  await until('the resync begins', hasBegun, 20);
  const beganMs = performance.now();
  const ended = new AbortController();
  const [result, lastStepMs, inSyncMs] = await Promise.all([
    meanwhile(ended.signal),
    timeOfLastStep(store, ended.signal),
    until('the resync ends', () => store.isInSync(), 100).then(() => {
      ended.abort();
      return performance.now();
    }),
  ]);
  return { seconds: ((lastStepMs ?? inSyncMs) - beganMs) / 1000, result };
}

async function timeOfLastStep(store: ReplicatedStore, ended: AbortSignal): Promise<number | null> {
  if (store.resyncSteps === undefined) return null;
  let last = { steps: -1, atMs: 0 };
  for (; !ended.aborted; await setTimeout(100)) {
    const steps = await store.resyncSteps();
    if (steps !== last.steps) last = { steps, atMs: performance.now() };
  }
  return last.atMs;
}
