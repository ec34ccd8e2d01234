// Reads drives from stand-ins for lsblk and pvs, which print what those do on a server with a RAID controller and a SAN.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, it, vi } from 'vitest';
import { AnswerFile } from '../../../src/installer/answers/answer-file.ts';
import { readDrives, refusalsOf } from '../../../src/installer/drives/drives.ts';
import { testFolder } from '../cli/run-cli.ts';

const wwn = '600508b1001c0000aaaaaaaaaaaaaaaa';
const plain = { size: 2 ** 40, 'log-sec': 512, model: null, label: null, mountpoint: null };
const part = (name: string, more: object) => ({ ...plain, name, type: 'part', ...more });
const disk = (name: string, serial: string | null, own: string | null, more = {}) => ({
  ...{ ...plain, name: `/dev/${name}`, type: 'disk', serial, wwn: own },
  ...more,
});
const blockdevices = [
  disk('sda', 'CONTROLLER', `0x${wwn}`, {
    children: [
      part('/dev/sda1', { fstype: 'vfat' }),
      part('/dev/sda8', { parttype: 'aa31e02a-400f-11db-9590-000c2911d1b8' }),
    ],
  }),
  disk('sdb', 'CONTROLLER', '0x600508b1001c0000bbbbbbbbbbbbbbbb', { fstype: 'LVM2_member' }),
  disk('sdc', 'SAN', '0x5000c500cccccccc', { fstype: 'LVM2_member' }),
  disk('sdd', 'SAN', '0x5000c500cccccccc', { fstype: 'LVM2_member' }),
  disk('nvme0n1', 'CHEAP1', 'eui.0000000000000001', { fstype: 'ceph_bluestore' }),
  disk('nvme1n1', 'CHEAP2', 'eui.0000000000000001', { children: [part('/dev/nvme1n1p1', {})] }),
  disk('vda', null, null),
  disk('vdb', null, null),
];

function drivesOfServer() {
  const folder = testFolder();
  const program = (name: string, body: string) =>
    writeFileSync(join(folder, name), `#!/bin/sh\n${body}\n`, { mode: 0o755 });
  program('lsblk', `echo '${JSON.stringify({ blockdevices })}'`);
  program('pvs', 'case $* in */dev/sdb*) echo "  ceph.osd_id=3,ceph.type=block" ;; esac');
  vi.stubEnv('PATH', `${folder}:${process.env['PATH']}`);
  return readDrives();
}

async function chosenBy(names: string): Promise<string[]> {
  const host = `{name: h1, drives: [${names}], ports: 525400000101, address: 192.0.2.11/24}`;
  const text = `cluster: {firstHost: h1}\nrootPassword: correct horse\nhosts: ${host}`;
  const ports = [{ name: 'eno1', mac: '52:54:00:00:01:01' }];
  const hardware = { drives: await drivesOfServer(), ports };
  return new AnswerFile(text, 'a.yaml').forMachine(hardware).drives.map(({ path }) => path);
}

afterEach(() => {
  vi.unstubAllEnvs();
});

it('gives each drive a name that it alone has, its other paths, and its contents', async () => {
  const drives = await drivesOfServer();
  expect(drives.map(({ id, sameAs, contents }) => [id, sameAs, contents])).toEqual([
    [`0x${wwn}`, [], ['VMFS', 'vfat']],
    ['0x600508b1001c0000bbbbbbbbbbbbbbbb', [], ['Ceph']],
    [null, ['/dev/sdd'], ['LVM']],
    [null, ['/dev/sdc'], ['LVM']],
    ['CHEAP1', [], ['Ceph']],
    ['CHEAP2', [], ['partitions']],
    [null, [], []],
    [null, [], []],
  ]);
});

it.each([`0x${wwn}`, wwn.toUpperCase(), `naa.${wwn}`, `wwn-0x${wwn}`, `scsi-3${wwn}`])(
  'finds a volume by the WWN %s',
  async (name) => {
    expect(await chosenBy(`${name}, CHEAP2`)).toEqual(['/dev/sda', '/dev/nvme1n1']);
  },
);

it.each([
  ['CONTROLLER', `2 drives of this machine have this name; use one of 0x${wwn}, 0x6`],
  ['SAN', '/dev/sdc, /dev/sdd may be paths to one drive'],
  ['eui.0000000000000001', 'use one of CHEAP1, CHEAP2'],
  [`0x${wwn}, naa.${wwn}`, 'has this drive already'],
])('refuses the names %s', async (names, expected) => {
  await expect(chosenBy(names)).rejects.toThrow(expected);
});

it('refuses two paths to one drive as a mirror', async () => {
  const paths = (await drivesOfServer()).filter(({ serial }) => serial === 'SAN');
  expect(await refusalsOf(paths)).toEqual([expect.stringContaining('two paths to one drive')]);
});
