import { expect, it } from 'vitest';
import { fc } from '../../../test/support/fast-check.ts';
import { limits } from '../../model/limits.ts';
import { decodeRegions, encodeRegions } from './messages.ts';
import { RegionSet } from './region-set.ts';

/** Regions near each other and far apart. */
const ascending = fc
  .uniqueArray(fc.oneof(fc.nat(200), fc.nat(1_000_000)))
  .map((regions) => regions.sort((a, b) => a - b));

it('reads regions from any piece of a larger buffer, a Buffer too', async () => {
  await fc.assert(
    fc.property(ascending, fc.nat(9), fc.nat(9), (regions, before, after) => {
      const encoded = encodeRegions(RegionSet.of(regions));
      const larger = new Uint8Array(before + encoded.length + after).fill(0xee);
      larger.set(encoded, before);
      const piece = larger.subarray(before, before + encoded.length);
      expect([...decodeRegions(piece)]).toEqual(regions);
      const buffer = Buffer.from(piece.buffer, piece.byteOffset, piece.byteLength);
      expect([...decodeRegions(buffer)]).toEqual(regions);
    }),
  );
});

it('has room in one message for the regions of the largest disk, however they lie', () => {
  const words = limits.maxDiskBytes / limits.regionBytes / 32;
  // One region in each word of the bitmap, and all regions in a 32nd part of it.
  const scattered = Array.from({ length: words }, (_, index) => 32 * index + (index % 32));
  const adjoining = Array.from({ length: words }, (_, index) => index);
  expect(encodeRegions(RegionSet.of(scattered)).length).toBeLessThan(limits.maxFrameBytes);
  expect(32 * encodeRegions(RegionSet.of(adjoining)).length).toBeLessThan(limits.maxFrameBytes);
});
