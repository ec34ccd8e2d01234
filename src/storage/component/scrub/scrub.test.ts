import { beforeEach, describe, expect, it } from 'vitest';
import { SilentLog } from '../../../../test/support/silent-log.ts';
import { TestDisk, VirtualClock } from '../../../../test/support/virtual-ports.ts';
import { type ComponentId, componentId } from '../../../model/ids.ts';
import { type Clock, pause } from '../../../ports/clock.ts';
import type { LocalDisk } from '../../../ports/disk.ts';
import type { ScrubReport } from '../../api/inventory.ts';
import type { BorrowedComponent } from '../open-components.ts';
import { CacheWindow } from './cache-window.ts';
import { countPieces } from './pieces.ts';
import { scrubFile } from './position.ts';
import { Scrub } from './scrub.ts';

const MiB = 2 ** 20;
const hourMs = 3_600_000;
const intervalMs = hourMs;

/** Sizes are in pieces. `nextData` gives the first piece with data from this one on. */
interface Layout {
  readonly size: number;
  nextData(piece: number): number;
}
const full = (size: number): Layout => ({ size, nextData: (piece) => piece });
const thin = (size: number, used: number): Layout => ({
  size,
  nextData: (piece) => (piece < used ? piece : size),
});
const scattered = (size: number, every: number): Layout => ({
  size,
  nextData: (piece) => Math.ceil(piece / every) * every,
});

let clock: VirtualClock;
let disk: TestDisk;
let attached: LocalDisk;
let scrub: Scrub;
let layouts: Map<ComponentId, Layout>;
let reads: { readonly place: string; readonly atMs: number }[];
let unreadable: Set<string>;
let isBusy: boolean;
let readMs: number;
let wallOffsetMs: number;

beforeEach(() => {
  clock = new VirtualClock();
  disk = new TestDisk(clock);
  attached = disk.attach();
  [layouts, reads, unreadable] = [new Map(), [], new Set()];
  [isBusy, readMs, wallOffsetMs] = [false, 0, 0];
});

async function add(name: string, layout: Layout): Promise<void> {
  layouts.set(componentId(name), layout);
  await clock.wait(attached.open(`components/${name}.head`, { create: true }));
}

async function remove(name: string): Promise<void> {
  layouts.delete(componentId(name));
  await clock.wait(attached.remove(`components/${name}.head`));
}

async function borrow(id: ComponentId): Promise<BorrowedComponent> {
  const layout = layouts.get(id);
  if (layout === undefined) throw new Error('missing');
  const component = {
    meta: { sizeBytes: layout.size * MiB },
    emptyBytes: (_token, offset, length, done) =>
      done(null, Math.min(length, layout.nextData(offset / MiB) * MiB - offset)),
    async verify(offset) {
      if (unreadable.has(id) || !layouts.has(id)) throw new Error('injected');
      if (readMs > 0) await pause(clock, readMs);
      reads.push({ place: `${id}${offset / MiB}`, atMs: clock.now() });
      return [];
    },
  } as BorrowedComponent['component'];
  return { component, isClosed: () => layouts.get(id) !== layout, release: async () => {} };
}

function start(): void {
  const own: Clock = {
    now: () => clock.now(),
    wallTime: () => clock.wallTime() + wallOffsetMs,
    after: (ms, callback) => clock.after(ms, callback),
    defer: (callback) => clock.defer(callback),
  };
  const where = { clock: own, log: new SilentLog(), device: 'main', disk: attached };
  scrub = new Scrub({
    ...where,
    intervalMs,
    borrow,
    isBusy: () => isBusy,
    hasFailed: () => false,
    onBad: () => {},
  });
}

async function restart(awayMs = 0): Promise<void> {
  scrub.stop();
  await clock.run(awayMs + 10);
  start();
  await clock.run(10);
}

const report = () => scrub.report() as ScrubReport;
const places = (): number => new Set(reads.map(({ place }) => place)).size;
const untilComplete = (limitMs = intervalMs) =>
  clock.until(() => scrub.report()?.completed === true, limitMs);

