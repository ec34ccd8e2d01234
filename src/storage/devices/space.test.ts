// The space that a device reports while copies are being made on it.

import { expect, it } from 'vitest';
import { spaceOf } from './pooled-device.ts';

const usage = { placedBytes: 500, awaitedBytes: 300, components: 2, votes: 0 };

it.each([
  ['all of a device', 800, null, 1000, 800, 300],
  ['a part, where promises are less than what is left of it', 800, 950, 950, 450, undefined],
  ['a part, where others have taken more than that', 400, 950, 950, 400, 300],
  ['a part, all of it promised', 800, 500, 500, 0, undefined],
] as const)('%s', (_, free, capacityBytes, totalBytes, freeBytes, awaitedBytes) => {
  const space = spaceOf({ totalBytes: 1000, freeBytes: free }, capacityBytes, usage);
  const isCapped = capacityBytes === null ? undefined : true;
  const unusedBytes = isCapped && free;
  expect(space).toEqual({ totalBytes, freeBytes, awaitedBytes, isCapped, unusedBytes });
});
