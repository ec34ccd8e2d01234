// Random fault exploration on the compiled program: it finds nothing in the product, and it finds the planted bugs that
// many seeds expose. `make explore` runs more seeds, and `make planted-bugs` searches for all planted bugs.

import { expect, test } from 'vitest';
import { explore, searchFor } from '../virtual/simulator/planted-bug-search.ts';
import { plantedBugs } from '../virtual/simulator/planted-bugs.ts';

/** Generous, because `make test` runs this file at the lowest priority. */
const timeout = 15 * 60_000;

test('the product violates no invariant in the first 10 seeds', { timeout }, async () => {
  const { found, seeds, faults } = await explore('dist', '--seeds', 10, '--jobs', 1);
  expect(found).toEqual([]);
  expect(seeds).toBe(10);
  expect(faults).toBeGreaterThan(400);
});

test.concurrent.for(plantedBugs.filter((bug) => bug.isEasyToFind))(
  'finds the planted bug: $name',
  { timeout },
  async (bug) => {
    const { found, ignored } = await searchFor(bug, { maxSeed: 300, jobs: 1 });
    expect(found, `${bug.why}; other findings: ${JSON.stringify(ignored)}`).not.toBeNull();
  },
);
