// The rows of the part `table`, in the order in which they run.

import { setTimeout } from 'node:timers/promises';
import { memoryMiB } from '../../harness/processes.ts';
import { type Figures, median, Samples } from '../../harness/statistics.ts';
import { type DriveWork, watchDrive } from '../drive.ts';
import { atLeast, atMost, type Goal } from '../goals.ts';
import { options } from '../options.ts';
import { rbdObjectBytes } from '../sizes/commits.ts';
import { beside, freshOffsets, lasting, runFio, runFioOnAll } from '../sizes/fio-jobs.ts';
import {
  cachedBytes,
  ceph,
  changedBytes,
  type Disk,
  type DiskKind,
  diskBytes,
  largeStepBytes,
  limit,
  manyDisks,
  manySnapshots,
  other,
  ours,
  type System,
} from './systems.ts';

const turnMs = Number(options.seconds ?? (options.quick ? 0.2 : 2)) * 1000;
/** Not counted. */
const rampMs = options.quick ? 50 : 300;

const [smallDisk, oneSnapshot, thinDisk] = ['the small disk', 'one snapshot', 'a small thin disk'];
/** Holdfast's own disks that a line can be compared with, under the same work. */
export const ownDisks: ReadonlyMap<string, DiskKind> = new Map([
  [smallDisk, 'main'],
  [oneSnapshot, 'shallow'],
  [thinDisk, 'thinSmall'],
]);

const laterResync = 'a later one';

/** By system: the figure of each repetition. */
export type Series = ReadonlyMap<string, number[]>;

/** One line of a table. */
export interface Line {
  readonly title: string;
  /** More is better in a rate, and less in all others. */
  readonly unit: 'requests/s' | 'MiB/s' | 'ms' | 's' | 'MiB' | 'flushes' | 'KiB';
  /** A row without a goal is in the standard table. */
  readonly goal?: readonly [comparedWith: string, Goal];
  /** Which of a turn's figures it shows; by default the first. */
  readonly figure?: number;
  /** What it shows of the repetitions; by default all. */
  readonly pick?: (series: Series) => Series;
}

export interface Row extends Line {
  readonly disk: DiskKind;
  /** Further lines from the same turns. */
  readonly also?: readonly Line[];
  readonly minRepetitions?: number;
  /** Once, before the first turn. */
  prepare?(disk: Disk, system: System): Promise<unknown>;
  turn(disk: Disk, system: System, kind: DiskKind): Promise<number[]>;
}

async function commits({ commit }: Disk, writes: number): Promise<Figures & DriveWork> {
  for (const untilMs = performance.now() + rampMs; performance.now() < untilMs;)
    await commit(writes);
  const [samples, driveWork, beganMs] = [new Samples(), watchDrive(), performance.now()];
  let lastMs = beganMs;
  while (lastMs < beganMs + turnMs) {
    const fromMs = lastMs;
    await commit(writes);
    lastMs = performance.now();
    samples.add(lastMs - fromMs);
  }
  return { ...samples.figures(lastMs - beganMs), ...driveWork() };
}

/** A row of commits with so many writes each, and what they cost the drive. */
function flushed(
  title: string,
  writes: number,
  measure = (disk: Disk, _: System) => commits(disk, writes),
): Pick<Row, 'title' | 'unit' | 'also' | 'turn'> {
  return {
    title,
    unit: 'requests/s',
    also: [
      { title: `${title}: drive flushes for each commit`, unit: 'flushes', figure: 1 },
      { title: `${title}: written for each write`, unit: 'KiB', figure: 2 },
    ],
    async turn(disk, system) {
      const { perSecond, count, flushes, writtenKiB } = await measure(disk, system);
      return [writes * perSecond, flushes / count, writtenKiB / count / writes];
    },
  };
}

async function allOfMany(system: System): Promise<Disk[]> {
  const disks: Disk[] = [];
  while (disks.length < manyDisks) disks.push(await system.disk('many', disks.length));
  return disks;
}

/** At depth 1, fio sends exactly one flush after each write. Without a ramp, its count is that of the drive's work. */
async function commitsOnMany(_: Disk, system: System): Promise<Figures & DriveWork> {
  const job = [...jobOf('writes', '4 KiB', 1), '--fsync=1', ...lasting(turnMs)];
  const [disks, driveWork] = [await allOfMany(system), watchDrive()];
  return { ...(await runFioOnAll(disks, job, freshOffsets())), ...driveWork() };
}

type Work = 'writes' | 'cold reads' | 'cached reads';
type Size = '4 KiB' | '1 MiB';

/** Small requests are random, and large ones sequential. */
function jobOf(work: Work, size: Size, depth: number): string[] {
  const rw = `${size === '4 KiB' ? 'rand' : ''}${work === 'writes' ? 'write' : 'read'}`;
  return [`--rw=${rw}`, `--bs=${size === '4 KiB' ? '4k' : '1m'}`, `--iodepth=${depth}`];
}

