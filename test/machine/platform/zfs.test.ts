// ZFS itself is not available to the tests: they use a copy of what udev and the kernel show of a pool.

import { mkdir, open, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it, vi } from 'vitest';
import { openDiskFile } from '../../../src/platform/disk/disk-file.ts';
import { poolOf } from '../../../src/platform/linux/block-device-info.ts';
import { nextData } from '../../../src/platform/linux/seek-data.ts';
import { poolMembers } from '../../../src/platform/linux/zfs.ts';
import { readFrom } from '../../../src/ports/disk-calls.ts';
import { temporaryFolder } from './fixture.ts';

vi.mock('../../../src/platform/linux/seek-data.ts', { spy: true });

it('counts the writes of all members of a pool, and of no other device', async () => {
  const folder = await temporaryFolder();
  const devices = [
    ['8:1', 'zfs_member', 'tank', 5],
    ['8:17', 'zfs_member', 'tank', 7],
    ['8:33', 'zfs_member', 'tank2', 100],
    ['8:49', 'ext4', 'tank', 1000],
  ] as const;
  for (const [numbers, type, label, writes] of devices) {
    await writeFile(join(folder, `b${numbers}`), `E:ID_FS_LABEL=${label}\nE:ID_FS_TYPE=${type}\n`);
    await mkdir(join(folder, 'dev/block', numbers), { recursive: true });
    await writeFile(join(folder, 'dev/block', numbers, 'stat'), `1 0 8 1 ${writes} 0 8 2 0 3 3\n`);
  }
  expect(poolOf(await poolMembers('tank/holdfast', folder), folder)?.completedWrites()).toBe(12);
  expect(poolOf(await poolMembers('other', folder), folder)).toBe(null);
});

it.each([
  [true, 1],
  [false, 0],
])('looks for a hole before a large read only if that is cheap: %s', async (isCheap, seeks) => {
  vi.mocked(nextData).mockClear();
  const handle = await open(join(await temporaryFolder(), 'data'), 'w+');
  const traits = { isSeekCheap: isCheap, reservesAround: false };
  const file = await openDiskFile(handle, 'data', undefined, traits);
  await readFrom(file, 0, new Uint8Array(2 ** 20));
  await file.close();
  expect(nextData).toHaveBeenCalledTimes(seeks);
});
