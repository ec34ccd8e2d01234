import { expect, test } from 'vitest';
import { nbdFailure } from './client.ts';
import { UnreadableRanges } from './unreadable-ranges.ts';
import { nbdError } from './wire.ts';

const error = nbdFailure('injected', nbdError.eio);
const skip = (ranges: UnreadableRanges, offset: number) =>
  ranges.reread('disk0', error, offset, new Uint8Array(4096), () => Promise.reject(error));

test('neighbouring blocks form one range, in whatever order they are read', async () => {
  const ranges = new UnreadableRanges('web', true);
  for (const block of [2, 0, 1]) await skip(ranges, block * 4096);
  expect(ranges.lacks?.ranges).toEqual([{ disk: 'disk0', offsetBytes: 0, lengthBytes: 12_288 }]);
});

test('a copy fails rather than leave a range unlisted', async () => {
  const ranges = new UnreadableRanges('web', true);
  for (let index = 0; index < 16_384; index++) await skip(ranges, index * 8192);
  await expect(skip(ranges, 2 ** 40)).rejects.toThrow('Too much of web/disk0');
});
