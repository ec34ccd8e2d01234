import { expect, it } from 'vitest';
import { SeededRandom } from '../../../test/support/seeded-random.ts';
import { DataWalk } from './data-walk.ts';
import { decodeRanges, encodeRanges } from './messages.ts';
import type { Range } from './piece-map.ts';
import { cutAt, differenceOf, intersectionOf, unionOf } from './range-lists.ts';
import { RegionSet } from './region-set.ts';

const random = new SeededRandom(1);
const randomRanges = (count: number, size: number, longest: number, unit = 1): Range[] =>
  Array.from({ length: random.below(count) }, () => ({
    offset: random.below(size) * unit,
    length: random.below(longest) * unit,
  }));
const bytesOf = (ranges: readonly Range[]): number[] =>
  ranges.flatMap(({ offset, length }) => Array.from({ length }, (_, at) => offset + at));

it('works on lists of ranges as on sets of bytes', () => {
  for (let round = 0; round < 300; round += 1) {
    const [some, others] = [randomRanges(8, 60, 12), randomRanges(8, 60, 12)];
    const [a, b] = [new Set(bytesOf(some)), new Set(bytesOf(others))];
    const sorted = (set: Set<number>) => [...set].sort((x, y) => x - y);
    const lists = [unionOf(some), unionOf(others)] as const;
    expect(bytesOf(lists[0])).toEqual(sorted(a));
    expect(bytesOf(intersectionOf(...lists))).toEqual(sorted(a.intersection(b)));
    expect(bytesOf(differenceOf(...lists))).toEqual(sorted(a.difference(b)));
    expect(decodeRanges(encodeRanges(lists[0]))).toEqual(lists[0]);
  }
});

it.each([
  [[8, 4, 0, 4]],
  [[0, 8, 4, 8]],
  [[-4, 8]],
  [[0, 0]],
  [[0.5, 8]],
  [[0, Number.NaN]],
  [[0]],
])('refuses %j as a list of ranges', (numbers) => {
  expect(decodeRanges(new Uint8Array(Float64Array.from(numbers).buffer))).toBeNull();
});

it('a walk visits all data in its regions and little else, wherever the answers end', () => {
  const MiB = 2 ** 20;
  const sizeBytes = 2000 * MiB - 512;
  for (let round = 0; round < 50; round += 1) {
    const data = cutAt(unionOf(randomRanges(300, 2000 * 256, 400, 4096)), sizeBytes);
    const regions = RegionSet.of(bytesOf(randomRanges(900, 2000, 5)).filter((at) => at < 2000));
    const mayFail = round % 2 === 0;
    const walk = new DataWalk((asked, done) => {
      const steps = random.below(50 * 256) + (mayFail ? -1000 : 256);
      done({ end: (asked[0]?.offset ?? 0) + steps * 4096, used: intersectionOf(data, asked) });
    });
    const visited: Range[] = [];
    for (let region = regions.next(0); region !== null;) {
      const first: number = region;
      walk.step(regions, first, sizeBytes, (count, used) => {
        visited.push(...used);
        region = regions.next(first + Math.max(1, count));
      });
    }
    const marked = unionOf([...regions].map((at) => ({ offset: at * MiB, length: MiB })));
    const wanted = intersectionOf(data, marked);
    expect(differenceOf(wanted, unionOf(visited))).toEqual([]);
    expect(differenceOf(unionOf(visited), mayFail ? marked : wanted)).toEqual([]);
  }
});