function requests(work: Work, size: Size, depth: number): Pick<Row, 'title' | 'unit' | 'turn'> {
  const job = jobOf(work, size, depth);
  const timed = [...lasting(turnMs), `--ramp_time=${rampMs}ms`];
  const cached = [`--size=${cachedBytes}`];
  async function measure(disk: Disk, system: System, kind: DiskKind): Promise<Figures> {
    if (work === 'cached reads') {
      await runFio(disk, jobOf(work, '1 MiB', 4), cached);
      return runFio(disk, job, freshOffsets(), cached, timed);
    }
    if (work === 'cold reads') {
      await system.dropCaches();
      const aligned = kind === 'large' ? [`--blockalign=${largeStepBytes}`] : [];
      // A second pass would find the data cached.
      return runFio(disk, job, freshOffsets(), aligned, [`--runtime=${turnMs}ms`]);
    }
    // The final flush is timed, or the limit would only fill the page cache. It would also pay for a ramp's writes.
    if (size === '1 MiB') return runFio(disk, job, lasting(turnMs), ['--end_fsync=1']);
    const figures = await runFio(disk, job, freshOffsets(), timed);
    // Without this flush, the next system would pay for the write-back.
    await disk.commit(1);
    return figures;
  }
  return {
    title: `${size} ${work}, depth ${depth}`,
    unit: size === '4 KiB' ? 'requests/s' : 'MiB/s',
    turn: async (...args) => [(await measure(...args)).perSecond],
  };
}

/** The p99 of a write and its flush while another guest writes the main disk from end to end, and that guest's rate. */
function besideStream(title: string, disk: DiskKind): Row {
  const headStartMs = options.quick ? 300 : 1000;
  const job = [...jobOf('writes', '1 MiB', 4), '--end_fsync=1'];
  if (!options.quick) job.push(`--ramp_time=${headStartMs}ms`);
  return {
    title,
    unit: 'ms',
    disk,
    goal: [ceph, atMost(0.5)],
    also: [
      { title: 'The rate of that stream', unit: 'MiB/s', figure: 1, goal: [ceph, atLeast(1)] },
    ],
    prepare: (_, system) => system.disk('main'),
    async turn(own, system) {
      const main = await system.disk('main');
      const { result, load } = await beside(main, job, async () => {
        await setTimeout(headStartMs); // until fio has begun
        return commits(own, 1);
      });
      return [result.p99, load().perSecond];
    },
  };
}

function underSnapshot(work: string, writes: number, timesCeph: number): Row {
  const row = flushed(`Under a snapshot: ${work}`, writes);
  const goal = [smallDisk, atLeast(0.9)] as const;
  return {
    ...row,
    disk: 'layered',
    goal: [ceph, atLeast(timesCeph)],
    also: [
      { title: `${row.title}, beside no snapshot`, unit: row.unit, goal },
      ...(row.also ?? []),
    ],
  };
}

/** After a read of the whole disk, its writer has surveyed the overlays. */
function underManySnapshots(row: Pick<Row, 'title' | 'unit' | 'turn'>): Row {
  const title = `Under ${manySnapshots} snapshots: ${row.title}`;
  return {
    title,
    unit: row.unit,
    disk: 'deep',
    goal: [oneSnapshot, atLeast(0.9)],
    prepare: (disk) => runFio(disk, jobOf('cold reads', '1 MiB', 4)),
    turn: row.turn,
  };
}

/** A writer that has just opened a chain does not know yet what its overlays hold. */
const firstReads: Row = {
  title: `Under ${manySnapshots} snapshots: the first 10,000 cold reads of 4 KiB after an opening`,
  unit: 'requests/s',
  disk: 'deep',
  goal: [oneSnapshot, atLeast(0.9)],
  async turn(disk, system) {
    await disk.reopen?.();
    await system.dropCaches();
    const amount = `--io_size=${options.quick ? 4 : 40}000k`;
    return [
      (await runFio(disk, jobOf('cold reads', '4 KiB', 16), freshOffsets(), [amount])).perSecond,
    ];
  },
};

/** Ceph clones an object at the first write to it after a snapshot. */
function firstWrites(work: string, writes: number): Row {
  const objects = diskBytes.layered / rbdObjectBytes;
  return {
    title: `After a snapshot, first writes to each 4 MiB: ${work}`,
    unit: 'requests/s',
    disk: 'layered',
    goal: [ceph, atLeast(1)],
    async turn(disk) {
      await disk.snapshot?.();
      const beganMs = performance.now();
      for (let first = 0; first < objects; first += writes) await disk.commit(writes, first);
      return [(1000 * objects) / (performance.now() - beganMs)];
    },
  };
}

