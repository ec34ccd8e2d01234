import { expect, it } from 'vitest';
import { fc } from '../../../test/support/fast-check.ts';
import { allPieces, lengthOf, PieceMap, piecesOf, regionsPerPage } from './piece-map.ts';
import { RegionSet } from './region-set.ts';

const MiB = 2 ** 20;
const pieceBytes = 64 * 1024;

it('gives exactly the pieces that the writes have touched', async () => {
  const sizeBytes = 3 * MiB + 100 * 1024;
  const write = fc.record({
    offset: fc.nat(sizeBytes - 1),
    most: fc.integer({ min: 1, max: MiB }),
  });
  await fc.assert(
    fc.property(fc.array(write, { minLength: 1, maxLength: 6 }), (writes) => {
      const [map, regions, touched] = [new PieceMap(), new RegionSet(), new Set<number>()];
      for (const { offset, most } of writes) {
        const end = Math.min(sizeBytes, offset + most);
        for (let at = Math.floor(offset / pieceBytes); at * pieceBytes < end; at += 1)
          touched.add(at);
        for (let region = Math.floor(offset / MiB); region * MiB < end; region += 1) {
          const before = regions.has(region) ? map.get(region) : 0;
          map.set(region, before | piecesOf(region, offset, end - offset));
          regions.add(region);
        }
      }
      const ranges = [...regions].flatMap((region) => map.ranges(region, sizeBytes));
      const found = ranges.flatMap(({ offset, length }) =>
        Array.from({ length: Math.ceil(length / pieceBytes) }, (_, at) => offset / pieceBytes + at),
      );
      expect(found).toEqual([...touched].sort((a, b) => a - b));
      expect(map.bytesOf(regions, sizeBytes)).toBe(lengthOf(ranges));
    }),
  );
});

it('counts regions as a whole once its memory is used up, until some is free again', () => {
  const map = new PieceMap();
  const beyond = 16_384 * regionsPerPage;
  for (let region = 0; region <= beyond; region += regionsPerPage) map.set(region, 1);
  expect([map.get(0), map.get(beyond)]).toEqual([1, allPieces]);
  map.forget(RegionSet.of([0]));
  map.set(beyond, 2);
  expect([map.get(0), map.get(beyond)]).toEqual([allPieces, 2]);
});