function mostReadsIn(windowMs: number): number {
  const counts = new Map<number, number>();
  for (const { atMs } of reads) {
    const window = Math.floor(atMs / windowMs);
    counts.set(window, (counts.get(window) ?? 0) + 1);
  }
  return Math.max(...counts.values());
}

describe('the pace', () => {
  it.each([
    { load: 'idle', share: 0.8 },
    { load: 'busy', share: 0.9 },
  ])('ends a pass on a device that is $load after $share of the interval', async (one) => {
    await add('a', full(8000));
    [isBusy, readMs] = [one.load === 'busy', 200];
    start();
    await untilComplete();
    expect(clock.now() / intervalMs).toBeCloseTo(one.share, 2);
    expect([reads.length, places()]).toEqual([8000, 8000]);
  });

  it('follows the data, not the sizes of the components', async () => {
    await add('a', thin(2 ** 22, 300));
    await add('b', full(1000));
    await add('c', scattered(2 ** 20, 1499));
    await add('d', full(1));
    start();
    await untilComplete();
    expect([reads.length, places()]).toEqual([2001, 2001]);
    expect(mostReadsIn(intervalMs / 10)).toBeLessThan(1.25 * (2001 / 8));
  });

  it('begins one pass after the other, also if all components are empty', async () => {
    await add('a', thin(2 ** 20, 0));
    start();
    await untilComplete();
    expect(clock.now() / intervalMs).toBeCloseTo(0.8, 2);
    await clock.run(3 * intervalMs);
    expect(report()).toMatchObject({ completed: true, overdue: false });
    expect(reads).toEqual([]);
  });

  it('keeps the deadline while components are filled, grown, removed and created', async () => {
    let used = 200;
    await add('a', full(500));
    await add('b', full(500));
    await add('c', { size: 5000, nextData: (piece) => (piece < used ? piece : 5000) });
    start();
    await clock.run(intervalMs / 10);
    await add('a', full(700));
    await add('0', full(50));
    used = 2000;
    await clock.until(() => reads.at(-1)?.place === 'b10', intervalMs);
    await remove('b');
    await untilComplete();
    expect(clock.now()).toBeLessThan(intervalMs);
    expect(places()).toBe(700 + 11 + 2000);
    await clock.until(() => reads.at(-1)?.place === '049', intervalMs);
  });

  it('keeps the deadline on a device whose queue is too long for one read at a time', async () => {
    await add('a', full(1000));
    [isBusy, readMs] = [true, 15_000];
    start();
    await untilComplete();
    expect([reads.length, places()]).toEqual([1000, 1000]);
  });

  it('reports a device that is too slow', async () => {
    await add('a', full(1000));
    readMs = 40_000;
    start();
    await clock.run(1.01 * intervalMs);
    expect(report()).toMatchObject({ completed: false, overdue: true, skipped: [] });
    await untilComplete();
    expect(report()).toMatchObject({ overdue: false, ageMs: 0 });
  });

  it('counts the interval of a new device from its first component', async () => {
    start();
    await clock.run(3 * intervalMs);
    expect(disk.files.has(scrubFile)).toBe(false);
    await add('a', full(10));
    await clock.run(intervalMs / 2);
    expect(report()).toMatchObject({ completed: false, overdue: false });
    await untilComplete(intervalMs / 2);
  });
});

