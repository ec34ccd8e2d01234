// An age that no wall clock can change. A record keeps the sum. Each host notes on its monotonic clock when it first saw that
// sum, and may add what has passed since then, on condition that the sum is unchanged. So no time is counted twice.

/** The age is written this often. A restart of all daemons loses less than this. */
export const agingStepMs = 3_600_000;

export interface Sighting {
  readonly agedMs: number;
  /** When this host first saw that age. That is never earlier than its commit. */
  readonly seenAtMs: number;
}

export function sighted(before: Sighting | undefined, agedMs: number, nowMs: number): Sighting {
  return before?.agedMs === agedMs ? before : { agedMs, seenAtMs: nowMs };
}

/** The time that has surely passed beyond the recorded age. */
export function uncountedMs({ seenAtMs }: Sighting, nowMs: number): number {
  return Math.floor(nowMs - seenAtMs);
}
