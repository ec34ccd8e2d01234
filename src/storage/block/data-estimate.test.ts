// The estimate of a disk's data, against layouts whose amount is known.

import { expect, it } from 'vitest';
import { VirtualClock } from '../../../test/support/virtual-ports.ts';
import { estimateDataBytes } from './data-estimate.ts';

const [MiB, GiB, TiB] = [2 ** 20, 2 ** 30, 2 ** 40];

it.each([
  [TiB, TiB],
  [GiB, TiB],
  [2 * MiB, 2 * GiB],
  [MiB / 4, MiB],
])('finds %d bytes in every %d of a terabyte', async (usedBytes, everyBytes) => {
  let queries = 0;
  const estimate = await estimateDataBytes(new VirtualClock(), {
    sizeBytes: TiB,
    emptyBytes(offset, _length, done) {
      queries += 1;
      done(offset % everyBytes < usedBytes ? 0 : everyBytes - (offset % everyBytes));
    },
  });
  expect(Math.abs(estimate / ((TiB / everyBytes) * usedBytes) - 1)).toBeLessThan(0.15);
  expect(queries).toBeLessThan(10_000);
});
