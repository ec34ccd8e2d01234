// The share of the data drives that can be used before a guest waits for space. docs/performance.md has the figures.

import { expect, it } from 'vitest';
import { isLongRun, seedCount } from '../../support/effort.ts';
import { growingYear } from '../../support/growing-year.ts';

const seeds = Array.from({ length: Math.min(10, seedCount(1)) }, (_, index) => index + 1);

it.each(seeds)('uses 85 percent of the data drives before the first is full (seed %d)', (seed) => {
  const balanced = growingYear(seed);
  const unbalanced = growingYear(seed, false);
  if (isLongRun) console.log(JSON.stringify({ seed, balanced, unbalanced }));
  expect(balanced.disks).toBe(200);
  // A replica may return only as the last resort for a full drive, which one of the ten years needs.
  expect(balanced.returns).toBe(seed === 8 ? 1 : 0);
  expect(balanced.usedShare).toBeGreaterThanOrEqual(0.85);
  expect(balanced.movedShare).toBeLessThan(0.6);
  expect(balanced.mostAtOnce).toBeGreaterThan(1);
  expect(unbalanced.usedShare).toBeLessThan(balanced.usedShare - 0.1);
});
