// Progress of a resync or rebuild: bytes done, throughput and estimated time left.

import type { Clock } from '../../ports/clock.ts';

/** The rate changes with the guests' load and with the priority, and ends when a device hangs. */
const windowMs = 15_000;

export interface Progress {
  readonly bytesDone: number;
  readonly bytesLeft: number;
  /** The mean of the last 15 to 30 s, without holes that were skipped. 0: nothing was copied in that time. */
  readonly bytesPerSecond: number;
  /** Null: not known yet. */
  readonly secondsLeft: number | null;
  /** The data has yet to be told from the holes, so `bytesLeft` says nothing about the work. */
  readonly isEstimating?: boolean;
}

/** Measures one piece of work from its beginning. */
export class ProgressMeter {
  private readonly clock: Clock;
  /** The rate counts from the older of two marks. */
  private older: { readonly atMs: number; readonly copiedBytes: number };
  private newer: ProgressMeter['older'];
  private readonly totalBytes: number;
  private doneBytes = 0;
  private skippedBytes = 0;
  private expectedBytes: number | null = null;
  /** An estimate for `expect` is being made. Until then the time left is not known. */
  isEstimating = false;
  /** Grows with each piece of work, also if the piece was done before and is repeated. */
  steps = 0;

  constructor(clock: Clock, totalBytes: number) {
    this.clock = clock;
    this.older = { atMs: clock.now(), copiedBytes: 0 };
    this.newer = this.older;
    this.totalBytes = totalBytes;
  }

  add(bytes: number): void {
    this.steps += 1;
    this.doneBytes = Math.min(this.totalBytes, this.doneBytes + bytes);
  }

  /** Counts bytes as done that took no work, and so say nothing about the throughput. */
  skip(bytes: number): void {
    const before = this.doneBytes;
    this.add(bytes);
    this.skippedBytes += this.doneBytes - before;
  }

  /** Says that only about so much of the total is work, and the rest holes. From then on holes are not shown. */
  expect(bytes: number): void {
    this.expectedBytes = bytes;
    this.isEstimating = false;
  }

  get(): Progress {
    const atMs = this.clock.now();
    const copiedBytes = this.doneBytes - this.skippedBytes;
    if (atMs - this.newer.atMs >= windowMs)
      [this.older, this.newer] = [this.newer, { atMs, copiedBytes }];
    const seconds = (atMs - this.older.atMs) / 1000;
    const bytesPerSecond = seconds > 0 ? (copiedBytes - this.older.copiedBytes) / seconds : 0;
    const leftBytes = this.totalBytes - this.doneBytes;
    if (this.expectedBytes === null) {
      const progress = progressOf(this.doneBytes, leftBytes, bytesPerSecond);
      if (!this.isEstimating) return progress;
      return { ...progress, bytesDone: copiedBytes, secondsLeft: null, isEstimating: true };
    }
    // The estimate may have been too low.
    const workBytes = Math.max(this.expectedBytes - copiedBytes, Math.ceil(copiedBytes / 50));
    return progressOf(copiedBytes, Math.min(leftBytes, workBytes), bytesPerSecond);
  }
}

/** Adds up the progress of work that is done at the same time. Null: there is none. */
export function sumProgress(all: readonly Progress[]): Progress | null {
  if (all.length === 0) return null;
  const sum = (of: (one: Progress) => number) => all.reduce((total, one) => total + of(one), 0);
  const total = progressOf(
    sum((one) => one.bytesDone),
    sum((one) => one.bytesLeft),
    sum((one) => one.bytesPerSecond),
  );
  const isEstimating = all.some((one) => one.isEstimating);
  return isEstimating ? { ...total, secondsLeft: null, isEstimating } : total;
}

function progressOf(bytesDone: number, bytesLeft: number, bytesPerSecond: number): Progress {
  const secondsLeft = bytesPerSecond > 0 ? Math.ceil(bytesLeft / bytesPerSecond) : null;
  return { bytesDone, bytesLeft, bytesPerSecond: Math.round(bytesPerSecond), secondsLeft };
}
