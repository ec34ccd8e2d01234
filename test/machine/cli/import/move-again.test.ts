// What a second run of a move file takes for the same VM, and for the same content.

import { mkdirSync, renameSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { digestOfPlan } from '../../../../src/cli/import/move/resumable.ts';
import { MiB } from '../../../support/cluster.ts';
import { VmwareFolder } from '../../../support/import/vmware-folder.ts';
import { manualCluster, runnerOf } from '../../manual/manual.ts';
import { acceptUploads } from '../../manual/uploads.ts';
import { remoteHost } from '../access/remote-host.ts';
import { testFolder } from '../run-cli.ts';
import { type Served, served } from '../served-cluster.ts';

async function estate(given?: Served) {
  const [folder, api] = [testFolder(), given ?? (await served(manualCluster()))];
  acceptUploads(api);
  async function move(wave: string, ...entries: string[]): Promise<string> {
    const file = join(folder, 'move.yaml');
    writeFileSync(file, ['vms:', ...entries.map((it) => `- {${it}}`)].join('\n'));
    return (await runnerOf(api)(['vm', 'import', '--file', file, '--wave', wave])).printed;
  }
  const run = async (...args: string[]) => (await runnerOf(api)(args)).printed;
  return { folder, move, run };
}

const ownUuid = 'uuid: 11111111-2222-3333-4444-555555555556';

function oldVm(datastore: string, settings = {}): VmwareFolder {
  const old = new VmwareFolder(datastore, 'web', MiB);
  old.settings = { 'uuid.bios': '56 4d 00 01 02 03 04 05-06 07 08 09 0a 0b 0c 0d', ...settings };
  old.attach('web.vmdk');
  utimesSync(old.at('web-flat.vmdk'), 1000, 1000);
  return old;
}

it('does not call a clone imported, and names a way to import it', async () => {
  const { folder, move, run } = await estate();
  oldVm(join(folder, 'a'));
  const clone = oldVm(join(folder, 'b'));
  const [first, copy] = ['source: a/web/web.vmx, wave: 1', 'source: b/web/web.vmx, wave: 2'];
  expect(await move('1', first, copy)).toContain('1 imported.');
  const clash =
    /failed +The UUID \S+ is in use by VM web, which was imported from \S+a\/web.*`uuid`/s;
  expect(await move('2', first, copy)).toMatch(clash);
  expect(await move('2', copy)).toMatch(clash);
  const own = `${copy}, name: clone, ${ownUuid}`;
  expect(await move('all', first, own)).toContain('1 imported, 1 imported before.');
  expect(await move('all', first, own)).toContain('2 imported before.');

  const alone = ['vm', 'import', clone.vmx, '--name', 'third'];
  expect(await run(...alone)).toMatch(/in use by VM web.*`--uuid UUID`/s);
  expect(await run(...alone, '--uuid', '11111111-2222-3333-4444-555555555557')).toContain(
    'Imported VM third',
  );
});

it('knows a VM that was renamed and moved, and fails one that may be a copy', async () => {
  const { folder, move } = await estate();
  const old = oldVm(join(folder, 'a'), { 'vc.uuid': '50 01' });
  expect(await move('1', 'source: a/web/web.vmx, wave: 1')).toContain('1 imported.');
  renameSync(old.vmx, old.at('shop.vmx'));
  renameSync(join(folder, 'a/web'), join(folder, 'shop'));
  const moved = 'source: shop/shop.vmx, wave: 1';
  expect(await move('1', moved)).toMatch(/imported before +It was imported from/);
  utimesSync(join(folder, 'shop/web-flat.vmdk'), 2000, 2000);
  // The empty datastore may only be unmounted.
  expect(await move('1', moved)).toMatch(
    /failed +\S+shop.vmx is either the old VM of web.*`uuid`/s,
  );
  mkdirSync(join(folder, 'a/other'));
  expect(await move('1', moved)).toMatch(
    /imported before +It was imported from \S+, and is taken to have moved.*`uuid`.*disks have changed.*Changed since the import: web/s,
  );
  // The way out for a copy of the folder, which has vCenter's UUID too.
  const asCopy = `${moved}, name: shop, uuid: 11111111-2222-3333-4444-555555555557`;
  expect(await move('1', asCopy)).toContain('1 imported.');

  const clone = oldVm(join(folder, 'a'), { 'vc.uuid': '50 02' });
  utimesSync(clone.at('web-flat.vmdk'), 3000, 3000);
  const entry = 'source: a/web/web.vmx, wave: 1, name: clone';
  expect(await move('1', entry)).toMatch(/failed +\S+ is either the old VM of web/);
  expect(await move('1', `${entry}, ${ownUuid}`)).toContain('1 imported.');
});

it('says that the disks or the options have changed since the import', async () => {
  const { folder, move } = await estate();
  const old = oldVm(folder, { 'ethernet0.present': 'TRUE', 'ethernet0.networkName': 'lan' });
  const entry = (more: string) => `source: web/web.vmx, wave: 1, networks: {"*": user${more}}`;
  expect(await move('1', entry(''))).toContain('1 imported.');
  expect(await move('1', entry(', other: none'))).not.toMatch(/changed/i);
  expect(await move('1', `${entry(', lan: none')}, diskBus: scsi`)).toContain(
    'were not applied: diskBus, networks.',
  );
  old.write('write 0 512');
  expect(await move('1', entry(''))).toMatch(
    /disks have changed.*`holdfast vm remove web --purge`.*1 imported before. Changed since the import: web/s,
  );
});

it('refuses an unknown policy, project or storage in any wave, before it copies', async () => {
  // Only this fixture has the routes of projects.
  const { folder, move, run } = await estate((await remoteHost()).host);
  oldVm(folder);
  const first = 'source: web/web.vmx, wave: 1, policy: mirror, storage: builtin';
  const printed = await move(
    '1',
    first,
    'source: b.vmx, wave: 2, policy: x, project: x, storage: x',
  );
  expect(printed.match(/move.yaml:\d.*there is no \w+ x/g), printed).toEqual(
    ['policy', 'project', 'storage'].map((it) => `move.yaml:3: vms[1].${it}: there is no ${it} x`),
  );
  expect(printed).not.toContain('vms[0]');
  expect(await run('vm', 'list')).not.toContain('web');
});

it('knows a definition of Proxmox after an edit', async () => {
  const { folder, move } = await estate();
  const [image, definition] = [join(folder, 'pve.raw'), join(folder, '100.conf')];
  writeFileSync(image, Buffer.alloc(MiB));
  const text = `name: pve\nmemory: 512\nscsi0: ${image},size=1M\nsmbios1: uuid=564d0001-0203-0405-0607-08090a0b0c0d\n`;
  writeFileSync(definition, `${text}onboot: 1\n`);
  expect(await move('1', 'source: 100.conf, wave: 1')).toContain('1 imported.');
  writeFileSync(definition, text);
  expect(await move('1', 'source: 100.conf, wave: 1')).toContain('1 imported before.');
});

it('writes an image over an earlier copy only if it is the same single file', async () => {
  const [path, other] = [join(testFolder(), 'disk'), join(testFolder(), 'disk')];
  for (const [fill, file] of [path, other].entries()) {
    writeFileSync(file, Buffer.alloc(512, fill));
    utimesSync(file, 1000, 1000);
  }
  const body = { name: 'web', memoryBytes: 96 * MiB, disks: [] };
  const digest = (format: 'raw' | 'vmdk') =>
    digestOfPlan({ body, images: new Map([['disk0', { path, format, sizeBytes: 512 }]]) });
  const before = await digest('raw');
  expect(await digest('raw')).toBe(before);
  expect(await digest('vmdk')).not.toBe(await digest('vmdk'));
  renameSync(other, path);
  expect(await digest('raw')).not.toBe(before);
});
