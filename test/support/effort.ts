// How much the tests try. By default they sample seeds and matrices. `make test-long` sets `SEEDS`, with which they run
// that many seeds, and every matrix and wait in full.

export const isLongRun = process.env['SEEDS'] !== undefined;

/** A long run tries `SEEDS`, but no fewer than `leastInLongRun`. */
export function seedCount(byDefault: number, leastInLongRun = 1): number {
  return isLongRun ? Math.max(Number(process.env['SEEDS']), leastInLongRun) : byDefault;
}

/** The first `count` cases, or in a long run all. */
export function firstOf<Case>(count: number, cases: readonly Case[]): readonly Case[] {
  return isLongRun ? cases : cases.slice(0, count);
}

/** Declares tests only in a long run. `coveredBy` is the file with a quicker test of the same behaviour, which may be the
 * caller's own; test/test-groups.test.ts checks that CI runs it. */
export function inLongRun(_coveredBy: string, declare: () => void): void {
  if (isLongRun) declare();
}

/** The cases at even places for one row of a matrix and those at odd places for the other, or in a long run all. */
export function everyOther<Case>(isFirstRow: boolean, cases: readonly Case[]): readonly Case[] {
  return cases.filter((_, index) => isLongRun || (index % 2 === 0) === isFirstRow);
}

/** A longer pause between the writes of a simulated guest, which is cheaper. A long run keeps the usual one. */
export function slowWrites(intervalMs: number): number {
  return isLongRun ? 200 : intervalMs;
}

/** Timings that halve the cost of a simulated second. They suit a test that waits many minutes for some other timer, and
 * in which it does not matter how soon a failure is detected. A long run keeps the usual ones. */
export const slowHeartbeats = isLongRun
  ? {}
  : { heartbeatIntervalMs: 2000, suspectAfterMs: 4000, failAfterMs: 6000, leaseDurationMs: 8000 };
