// How much the tests on virtual time try. By default they sample seeds and matrices. `make test-long` sets `SEEDS`,
// with which they run that many seeds, and every matrix and wait in full.

export const isLongRun = process.env['SEEDS'] !== undefined;

export function seedCount(byDefault: number): number {
  return Number(process.env['SEEDS'] ?? byDefault);
}
