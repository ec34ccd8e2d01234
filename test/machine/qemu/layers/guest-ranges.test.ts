// Where the guest has the blocks of a layer that QEMU has written.

import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { HoldfastError } from '../../../../src/model/errors.ts';
import { guestRanges } from '../../../../src/model/qcow2/guest-ranges.ts';
import { emptyLayerImage } from '../../../../src/model/qcow2/layer-image.ts';
import { tableOffsets } from '../../../../src/model/qcow2/layer-tables.ts';
import { UnreadableBlocks } from '../../../../src/storage/disk/unreadable-blocks.ts';
import { tempFolder } from '../support.ts';

const [KiB, MiB, TiB] = [2 ** 10, 2 ** 20, 2 ** 40];

test('data and tables are translated, and other blocks get no place', async () => {
  const path = join(tempFolder(), 'layer');
  writeFileSync(path, emptyLayerImage(16 * TiB));
  execFileSync('qemu-io', ['-tunsafe', `-cwrite -P 7 ${5 * TiB + 380 * KiB} 4k`, path]);
  const bytes = readFileSync(path);
  const image = (...bad: number[]) => ({
    async read(offset: number, length: number) {
      if (bad.some((at) => offset <= at && at < offset + length))
        throw new HoldfastError('bad-block', 'injected');
      return bytes.subarray(offset, offset + length);
    },
  });
  const placesOf = (...bad: number[]) =>
    guestRanges(
      image(...bad),
      bad.map((at) => [at, 4 * KiB]),
    );
  const data = bytes.indexOf(Buffer.alloc(4 * KiB, 7));
  const table = (await tableOffsets(image())).find((at) => at > 0) as number;
  expect(await placesOf(table + 4 * KiB, data)).toEqual([
    [5 * TiB + 32 * MiB, 32 * MiB],
    [5 * TiB + 380 * KiB, 4 * KiB],
  ]);
  expect(await placesOf(256 * KiB)).toEqual([]); // reference counts
  await expect(placesOf(0)).rejects.toThrow('injected');

  // The layer's writer puts the translation into the record.
  let record = { fence: { epoch: 1, open: 1 } };
  const blocks = new UnreadableBlocks({
    sizeBytes: bytes.length,
    fence: record.fence,
    io: { read: (offset, length, done) => done(null, bytes.subarray(offset, offset + length)) },
    options: {
      layer: 'qcow2',
      clock: { now: () => 0, after() {} },
      change: async (_object, edit) => (record = edit(record)),
    },
  } as never);
  blocks.add(data);
  await blocks.save();
  expect(record).toMatchObject({ unreadable: { inGuest: [[5 * TiB + 380 * KiB, 4 * KiB]] } });

  bytes.fill(0xff, 24, 48);
  expect(await placesOf(data)).toEqual([]);
});
