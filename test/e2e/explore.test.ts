// Random fault exploration on the compiled program: it finds nothing in the product, and it finds a planted bug that
// many seeds expose. `make explore` runs more seeds, and `make planted-bugs` searches for all planted bugs.

import { expect, test } from 'vitest';
import { isLongRun } from '../support/effort.ts';
import { explore, exploreWith, searchFor } from '../virtual/simulator/planted-bug-search.ts';
import { plantedBugs } from '../virtual/simulator/planted-bugs.ts';

/** Generous, because CI runs this file at a low priority. */
const timeout = 30 * 60_000;
const count = isLongRun ? 5 : 2;

test(`the product violates no invariant in the first ${count} seeds`, { timeout }, async () => {
  const options = ['--no-outages', '--seeds', count, '--jobs', 1];
  const { found, seeds, faults } = await explore('bin/holdfast', ...options);
  expect(found).toEqual([]);
  expect(seeds).toBe(count);
  expect(faults).toBeGreaterThan(40 * count);
});

test('every third seed has outages, and the summary counts its states', { timeout }, async () => {
  const { found, outageLayouts, whileAway } = await explore(
    'bin/holdfast',
    '--from',
    3,
    '--seeds',
    1,
  );
  expect(found).toEqual([]);
  expect(Object.values(outageLayouts).toSorted((a, b) => a - b)).toEqual([0, 0, 0, 1]);
  expect(whileAway).toMatchObject({ replicaAway: 1 });
});

test('finds a planted bug', { timeout }, async () => {
  const bug = plantedBugs.find(({ name }) => name === 'protection reported without commit');
  const { found, ignored } = await searchFor(bug, { maxSeed: 300, jobs: 1 });
  expect(found, `${bug.why}; other findings: ${JSON.stringify(ignored)}`).not.toBeNull();
});

test('reports each seed that meets an endless loop', { timeout }, async () => {
  const patch = {
    name: 'endless loop',
    why: 'a job of each daemon never returns',
    file: 'runner/space-watch.ts',
    find: 'function run(job: Job): void {',
    replace: 'function run(job: Job): void { for (;;);',
  };
  const { found } = await exploreWith(patch, '--seeds', 2, '--jobs', 1, '--stuck-after', 2);
  expect(found).toMatchObject([1, 2].map((seed) => ({ seed, invariant: 'progress' })));
});
