import { expect, it } from 'vitest';
import { SeededRandom } from '../../../test/support/seeded-random.ts';
import { DataWalk } from './data-walk.ts';
import { allRegions, RegionSet } from './region-set.ts';

const MiB = 2 ** 20;

/** Walks over a disk whose regions below `dataRegions` hold data. */
function walk(sizeBytes: number, dataRegions: number) {
  const work = { queries: 0, pieces: 0, skippedBytes: 0 };
  const holes = DataWalk.overHoles((offset, length, done) => {
    work.queries += 1;
    done(offset < dataRegions * MiB ? 4096 : length);
  });
  const regions = new RegionSet(allRegions(sizeBytes));
  for (let region = 0; regions.has(region);) {
    holes.step(regions, region, sizeBytes, (count) => {
      work.skippedBytes += Math.min(count * MiB, sizeBytes - region * MiB);
      if (count === 0) work.pieces += 1;
      region += Math.max(1, count);
    });
  }
  return work;
}

it('skips an empty disk in a few queries, up to its last byte', () => {
  const sizeBytes = 10 * 2 ** 40 - 512;
  expect(walk(sizeBytes, 0)).toEqual({ queries: 5, pieces: 0, skippedBytes: sizeBytes });
});

it('rarely asks within dense data, and does not run far into the hole behind it', () => {
  for (const dataRegions of [1, 2, 5, 100, 10_000]) {
    const { queries, pieces } = walk(20_000 * MiB, dataRegions);
    expect(pieces).toBeGreaterThanOrEqual(dataRegions);
    expect(pieces).toBeLessThanOrEqual(dataRegions + Math.min(dataRegions, 256));
    expect(queries).toBeLessThan(12 + dataRegions / 256);
  }
});

it.each([1, 40])('works on ranges of a region set as on single regions, at scale %i', (scale) => {
  const random = new SeededRandom(1);
  const set = new RegionSet();
  const plain = new Set<number>();
  for (let step = 0; step < 300; step += 1) {
    const first = random.below(100 * scale);
    const end = first + random.below(40 * scale) - 3;
    const isAdded = random.chance(0.5);
    const range = Array.from({ length: end - first }, (_, at) => first + at);
    const { bytes } = RegionSet.of(range);
    const bits = random.chance(0.5) ? bytes : Uint8Array.of(0, ...bytes).subarray(1);
    if (random.chance(0.5)) set[isAdded ? 'addRange' : 'deleteRange'](first, end);
    else if (isAdded) set.addAll(new RegionSet(bits));
    else
      expect([...set.deleteAll(new RegionSet(bits))]).toEqual(range.filter((at) => plain.has(at)));
    for (let region = first; region < end; region += 1) plain[isAdded ? 'add' : 'delete'](region);
    expect([...set].join()).toBe([...plain].sort((a, b) => a - b).join());
    expect(set.size).toBe(plain.size);
    const from = random.below(100 * scale);
    const part = new Uint8Array(random.below(10 * scale));
    set.addTo(part, from >> 3);
    expect([...new RegionSet(part)].map((at) => at + (from & ~7)).join()).toBe(
      [...set.within(from & ~7, (from & ~7) + 8 * part.length)].join(),
    );
    let run = 0;
    while (run < 20 * scale && plain.has(from + run)) run += 1;
    expect(set.runLength(from, 20 * scale)).toBe(run);
  }
});
