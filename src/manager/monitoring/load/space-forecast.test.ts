import { expect, it } from 'vitest';
import { seedCount } from '../../../../test/support/effort.ts';
import { dayMs } from '../../../model/monitoring/device-space.ts';
import { type LoadRange, loadRanges } from '../../../model/monitoring/load-ranges.ts';
import { SeededRandom } from '../../../simulator/world/random.ts';
import type { Row } from './series.ts';
import { estimateSpace } from './space-forecast.ts';

const [MiB, GiB] = [2 ** 20, 2 ** 30];
const [minuteMs, hourMs] = [60_000, 3_600_000];
const now = 100 * dayMs;

/** The bytes that were taken up to a time, which is negative: it counts from now. */
type Taken = (atMs: number) => number;

const nothing: Taken = () => 0;
const growth =
  (bytesPerDay: number, fromMs = -Infinity, toMs = 0): Taken =>
  (atMs) =>
    (bytesPerDay * Math.min(toMs, Math.max(fromMs, atMs))) / dayMs;
const step = (bytes: number, atMs: number, forMs = 1) =>
  growth((bytes * dayMs) / forMs, atMs, atMs + forMs);
const both =
  (...all: Taken[]): Taken =>
  (atMs) =>
    all.reduce((sum, one) => sum + one(atMs), 0);

interface Story {
  readonly ageMs?: number;
  readonly freeBytes?: number;
  readonly vms?: Readonly<Record<string, Taken>>;
  readonly roomBytes?: number;
  readonly files?: Taken;
  /** Imports, rebuilds and removals. */
  readonly replicas?: Taken;
  readonly isDown?: (atMs: number) => boolean;
}

function estimate(story: Story) {
  const { ageMs = 40 * dayMs, freeBytes = 500 * GiB, roomBytes = Infinity } = story;
  const { vms = {}, files = nothing, replicas = nothing, isDown = () => false } = story;
  const guests = both(...Object.values(vms));
  const rowsOf =
    (series: Taken[], unitsPerSample: number) =>
    (range: LoadRange): Row[] => {
      const { spanMs, intervalMs } = loadRanges[range];
      const samples = intervalMs / loadRanges.hour.intervalMs;
      const length = Math.floor(Math.min(spanMs, ageMs) / intervalMs);
      return Array.from({ length }, (_, index) => (index + 1 - length) * intervalMs)
        .filter((at) => !isDown(at))
        .map((at) => [
          now + at,
          samples,
          ...series.map((one) => (one(at) - one(at - intervalMs)) / samples / unitsPerSample),
        ]);
    };
  return estimateSpace({
    now,
    freeBytes,
    rows: rowsOf([both(guests, files, replicas), guests, files], 10),
    writers: Object.entries(vms).map(([vm, one]) => ({ vm, roomBytes, rows: rowsOf([one], 1) })),
  });
}

const daysLeft = (story: Story) => (estimate(story)?.fullInMs ?? Number.NaN) / dayMs;

it('does not guess from a short history', () => {
  expect(estimate({ ageMs: 0 })).toBeNull();
  expect(estimate({ ageMs: 10 * hourMs, vms: { db: growth(GiB) } })).toBeNull();
  expect(daysLeft({ ageMs: dayMs, vms: { db: growth(GiB) } })).toBeCloseTo(500);
});

it('says that a device is not filling up if it is idle, shrinks or only logs', () => {
  for (const files of [nothing, growth(-GiB), growth(MiB)])
    expect(estimate({ files })).toMatchObject({ fullInMs: null });
});

it.each([
  [20 * minuteMs, 90_000],
  [6 * hourMs, 9 * minuteMs],
  [20 * hourMs, 36 * minuteMs],
  [3 * dayMs, 15 * hourMs],
  [20 * dayMs, 4 * dayMs],
])('notices growth that fills the device in %d ms after %d ms', (fullInMs, afterMs) => {
  const db = growth((500 * GiB * dayMs) / fullInMs, -afterMs);
  const found = estimate({ vms: { db, web: step(50 * GiB, -afterMs / 2) } });
  expect(found?.fullInMs).toBeCloseTo(fullInMs, -1);
  expect([...(found?.bytesPerDayOf.keys() ?? [])]).toEqual(['db']);
});

it('takes no import for a rate, however long it lasts', () => {
  const replicas = growth(5000 * GiB, -20 * hourMs);
  expect(daysLeft({ replicas, vms: { db: growth(GiB) } })).toBeCloseTo(500);
});

it('takes disks that are added every day for a rate, unless they are removed too', () => {
  const replicas: Taken = (atMs) => 10 * GiB * Math.floor(atMs / dayMs);
  expect(daysLeft({ replicas })).toBeCloseTo(50);
  const churn = { vms: { ci: growth(10 * GiB) }, replicas: (atMs: number) => -replicas(atMs) };
  expect(estimate(churn)?.fullInMs).toBeNull();
});

it('knows that a guest stops when its disks are full', () => {
  const vms = { db: growth(5000 * GiB, -hourMs) };
  expect(daysLeft({ vms, roomBytes: 600 * GiB })).toBeCloseTo(0.1);
  expect(estimate({ vms, roomBytes: 100 * GiB })?.fullInMs).toBeNull();
  const files = growth(4000 * GiB, -hourMs);
  expect(daysLeft({ vms, files, roomBytes: 100 * GiB })).toBeCloseTo(0.1);
});

it('forgets growth that has ended, and files that were deleted', () => {
  const ended = growth(50_000 * GiB, -15 * minuteMs, -4 * minuteMs);
  expect(estimate({ files: ended })?.fullInMs).toBeNull();
  const deleted = both(growth(2400 * GiB, -20 * hourMs), step(-2000 * GiB, -20_000));
  expect(
    estimate({ files: both(deleted, growth(-2400 * GiB, -2 * minuteMs)) })?.fullInMs,
  ).toBeNull();
});

it('takes no file for a rate that has stood still for two samples', () => {
  const files = step(40 * GiB, -70_000, 50_000);
  expect(estimate({ files, freeBytes: 5 * GiB })?.fullInMs).toBeNull();
});

const seeds = Array.from({ length: seedCount(40) }, (_, index) => index + 1);

it.each(seeds)('finds slow growth among steps, office hours and an outage (seed %d)', (seed) => {
  const random = new SeededRandom(seed);
  const between = (low: number, high: number) => low + (high - low) * random.next();
  const days = between(60, 600);
  const perDay = (500 * GiB) / days;
  const opensAtMs = between(0, dayMs);
  const officeHours: Taken = (atMs) => {
    const day = (atMs - opensAtMs) / dayMs;
    return (perDay / 2) * (Math.floor(day) + Math.min(1, 3 * (day - Math.floor(day))));
  };
  const ageMs = between(8, 20) * dayMs;
  const downAtMs = -between(0, ageMs);
  const downForMs = between(0, 2 * hourMs);
  const someStep = (forMs: number) => step(between(-200, 200) * GiB, -between(0, ageMs), forMs);
  const found = daysLeft({
    ageMs,
    vms: { db: growth(perDay / 2), web: officeHours },
    files: someStep(20_000),
    replicas: someStep(between(1, 10 * hourMs)),
    isDown: (atMs) => atMs > downAtMs && atMs < downAtMs + downForMs,
  });
  expect(Math.abs(found / days - 1)).toBeLessThan(0.15);
});
