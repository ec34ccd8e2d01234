// Estimates when a device will be full, by the median of means: a window of its history is cut into blocks, and the rate
// is the median of the blocks' growth. A step falls into one or two blocks, and so changes nothing.
//
// A short window reacts quickly, but may only predict the near future. The shortest window that sees the device full
// within its horizon decides, and if none does, the longest one. Windows of up to a day count only what guests and other
// programs write, because an import or a rebuild can last for hours. Those of weeks count everything: disks that are
// added on most days are a rate.

import { dayMs, type SpaceForecast } from '../../../model/monitoring/device-space.ts';
import { type LoadRange, loadRanges } from '../../../model/monitoring/load-ranges.ts';
import { sum } from '../../../model/primitives/totals.ts';
import type { Row } from './series.ts';

/** The values of a device's rows, in bytes per second. `total` includes the others, and replicas that come and go. */
const columns = { total: 2, guests: 3, otherFiles: 4 } as const;

export interface SpaceHistory {
  readonly now: number;
  readonly freeBytes: number;
  readonly rows: (range: LoadRange) => readonly Row[];
  readonly writers: readonly Writer[];
}

/** A VM with replicas on the device. */
interface Writer {
  readonly vm: string;
  /** What its guest can still add there; 0 if it is off. */
  readonly roomBytes: number;
  /** Each has the bytes that the guest has added since the row before. */
  readonly rows: (range: LoadRange) => readonly Row[];
}

export interface Estimate extends SpaceForecast {
  readonly otherBytesPerDay: number;
  readonly bytesPerDayOf: ReadonlyMap<string, number>;
}

interface Window {
  readonly range: LoadRange;
  readonly blocks: number;
  readonly blockMs: number;
  readonly horizonMs: number;
}

const minuteMs = 60_000;
const hourMs = 60 * minuteMs;

const windows: readonly Window[] = [
  { range: 'hour', blocks: 5, blockMs: minuteMs / 2, horizonMs: 2 * hourMs },
  { range: 'hour', blocks: 5, blockMs: 3 * minuteMs, horizonMs: 8 * hourMs },
  { range: 'hour', blocks: 5, blockMs: 12 * minuteMs, horizonMs: dayMs },
  { range: 'day', blocks: 5, blockMs: hourMs, horizonMs: 2 * dayMs },
  { range: 'day', blocks: 5, blockMs: dayMs / 5, horizonMs: 4 * dayMs },
  { range: 'month', blocks: 7, blockMs: dayMs, horizonMs: 30 * dayMs },
  { range: 'month', blocks: 4, blockMs: 7 * dayMs, horizonMs: Infinity },
];

/** The lower median of four ignores a step that straddles two of them. */
const minBlocks = 4;
/** Growth has ended if the newest block has less than this share of the rate. */
const endedShare = 1 / 4;
/** Logs always grow a little. */
const neverMs = 100 * 365 * dayMs;

/** Null: there is too little history. */
export function estimateSpace(history: SpaceHistory): Estimate | null {
  let longest: (() => Estimate) | null = null;
  for (const window of windows) {
    const rates = ratesIn(window, history);
    if (rates === null) continue;
    const estimate = () => estimateOf(window, history, rates);
    if (history.freeBytes === 0) return estimate();
    if (!rates.hasEnded && history.freeBytes <= (rates.total * window.horizonMs) / dayMs) {
      const urgent = estimate();
      if ((urgent.fullInMs ?? Infinity) <= Math.min(window.horizonMs, neverMs)) return urgent;
    }
    if (window.blocks * window.blockMs >= dayMs) longest = estimate;
  }
  return longest?.() ?? null;
}

/** In bytes per day. */
interface Rates extends Record<keyof typeof columns, number> {
  readonly hasEnded: boolean;
}

const countsEverything = ({ blockMs }: Window): boolean => blockMs >= dayMs;