/** The changes are evenly spread over the first `rangeBytes` of a disk. */
function removal(changes: string, rangeBytes: (kind: DiskKind) => number): Row {
  return {
    title: `Large thin disk: removing a snapshot with ${changes}`,
    unit: 's',
    disk: 'thinLarge',
    goal: [thinDisk, atMost(1.5)],
    async turn(disk, _, kind) {
      const pieceBytes = 64 * 1024;
      const skippedBytes = (rangeBytes(kind) / changedBytes - 1) * pieceBytes;
      const job = [`--rw=write:${skippedBytes}`, `--bs=${pieceBytes}`, `--io_size=${changedBytes}`];
      await disk.snapshot?.();
      await runFio(disk, job, ['--iodepth=16', '--end_fsync=1']);
      return [Number(await disk.removeSnapshot?.()) / 1000];
    },
  };
}

const noWorse = [other, atMost(1.05)] as const;

const standard: Row[] = [
  ...(['writes', 'cold reads', 'cached reads'] as const).flatMap((work) =>
    (['4 KiB', '1 MiB'] as const).flatMap((size) =>
      [1, 16].map((depth) => requests(work, size, depth)),
    ),
  ),
  flushed('16 writes of 4 KiB and a flush', 16),
].map((row) => ({ ...row, disk: 'main' }));

const sliced = (series: Series, from: number, end?: number): Series =>
  new Map([...series].map(([name, all]) => [name, all.slice(from, end)]));

const resyncs: Line[] = [
  {
    title: 'Large disk: the first resync after a crash',
    unit: 's',
    figure: 1,
    pick: (series) =>
      new Map([...sliced(series, 0, 1), [laterResync, [median(series.get(ours)?.slice(1) ?? [])]]]),
    goal: [laterResync, atMost(2)],
  },
  {
    title: 'Large disk: a later resync',
    unit: 's',
    figure: 1,
    pick: (series) => sliced(series, 1),
    goal: noWorse,
  },
];

export const rows: readonly Row[] = [
  ...standard,
  { ...flushed('A 4 KiB write and a flush', 1), disk: 'main', goal: [ceph, atLeast(2)] },
  {
    ...flushed(`A write and a flush on each of ${manyDisks} disks at once`, 1, commitsOnMany),
    disk: 'many',
    prepare: (_, system) => allOfMany(system),
    goal: [ceph, atLeast(1.5)],
  },
  besideStream("p99 of a quiet guest's flushed write beside a stream", 'quiet'),
  besideStream("p99 of a flushed write beside a stream on the guest's own disk", 'main'),
  underSnapshot('a write and a flush', 1, 1.3),
  underSnapshot('16 writes and a flush', 16, 2.2),
  {
    ...requests('cached reads', '4 KiB', 16),
    title: 'Under a snapshot: 4 KiB cached reads, depth 16',
    disk: 'shallow',
    goal: [smallDisk, atLeast(0.9)],
  },
  firstWrites('a write and a flush', 1),
  firstWrites('16 writes and a flush', 16),
  firstReads,
  ...[
    requests('cold reads', '4 KiB', 16),
    requests('cached reads', '4 KiB', 16),
    requests('cached reads', '1 MiB', 4),
    flushed('16 writes and a flush', 16),
  ].map(underManySnapshots),
  removal('the same changes', () => diskBytes.thinSmall),
  removal('changes all over it', (kind) => diskBytes[kind]),
  { ...requests('writes', '1 MiB', 4), disk: 'main', goal: [limit, atLeast(0.7)] },
  {
    ...requests('cached reads', '1 MiB', 4),
    title: '1 MiB cached reads without a replica, depth 4',
    disk: 'remote',
    goal: [ceph, atLeast(1.2)],
  },
  {
    ...flushed('Large disk: 16 writes and a flush', 16),
    disk: 'large',
    goal: [smallDisk, atLeast(0.85)],
  },
  {
    ...requests('cold reads', '4 KiB', 16),
    title: 'Large disk: 4 KiB cold reads, depth 16',
    disk: 'large',
    goal: [smallDisk, atLeast(0.85)],
  },
  {
    title: 'The peak memory of the largest daemon',
    unit: 'MiB',
    disk: 'large',
    prepare: (_, system) => system.disk('main'),
    turn: async (_, { processes }) => [Math.max(...processes.map((it) => memoryMiB(it, 'VmHWM')))],
    goal: noWorse,
  },
  // The last row, because a killed host no longer serves the other disks.
  {
    title: 'Large disk: a failover until the first write',
    unit: 'ms',
    disk: 'large',
    also: resyncs,
    minRepetitions: 2,
    async turn(disk) {
      const times = await disk.failOver?.();
      return [Number(times?.writeMs), Number(times?.resyncMs) / 1000];
    },
    goal: noWorse,
  },
];
