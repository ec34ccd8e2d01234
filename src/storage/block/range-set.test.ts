// A `RangeSet` against a plain set of numbers, on random changes.

import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import type { Range } from './piece-map.ts';
import { RangeSet } from './range-set.ts';

const changes = fc.array(fc.tuple(fc.boolean(), fc.nat(60), fc.integer({ min: 1, max: 8 })), {
  maxLength: 60,
  size: 'max',
});

const numbersOf = (ranges: readonly Range[]): number[] =>
  ranges.flatMap(({ offset, length }) => Array.from({ length }, (_, index) => offset + index));

function apply(all: readonly [boolean, number, number][], maxRanges: number) {
  const set = new RangeSet(maxRanges);
  const plain = new Set<number>();
  for (const [isAdded, offset, length] of all) {
    const method = isAdded ? 'add' : 'delete';
    set[method](offset, offset + length);
    for (const one of numbersOf([{ offset, length }])) plain[method](one);
  }
  return { set, expected: [...plain].sort((a, b) => a - b) };
}

it('is exact while its list has room', async () => {
  await fc.assert(
    fc.property(changes, fc.nat(70), (all, offset) => {
      const { set, expected } = apply(all, 100);
      expect(numbersOf(set.cover(100))).toEqual(expected);
      expect(set.bytes).toBe(expected.length);
      expect(set.from(offset)?.offset).toBe(expected.find((one) => one >= offset));
    }),
  );
});

it('loses nothing in a short list or cover', async () => {
  await fc.assert(
    fc.property(changes, (all) => {
      const { set, expected } = apply(all, 4);
      expect(set.cover(100).length).toBeLessThanOrEqual(4);
      expect(set.cover(2).length).toBeLessThanOrEqual(2);
      expect(numbersOf(set.cover(2))).toEqual(expect.arrayContaining(expected));
    }),
  );
});

it('covers by bridging the smallest gaps', () => {
  const set = new RangeSet(10);
  for (const offset of [0, 2, 20, 23]) set.add(offset, offset + 1);
  expect(set.cover(2)).toEqual([
    { offset: 0, length: 3 },
    { offset: 20, length: 4 },
  ]);
});