describe('the position', () => {
  beforeEach(async () => {
    await add('a', full(1500));
    await add('b', full(1500));
  });

  it('lets a daemon that restarts seven times finish in time', async () => {
    start();
    for (let day = 0; day < 7 && !scrub.report()?.completed; day += 1) {
      await clock.run(intervalMs / 7 - 20);
      await restart();
    }
    expect(report()).toMatchObject({ completed: true, overdue: false });
    expect(places()).toBe(3000);
    const firstPass = reads.findIndex(({ place }) => place === 'b1499');
    expect(firstPass).toBeLessThan(3300);
  });

  it('shows a long outage, after which the scrub catches up at a bounded rate', async () => {
    start();
    await clock.run(intervalMs / 4);
    const { progress } = report();
    await restart(4 * intervalMs);
    expect(report()).toMatchObject({ completed: false, overdue: true });
    expect(report().progress).toBeCloseTo(progress, 1);
    isBusy = true;
    await untilComplete(intervalMs / 10);
    expect(places()).toBe(3000);
    expect(mostReadsIn(10_000)).toBeLessThanOrEqual(16 * 10 + 8);
  });

  it.each([-1, 1])('is not misled by a wall clock that jumps by %i year', async (years) => {
    const jumpMs = years * 365 * 24 * hourMs;
    start();
    await clock.run(intervalMs / 4);
    wallOffsetMs += jumpMs;
    await clock.run(intervalMs / 4);
    expect(report()).toMatchObject({ ageMs: intervalMs / 2, overdue: false });
    wallOffsetMs += jumpMs;
    await restart();
    expect(report().completed).toBe(false);
    expect(report().ageMs).toBeGreaterThan(0.48 * intervalMs);
    await untilComplete(intervalMs / 2);
    expect(places()).toBe(3000);
  });

  it('survives the loss of either slot, and begins again without both', async () => {
    start();
    await clock.run(intervalMs / 2);
    for (const slots of [[0], [1], [0, 1]]) {
      await clock.run(intervalMs / 20);
      scrub.stop();
      await clock.run(10);
      for (const slot of slots) disk.damage(scrubFile, slot * 4096 + 20);
      await restart();
      expect(report().progress > 0.5).toBe(slots.length === 1);
    }
    expect(report()).toMatchObject({ progress: 0, completed: false });
    reads = [];
    await untilComplete(intervalMs / 10);
    expect(places()).toBe(3000);
  });

  it('is saved on a full device once its file is there, and reported until then', async () => {
    disk.capacityBytes = disk.usedBytes;
    start();
    await clock.run(intervalMs / 10);
    expect(report()).toMatchObject({ saved: false });
    expect(reads.length).toBeGreaterThan(0);
    disk.capacityBytes += 8192;
    await clock.run(intervalMs / 2);
    expect([report().saved, disk.usedBytes]).toEqual([true, disk.capacityBytes]);
    await restart();
    expect(report().progress).toBeGreaterThan(0.7);
  });
});

describe('a component that cannot be read', () => {
  beforeEach(async () => {
    await add('a', full(10));
    await add('b', full(10));
    unreadable.add('a');
    start();
  });

  it('keeps every pass from being complete, also across a restart', async () => {
    await clock.run(intervalMs / 2);
    await restart();
    await clock.run(intervalMs);
    expect(report()).toMatchObject({ completed: false, overdue: true, skipped: ['a'] });
    expect(reads.filter(({ place }) => place === 'b0')).toHaveLength(2);
    unreadable.clear();
    await untilComplete(2 * intervalMs);
    expect([report().skipped, places()]).toEqual([[], 20]);
  });

  it('does not count once it is removed', async () => {
    await clock.until(() => scrub.report()?.skipped.length === 1, intervalMs);
    await remove('a');
    await untilComplete();
    expect(clock.now()).toBeLessThan(intervalMs);
  });
});

it.each([
  ['full', full(2 ** 22), 2 ** 22],
  ['thin', thin(2 ** 22, 100_000), 100_000],
  ['scattered', scattered(2 ** 20, 257), Math.ceil(2 ** 20 / 257)],
])('estimates the data of a %s component', async (_, layout, pieces) => {
  await add('a', layout);
  const { component } = await borrow(componentId('a'));
  expect(Math.abs((await countPieces(component, 0)) / pieces - 1)).toBeLessThan(0.1);
});

it('drops a window from the page cache before its first read and after its last', async () => {
  const dropped: number[] = [];
  const window = new CacheWindow({
    dropCached: async (range) => void dropped.push((range?.offset ?? Number.NaN) / MiB),
  });
  const dropsFor = async (...pieces: number[]): Promise<number[]> => {
    for (const piece of pieces) await window.moveTo(piece * MiB);
    return dropped.splice(0);
  };
  expect(await dropsFor(3, 4, 31)).toEqual([0]);
  expect(await dropsFor(70, 71)).toEqual([0, 64]);
  // The next pass.
  expect(await dropsFor(70)).toEqual([64]);
});
