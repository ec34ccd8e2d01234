// How much the tests try. By default they sample seeds and matrices. `make test-long` sets `SEEDS`, with which they run
// that many seeds, and every matrix and wait in full.

export const isLongRun = process.env['SEEDS'] !== undefined;

export function seedCount(byDefault: number): number {
  return Number(process.env['SEEDS'] ?? byDefault);
}

/** The first `count` cases, or in a long run all. */
export function firstOf<Case>(count: number, cases: readonly Case[]): readonly Case[] {
  return isLongRun ? cases : cases.slice(0, count);
}

/** Declares tests only in a long run. `coveredBy` is the file with a quicker test of the same behaviour, which may be the
 * caller's own; test/test-groups.test.ts checks that `make test` runs it. */
export function inLongRun(_coveredBy: string, declare: () => void): void {
  if (isLongRun) declare();
}
