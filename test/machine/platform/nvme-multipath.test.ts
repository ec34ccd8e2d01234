// An NVMe drive that can be reached by several ways counts its writes on hidden devices only.

import { mkdir, stat, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { blockDeviceOf } from '../../../src/platform/linux/block-device-info.ts';
import { temporaryFolder } from './fixture.ts';

const statOf = (writes: number) => `  10  0  80  1  ${writes}  0  800  2  0  3  3\n`;

it('the writes of a drive with several ways are those of all of them', async () => {
  const sys = await temporaryFolder();
  const { dev } = await stat(sys);
  const [major, minor] = [(dev >>> 8) & 0xfff, (dev & 0xff) | ((dev >>> 12) & 0xfff00)];
  const device = async (path: string, writes: number) => {
    await mkdir(join(sys, path), { recursive: true });
    await writeFile(join(sys, path, 'stat'), statOf(writes));
  };
  const partition = 'devices/virtual/nvme-subsystem/nvme-subsys1/nvme1n1/nvme1n1p2';
  await device(partition, 0);
  await mkdir(join(sys, 'dev/block'), { recursive: true });
  await symlink(join(sys, partition), join(sys, `dev/block/${major}:${minor}`));
  for (const [name, writes] of Object.entries({ nvme1c0n1: 5, nvme1c1n1: 7, nvme1c0n2: 100 })) {
    await device(`class/block/${name}`, writes);
  }
  const found = await blockDeviceOf(sys, sys);
  expect(found?.completedWrites()).toBe(12);
  await device('class/block/nvme1c0n1', 25);
  expect(found?.completedWrites()).toBe(32);
});
