// The drives below a block device, in a copy of what sysfs and udev show.

import { mkdir, symlink, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import { hostSystem } from '../../../src/daemon/software/host-system.ts';
import { driveModelOf, drivesBelow } from '../../../src/platform/linux/drives.ts';
import { temporaryFolder } from './fixture.ts';

const page80 = (serial: string) => Buffer.from(`\0\x80\0\x41${serial}`, 'latin1');

const files = {
  'sys/nvme0n1/device/model': 'SAMSUNG MZQL23T8HCLS-00A07              \n',
  'sys/nvme0n1/device/serial': 'S64HNE0R      \n',
  'sys/nvme0n1/nvme0n1p2/partition': '2\n',
  'sys/sda/dev': '8:0\n',
  'sys/sda/device/model': 'Samsung SSD 870 \n',
  'sys/sda/device/vpd_pg80': page80('  S6PX01\0\0'),
  'sys/sda/sda1/partition': '1\n',
  'udev/b8:0': 'E:ID_MODEL_ENC=Samsung\\x20SSD\\x20870\\x20EVO\\x20\nE:ID_SERIAL_SHORT=5002538f\n',
  'sys/sdb/device/model': 'ST8000\x1b[2J\nNM\n',
  'sys/sdb/device/vpd_pg80': page80('ZA1'),
  'sys/sdc/device/model': 'ST8000\x1b[2J\nNM\n',
  'sys/sdc/device/vpd_pg80': page80('ZA1'),
  'sys/vda/device/vendor': '0x1af4\n',
  'sys/vda/serial': 'volume-7',
  'sys/vdb/device/vendor': '0x1af4\n',
  'sys/loop0/loop/backing_file': '/image\n',
};
const links = {
  'md0/slaves/sda1': 'sda/sda1',
  'md0/slaves/nvme0n1p2': 'nvme0n1/nvme0n1p2',
  'dm-0/slaves/md0': 'md0',
  'dm-1/slaves/sdb': 'sdb',
  'dm-1/slaves/sdc': 'sdc',
  'fs/btrfs/f00/devices/vda': 'vda',
  'fs/btrfs/f00/devices/vdb': 'vdb',
  'dev/block/259:2': 'nvme0n1/nvme0n1p2',
  'dev/block/253:0': 'dm-0',
  'dev/block/253:1': 'dm-1',
  'dev/block/254:0': 'vda',
  'dev/block/7:0': 'loop0',
};

const nvme = { name: 'nvme0n1', model: 'SAMSUNG MZQL23T8HCLS-00A07', serial: 'S64HNE0R' };
const sata = { name: 'sda', model: 'Samsung SSD 870 EVO', serial: 'S6PX01' };

it.each([
  ['a partition', ['259:2'], [nvme]],
  ['LVM on RAID', ['253:0'], [nvme, sata]],
  [
    'two paths to a drive with odd firmware',
    ['253:1'],
    [{ name: 'sdc', model: 'ST8000 [2J NM', serial: 'ZA1' }],
  ],
  [
    'Btrfs, whose own number is no device',
    ['0:41', '254:0'],
    [
      { name: 'vda', model: null, serial: 'volume-7' },
      { name: 'vdb', model: null, serial: null },
    ],
  ],
  ['a loop device', ['7:0'], []],
  ['a drive that is gone', ['8:64'], []],
])('finds what is below %s', async (_, numbers, drives) => {
  const root = await temporaryFolder();
  const placed = async (path: string) => {
    await mkdir(dirname(join(root, path)), { recursive: true });
    return join(root, path);
  };
  for (const [path, content] of Object.entries(files)) await writeFile(await placed(path), content);
  for (const [path, target] of Object.entries(links)) {
    await symlink(join(root, 'sys', target), await placed(`sys/${path}`));
  }
  expect(await drivesBelow(numbers, { sys: `${root}/sys`, udev: `${root}/udev` })).toEqual(drives);
});

it('does not take the drive under an empty mount point for that of the device', async () => {
  const folder = await temporaryFolder();
  const system = hostSystem({ dataDir: folder, kind: 'witness' } as never);
  await expect(system.drivesOf(folder)).rejects.toMatchObject({ code: 'ENOENT' });
  await writeFile(join(folder, 'holdfast-device'), '');
  await expect(system.drivesOf(folder)).resolves.toBeInstanceOf(Array);
});

it("gives a drive's model, firmware and cache, and not its serial number", async () => {
  const sys = await temporaryFolder();
  const place = join(sys, 'class/block/nvme0n1');
  for (const folder of ['device', 'queue']) await mkdir(join(place, folder), { recursive: true });
  await writeFile(join(place, 'device/firmware_rev'), 'GDC5602Q\n');
  await writeFile(join(place, 'queue/write_cache'), 'write through\n');
  expect(await driveModelOf(nvme, { sys, udev: sys })).toEqual({
    model: nvme.model,
    firmware: 'GDC5602Q',
    writeCache: 'write through',
  });
});
