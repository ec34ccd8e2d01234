// The device of the only copy is full. A write to a place that was never written is refused, and waits; everything else
// goes on.

import { describe, expect, it } from 'vitest';
import { DiskError } from '../../../../src/ports/disk.ts';
import { DiskInHand } from '../../../support/disk-in-hand.ts';
import { haveRegionsOf } from '../../../support/small-regions.ts';

haveRegionsOf(4096);
const block = { length: 4096 };
const MiB = 1024 * 1024;

async function full(isAsked: boolean) {
  const disk = await DiskInHand.open({ copies: 1, sizeBytes: 8 * MiB }, 3);
  const { world } = disk;
  await disk.wait(disk.write(1, 0, block));
  await disk.wait(disk.flush());
  await disk.wait(disk.write(2, 0, block)); // acknowledged
  // Writes succeed where there is space already: in the first blocks, and in the first page of the table.
  world.disk(disk.host(1)).fault = ({ kind, file, offset, bytes }) =>
    kind === 'write' &&
    file.endsWith('.data') &&
    ((offset < 8 * MiB && offset + bytes > 4096) || offset + bytes > 8 * MiB + 4096)
      ? new DiskError('full', 'ENOSPC')
      : null;
  if (isAsked) void disk.write(3, 5 * MiB, block); // waits for space
  await disk.run(1000);
  return disk;
}

describe('the device of the only copy is full', () => {
  it.each([false, true])(
    'what was written is flushed (a write waits for space: %s)',
    async (isAsked) => {
      const disk = await full(isAsked);
      await disk.wait(disk.write(4, 0, block));
      expect(await disk.wait(disk.flush(), 60_000)).toBe(null);
    },
  );
  it.each([false, true])(
    'the VM starts elsewhere (a write waited for space: %s)',
    async (isAsked) => {
      const disk = await full(isAsked);
      disk.world.crash(disk.host(3), true); // the host that ran the guest
      disk.world.open(disk.host(2), false, false);
      await disk.run(10_000);
      expect(await disk.wait(disk.read(), 60_000)).toBe(2);
    },
  );
});
