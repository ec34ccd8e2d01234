// What would differ for an imported guest is kept, or said before the copy.

import { mkdtemp, rm, stat, truncate, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { type ConversionOptions, convertDefinition } from '../../../../src/import/convert.ts';
import { importedName } from '../../../../src/import/vm-name.ts';
import { vmNameRule } from '../../../../src/model/names.ts';
import { runCaptured } from '../run-cli.ts';

const lines = (...keys: string[]): string =>
  keys.map((key) => `${key.replace(/=(.*)/, ' = "$1"')}\n`).join('');
const drive = (label: string, file = 'a'): string[] => [
  `${label}.present=TRUE`,
  `${label}.fileName=${file}.vmdk`,
];
const vmx = (...keys: string[]): string =>
  lines('config.version=8', 'displayName=web', 'memSize=512', ...drive('scsi0:0'), ...keys);
const domain = (...blockio: string[]): string =>
  `<domain><name>web</name><memory>524288</memory><devices>${blockio.map((sizes, at) => `<disk><source file="/${at}"/><target dev="vd${'ab'[at]}"/><blockio ${sizes}/></disk>`).join('')}</devices></domain>`;
const warnings = (text: string, options?: ConversionOptions): string[] =>
  convertDefinition(text, options).omissions.flatMap(({ item, essential }) =>
    essential ? item : [],
  );

it('keeps the physical sector size, or names the disks for which it changes', () => {
  const large = 'physical_block_size="4096"';
  for (const text of [vmx(), domain(''), 'name: web\nscsi0: /a.raw'])
    expect(convertDefinition(text).vm.smallSectors).toBe(true);
  expect(convertDefinition(domain(large)).vm.smallSectors).toBeUndefined();
  expect(warnings(domain(large))).toEqual([]);
  expect(warnings(domain('', large))).toEqual(['physical sector size of vdb']);
});

it('refuses a disk with other logical sectors, unless it is left out', () => {
  const text = domain('', 'logical_block_size="4096"');
  expect(() => convertDefinition(text)).toThrow('vdb has logical sectors of 4096 bytes');
  expect(convertDefinition(text, { disks: { vdb: 'none' } }).vm.disks).toHaveLength(1);
});

it('says when the boot disk is a guess', () => {
  const mixed = vmx(...drive('nvme0:0'));
  const proxmox = 'name: web\nsata0: /a.raw\nvirtio0: /b.raw\n';
  expect(warnings(mixed)).toEqual(['boot disk']);
  expect(warnings(proxmox)).toEqual(['boot disk']);
  expect(warnings(`${proxmox}bootdisk: virtio0`)).toEqual([]);
  expect(warnings(vmx(...drive('scsi0:1')))).toEqual([]);
  expect(warnings(mixed + lines('bios.hddOrder=nvme0:0'))).toEqual([]);
  expect(warnings(mixed, { disks: { 'scsi0:0': 'none' } })).toEqual([]);
  expect(warnings(mixed, { bootOrder: ['disk1'] })).toEqual([]);
});

it("warns of Windows' clock and data disks, and of secure boot with new variables", () => {
  const windows = ['time zone of the clock', 'state of the data disks'];
  const secureBoot = ['firmware=efi', 'uefi.secureBoot.enabled=TRUE'];
  expect(warnings(vmx('guestOS=windows9srv-64'))).toEqual(windows.slice(0, 1));
  expect(warnings(vmx('guestOS=windows9srv-64', ...drive('scsi0:1')))).toEqual(windows);
  expect(warnings('name: web\nostype: win11\nsata0: /a.raw\nsata1: /b.raw')).toEqual(windows);
  expect(warnings(vmx(...secureBoot))).toEqual(['certificates of secure boot']);
});

it('gives names in any script distinct, valid and recognisable spellings', () => {
  expect(['Бухгалтерия', 'Сеть 2', 'Αθήνα', 'Straße'].map(importedName)).toEqual([
    'Bukhgalteriya',
    'Set-2',
    'Athina',
    'Strasse',
  ]);
  const long = 'x'.repeat(70);
  const names = ['东京', '東京', '???', '!!!', `${long}1`, `${long}2`, 'قاعدة', '서버'].map(
    importedName,
  );
  expect(new Set(names).size).toBe(names.length);
  expect(names.filter((name) => !vmNameRule.allows(name))).toEqual([]);
  expect(names[0]).toMatch(/^DongJing-\w{4}$/);
  expect(convertDefinition('name: Склад\nscsi0: /a.raw').vm).toMatchObject({
    name: 'Sklad',
    description: 'Склад',
  });
});

async function vmwareFolder(file: string, ...descriptor: string[]) {
  const folder = await mkdtemp(join(tmpdir(), 'holdfast-guest-changes-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const write = (name: string, text = '') => writeFile(join(folder, name), text);
  await write(file, vmx());
  await write(
    'a.vmdk',
    `# Disk DescriptorFile\nversion=1\nCID=1\nRW 2048 VMFS "a-flat.vmdk"\n${lines(...descriptor)}`,
  );
  await write('a-flat.vmdk');
  await truncate(join(folder, 'a-flat.vmdk'), 2 ** 20);
  return {
    write,
    dryRun: () => runCaptured(['vm', 'import', folder, '--dry-run']),
    plan: async () => (await runCaptured(['cluster', 'plan', folder])).out,
    async lock(name: string) {
      const id = Buffer.alloc(8);
      id.writeBigUInt64LE((await stat(join(folder, name), { bigint: true })).ino);
      await write(`.lck-${id.toString('hex')}`);
    },
  };
}

it("reads a template's mark from its file name, and the sector sizes from the descriptor", async () => {
  const { out } = await (await vmwareFolder('web.vmtx', 'ddb.physicalSectorSize=4096')).dryRun();
  expect(out).toContain('template: true');
  expect(out).not.toContain('smallSectors');
  const native = await vmwareFolder('web.vmx', 'ddb.logicalSectorSize=4096');
  expect((await native.dryRun()).err).toContain('logical sectors of 4096 bytes');
  expect(await native.plan()).toContain('logical sectors of 4096 bytes');
  expect(await (await vmwareFolder('web.vmx', 'encryptionKeys=a')).plan()).toContain(
    'Encrypted: web',
  );
});

it.each(['web.vmx', 'a-flat.vmdk'])(
  'takes an NFS lock on %s for a running VM, but none on an ISO image',
  async (name) => {
    const { write, lock, dryRun } = await vmwareFolder('web.vmx');
    await write('setup.iso');
    await lock('setup.iso');
    expect((await dryRun()).status).toBe(0);
    await lock(name);
    expect((await dryRun()).err).toContain('still runs');
  },
);

it('does not promise in a dry run that two VMs can have one name', async () => {
  const { write, dryRun } = await vmwareFolder('web.vmx');
  await write('other.vmx', vmx());
  expect(await dryRun()).toMatchObject({
    status: 1,
    err: expect.stringContaining('the same name'),
  });
});