function ratesIn(window: Window, { now, rows }: SpaceHistory): Rates | null {
  const samplesIn = (block: readonly Row[]) => sum(block.map(([, samples]) => samples));
  const blocks = blocksOf(window, now, rows(window.range)).filter(
    (block) => 2 * samplesIn(block) * loadRanges.hour.intervalMs >= window.blockMs,
  );
  if (blocks.length < minBlocks) return null;
  const meansOf = (column: number) =>
    blocks.map((block) => (totalOf(block, column) / samplesIn(block)) * (dayMs / 1000));
  const [ofGuests, ofOthers] = [meansOf(columns.guests), meansOf(columns.otherFiles)];
  const [guests, otherFiles] = [growthOf(ofGuests), growthOf(ofOthers)];
  if (countsEverything(window)) {
    const total = growthOf(meansOf(columns.total));
    const share = total < guests + otherFiles ? total / (guests + otherFiles) : 1;
    return { total, guests: guests * share, otherFiles: otherFiles * share, hasEnded: false };
  }
  // Files that grew and were then deleted are no threat.
  const kept = sum(ofOthers) > (otherFiles * blocks.length) / 4 ? otherFiles : 0;
  // A file that was written within a minute can touch three of the shortest blocks. Guests flush too seldom for this test.
  const hasStopped = window === windows[0] && lastGrowthOf(blocks[0] ?? []) < kept * endedShare;
  const newest = (ofGuests[0] ?? 0) + (hasStopped ? 0 : (ofOthers[0] ?? 0));
  const total = guests + kept;
  return { total, guests, otherFiles: kept, hasEnded: newest < total * endedShare };
}

/** The faster growth of other files in the last two samples, in bytes per day. */
function lastGrowthOf(block: readonly Row[]): number {
  return Math.max(...block.slice(-2).map((row) => row[columns.otherFiles] ?? 0)) * (dayMs / 1000);
}

function estimateOf(window: Window, history: SpaceHistory, rates: Rates): Estimate {
  const { freeBytes, writers } = history;
  const shares = sharesOf(window, history);
  const guests = writers
    .map(({ vm, roomBytes }, index) => ({
      vm,
      bytesPerDay: rates.guests * (shares[index] ?? 0),
      roomBytes: countsEverything(window) ? Infinity : roomBytes,
    }))
    .filter(({ bytesPerDay, roomBytes }) => bytesPerDay > 0 && roomBytes > 0);
  const ofGuests = sum(guests.map(({ bytesPerDay }) => bytesPerDay));
  const rest = countsEverything(window) ? Math.max(0, rates.total - ofGuests) : rates.otherFiles;
  const fullInMs = dayMs * daysToFill(freeBytes, rest, guests);
  return {
    fullInMs: fullInMs < neverMs ? Math.round(fullInMs) : null,
    bytesPerDay: Math.round(ofGuests + rest),
    freeBytes,
    basisMs: window.blocks * window.blockMs,
    otherBytesPerDay: Math.round(rates.otherFiles),
    bytesPerDayOf: new Map(guests.map(({ vm, bytesPerDay }) => [vm, Math.round(bytesPerDay)])),
  };
}

/** Each writer's share of the guests' growth. If some grow steadily, the bursts of others do not count. */
function sharesOf(window: Window, { now, writers }: SpaceHistory): number[] {
  const grown = writers.map(({ rows }) =>
    blocksOf(window, now, rows(window.range)).map((block) => totalOf(block, 2)),
  );
  const steady = grown.map(growthOf);
  const steadyTotal = growthOf(
    Array.from({ length: window.blocks }, (_, at) => sum(grown.map((one) => one[at] ?? 0))),
  );
  const weights =
    2 * sum(steady) > steadyTotal ? steady : grown.map((one) => Math.max(0, sum(one)));
  const all = sum(weights);
  return weights.map((weight) => (all > 0 ? weight / all : 0));
}

/** A guest stops growing when its disks are full. */
function daysToFill(
  freeBytes: number,
  endlessBytesPerDay: number,
  guests: readonly { readonly bytesPerDay: number; readonly roomBytes: number }[],
): number {
  if (freeBytes === 0) return 0;
  const lasting = guests
    .map((guest) => ({ ...guest, days: guest.roomBytes / guest.bytesPerDay }))
    .sort((a, b) => a.days - b.days || 0);
  let leftBytes = freeBytes;
  for (const [index, { days, roomBytes }] of lasting.entries()) {
    const rate = endlessBytesPerDay + sum(lasting.slice(index).map((it) => it.bytesPerDay));
    if (leftBytes / rate <= days) return leftBytes / rate;
    leftBytes -= roomBytes;
  }
  return leftBytes / endlessBytesPerDay;
}

/** The newest first. */
function blocksOf({ blocks, blockMs }: Window, now: number, rows: readonly Row[]): Row[][] {
  const all = Array.from({ length: blocks }, (): Row[] => []);
  for (const row of rows) all[Math.floor((now - row[0]) / blockMs)]?.push(row);
  return all;
}

/** The sum of the samples that the rows are averages of. */
function totalOf(rows: readonly Row[], column: number): number {
  return sum(rows.map((row) => (row[column] ?? 0) * row[1]));
}

/** The lower median, or 0 if that is negative. */
function growthOf(values: readonly number[]): number {
  return Math.max(0, values.toSorted((a, b) => a - b)[(values.length - 1) >> 1] ?? 0);
}
