// The regions of a stripe that its writer believes may differ between copies.

import { expect, it } from 'vitest';
import { fc } from '../../../test/support/fast-check.ts';
import { VirtualClock } from '../../../test/support/virtual-ports.ts';
import { RegionSet } from '../block/region-set.ts';
import { DirtyRegions } from './dirty-regions.ts';

it('a set of regions is a set', async () => {
  const step = fc.record({ region: fc.nat(40), isAdded: fc.boolean() });
  await fc.assert(
    fc.property(fc.array(step), (steps) => {
      const regions = new RegionSet();
      const expected = new Set<number>();
      for (const { region, isAdded } of steps) {
        if (isAdded) {
          regions.add(region);
          expected.add(region);
        } else expect(regions.delete(region)).toBe(expected.delete(region));
        expect(regions.has(region)).toBe(isAdded);
        expect(regions.size).toBe(expected.size);
        expect([...regions]).toEqual([...expected].sort((a, b) => a - b));
      }
    }),
  );
});

it('has room for all regions of a component of more than 16 TiB', () => {
  const regions = new RegionSet();
  const count = 2 ** 24 + 1; // one more than a `Set` takes
  for (let region = 0; region < count; region += 1) regions.add(region);
  expect(regions.size).toBe(count);
});

it('a region that is written to while it is found to be quiet stays', async () => {
  const clock = new VirtualClock();
  let firsts = 0;
  const dirty = new DirtyRegions(clock, () => {
    firsts += 1;
  });
  dirty.add(RegionSet.of([1, 2]));
  const written = dirty.write(3, 4);
  expect(dirty.settleQuiet(1000)).toBe(false);
  await clock.run(1000);
  expect(dirty.settleQuiet(1000)).toBe(true);
  expect([...dirty.quietOnes()]).toEqual([1, 2]);
  written();
  await clock.run(1000);
  expect(dirty.settleQuiet(1000)).toBe(true);
  const quiet = dirty.quietOnes();
  expect([...quiet]).toEqual([1, 2, 3, 4]);
  dirty.write(2, 3)();
  expect([...dirty.removeQuiet(quiet)]).toEqual([1, 4]);
  expect([...dirty.all()]).toEqual([2, 3]);
  await clock.run(1000);
  expect(dirty.settleQuiet(1000)).toBe(true);
  dirty.removeQuiet(dirty.quietOnes());
  expect(dirty.isEmpty).toBe(true);
  dirty.add(RegionSet.of([7]));
  expect(firsts).toBe(2);
});
