// The move file: what a plan writes into it, and what `vm import --file --dry-run` makes of it.

import { cpSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { parse } from 'yaml';
import { progressText, Share } from '../../../../src/cli/import/move/progress.ts';
import { sshServer } from '../../../support/import/esxi-servers.ts';
import { workbookOf } from '../../../support/import/rvtools.ts';
import { VmwareFolder } from '../../../support/import/vmware-folder.ts';
import { runCaptured, testFolder } from '../run-cli.ts';

const uuid = { 'uuid.bios': '56 4d 00 01 02 03 04 05-06 07 08 09 0a 0b 0c 0d' };
const card = { 'ethernet0.present': 'TRUE', 'ethernet0.networkName': 'VM Network' };

function vmIn(datastore: string, name: string, settings = {}): VmwareFolder {
  const vm = new VmwareFolder(datastore, name, 2 ** 20);
  vm.settings = settings;
  vm.attach(`${name}.vmdk`);
  return vm;
}

function dryRun(folder: string, text: string, ...args: string[]) {
  const file = join(folder, 'edited.yaml');
  writeFileSync(file, text);
  return runCaptured(['vm', 'import', '--file', file, '--dry-run', ...args]);
}

async function planned(...args: string[]) {
  const file = join(testFolder(), 'move.yaml');
  const command = ['cluster', 'plan', ...args, '--move-file', file];
  const { status, out, err } = await runCaptured(command);
  expect(status, err).toBe(0);
  return { command, out, text: readFileSync(file, 'utf8') };
}

it('writes sources, waves, networks and what cannot be copied warm from an export', async () => {
  const file = join(testFolder(), 'export.xlsx');
  const vms = { off: 'nfs', web: 'nfs', six: 'san #6', log: 'nfs', hci: 'vsan', rdm: 'nfs' };
  const rows = (head: string, row: (vm: string, store: string) => string) =>
    [head, ...Object.entries(vms).map(([vm, store]) => `${vm},${row(vm, store)}`)].join('\n');
  const book = workbookOf({
    vInfo: rows(
      'VM,Powerstate,CPUs,Memory,OS,Host,Path',
      (vm, store) =>
        `${vm === 'off' ? 'off' : 'on'},1,512,Debian,${vm === 'log' ? 'e2' : 'e1'},[${store}] ${vm}/${vm}.vmx`,
    ),
    vDisk: rows(
      'VM,Capacity MiB,Raw,Disk Mode,Path',
      (vm, store) =>
        `1024,${vm === 'rdm'},${vm === 'log' ? 'independent_' : ''}persistent,[${store}] a.vmdk`,
    ),
    vNetwork: rows('VM,Network', (vm) => (['six', 'hci'].includes(vm) ? 'DMZ' : 'VM Network')),
    vDatastore: 'Name,Type,Major Version\nnfs,NFS,3\nsan #6,VMFS,6\nvsan,vsan,0',
    vPort: 'Host,Port Group,VLAN\ne1,VM Network,0\ne2,VM Network,7',
    dvPort: 'Port,VLAN,Object ID\nDMZ,20,dvportgroup-12',
  });
  writeFileSync(file, book);
  const { text, command } = await planned(file);
  expect(parse(text)).toEqual({
    datastores: {
      nfs: 'ssh://root@e1/vmfs/volumes/nfs',
      'san #6': 'ssh://root@e1/vmfs/volumes/san%20%236',
    },
    networks: { 'VM Network': 'BRIDGE', 'dvportgroup-12': 'BRIDGE,vlan=20', DMZ: 'BRIDGE,vlan=20' },
    vms: [
      { source: '[nfs] off/off.vmx', name: 'off', wave: 1 },
      { source: '[nfs] web/web.vmx', name: 'web', wave: 2 },
      { source: '[san #6] six/six.vmx', name: 'six', wave: 2, warm: false },
      {
        source: '[nfs] log/log.vmx',
        name: 'log',
        wave: 2,
        warm: false,
        networks: { 'VM Network': 'BRIDGE,vlan=7' },
      },
      { source: 'exports/hci.ova', name: 'hci', wave: 'export', warm: false },
    ],
  });
  expect(text).toMatch(/Storage vMotion.*# rdm: A raw device mapping/s);
  expect(await runCaptured(command)).toMatchObject({
    status: 2,
    err: expect.stringContaining('exists already'),
  });
});

it('writes a file that the import reads from the listing of a datastore', async () => {
  const [datastore, server] = [testFolder(), await sshServer()];
  vmIn(datastore, 'a 100%? [x]', card);
  vmIn(datastore, 'db', { 'scsi0:0.mode': 'independent-persistent' }).powerOn();
  vmIn(datastore, 'broken').attach('gone.vmdk');
  const hci = vmIn(datastore, 'hci');
  writeFileSync(hci.top, 'RW 2048 VMFS "vsan://52a1/9c3f"\n');
  symlinkSync('hci', join(datastore, 'link'));
  const { text, out } = await planned(server.url(datastore), ...server.options);
  expect(out).toMatch(/A disk that is not at its path.*: broken/);
  expect(parse(text).vms).toMatchObject([
    { wave: 1 },
    { name: 'db', wave: 2, warm: false },
    { wave: 'export' },
  ]);
  expect(parse((await planned(datastore)).text).vms).toEqual(parse(text).vms);

  expect((await dryRun(datastore, text)).err).toMatch(/edited.yaml:10: .*replace BRIDGE/);
  const args = [...server.options, '--output', 'json'];
  const checked = await dryRun(datastore, text.replaceAll('BRIDGE', 'br0'), ...args);
  expect(JSON.parse(checked.out).vms).toMatchObject([
    { result: 'ready' },
    { result: 'ready', notes: expect.arrayContaining([expect.stringContaining('it runs')]) },
    { result: 'failed', error: { message: expect.stringContaining('hci.ova') } },
  ]);
  expect(checked.status).toBe(1);
});

it.each([
  ['{source: web/web.vmx, wave: 2}', 'source: is in line 2 already'],
  ['{source: b.vmx, wave: 2, name: WEB}', 'name: is in line 2 already'],
  ['{source: b.vmx}', 'wave: is missing'],
  ['{source: b.vmx, wave: all}', 'stands for every wave'],
  ['{source: "[ds] b.vmx", wave: 2}', 'is not among the datastores'],
  ['{source: "ssh://root:secret@esxi/b.vmx", wave: 2}', 'must not contain a password'],
  ['{source: "ssh://root@e$(id)/b.vmx", wave: 2}', 'Expected a URL'],
  ['{source: "ssh://%60id%60@esxi/b.vmx", wave: 2}', 'Expected a URL'],
  ['source: [ds] b/b.vmx', 'begins with [ and is no list needs quotes'],
  ['{source: b.ova, wave: 2, warm: true}', 'works only with the .vmx files'],
  ['{source: b.vmx, wave: 2, convert: true, diskBus: scsi}', 'exclude each other'],
  ['{source: b.vmx, wave: 2, networks: {lan: "br0,vlan=5000"}}', 'a VLAN from 1 to 4094'],
  ['{source: b.vmx, wave: 2, staticIp: {nic0: {address: 192.0.2.5/24}}}', 'needs `convert: true`'],
  ['{source: b.vmx, wave: 2, convert: true, staticIp: {nic0: {address: x}}}', 'ADDRESS/PREFIX'],
  ['{source: b.vmx, wave: 2, convert: true, staticIp: {lan: {address: 192.0.2.5/24}}}', 'no card'],
  ['{source: b.vmx, wave: 2, check: [http]}', 'expected tcp:'],
  ['{source: b.vmx, wave: 2, polcy: mirror}', 'policy'],
])('refuses %s in another wave, with its line', async (entry, message) => {
  const text = `vms:\n  - {source: web/web.vmx, name: web, wave: 1}\n  - ${entry}\n`;
  const { status, out, err } = await dryRun(testFolder(), text, '--wave', '1');
  expect({ status, out }).toEqual({ status: 2, out: '' });
  expect(err).toMatch(/^error: \S+edited.yaml:3: [^\n]+\nNothing was copied/);
  expect(err).toContain(message);
  expect(err).not.toContain('secret');
});

it('refuses the second VM with a UUID, unless its entry has its own', async () => {
  const folder = testFolder();
  vmIn(join(folder, 'a'), 'web', uuid);
  for (const copy of ['b', 'c']) cpSync(join(folder, 'a'), join(folder, copy), { recursive: true });
  const text = `vms:
- {source: a/web/web.vmx, wave: 1}
- {source: b/web/web.vmx, wave: 1, name: b}
- {source: c/web/web.vmx, wave: 1, name: c, uuid: 11111111-2222-3333-4444-555555555556}`;
  expect((await dryRun(folder, text)).out).toMatch(
    / 2 +ready.* 4 +ready.* 3 +failed +The UUID \S+ is in use by web in line 2.*entry a `uuid`/s,
  );
});

it('reports the mappings that no card uses, and decodes the names of networks', async () => {
  const folder = testFolder();
  const cardOn = (name: string) => ({ ...card, 'ethernet0.networkName': name });
  vmIn(folder, 'a', { ...card, 'ethernet0.dvs.portgroupId': 'dvportgroup-12' });
  vmIn(folder, 'b', cardOn('10.0.0.0%2f24'));
  vmIn(folder, 'c', cardOn('10.1.0.0%2f24'));
  const text = `networks:
  "*": user
  DMZ: none
  10.0.0.0/24: br0
  10.1.0.0%2f24: br1
vms: [${['a', 'b', 'c'].map((it) => `{source: ${it}/${it}.vmx, wave: ${it}}`).join()}]`;
  expect((await dryRun(folder, text)).err.match(/^warning: .*/gm)).toEqual([
    expect.stringMatching(/yaml:3: The mapping of "DMZ" is used by no VM. .*own: dvportgroup-12.$/),
  ]);
  expect((await dryRun(folder, text, '--wave', 'a')).err).not.toContain('warning');
});

it('keeps and counts the VMs whose files the plan cannot read', async () => {
  const [first, second] = [testFolder(), testFolder()];
  vmIn(second, 'db');
  const other = { 'scsi0:1.present': 'TRUE', 'scsi0:1.fileName': '/vmfs/volumes/5f1c/db/db.vmdk' };
  vmIn(first, 'db', other);
  writeFileSync(vmIn(first, 'bad').vmx, 'config.version = "8"\n');
  const { text, out } = await planned(first);
  expect(out).toMatch(/^none +2 +0 +0 +2 /m);
  expect(text).toMatch(
    /# bad: Files that the import cannot read \(memSize is missing.*\n +# - source/,
  );
  expect(text).toMatch(/# db: A disk that is not at its path.*--map-disk/);
  const edited = text.replace(/(?<=^ {2})# (?=[- ])/gm, '').replace(/: FOLDER/, `: ${second}`);
  const checked = await dryRun(first, edited);
  expect(checked.out, checked.err).toMatch(/^db +\d+ +ready/m);
});

it('refuses VMs that share a disk, until their entries say what to do with it', async () => {
  const folder = testFolder();
  const disk = vmIn(folder, 'asm').top;
  const named = { 'scsi0:1.present': 'TRUE', 'scsi0:1.fileName': '../asm/asm.vmdk' };
  for (const name of ['a', 'b'])
    vmIn(folder, name, { ...named, 'scsi0:1.sharing': 'multi-writer' });
  vmIn(folder, 'c', named);
  const file = (a: string, b: string) => `vms:
- {source: a/a.vmx, wave: 1, mapDisk: {${a}}}
- {source: b/b.vmx, wave: 1, mapDisk: {${b}}}
- {source: asm/asm.vmx, wave: 1}
- {source: c/c.vmx, wave: 1}`;
  const { out } = await dryRun(folder, file('', ''));
  expect(out.match(/^[ab] +\d +failed +The disk scsi0:1 is shared with other VMs/gm)).toHaveLength(
    2,
  );
  expect(out).toMatch(/^c +5 +failed +The disk scsi0:1 is shared with asm in line 4/m);
  expect(out).toMatch(/^asm +4 +failed +The disk scsi0:0 is shared with c in line 5/m);
  expect(out).not.toContain('allow-backing');
  const mapped = await dryRun(folder, file('"scsi0:1": none', `"scsi0:1": "${disk}"`));
  expect(mapped.out).toContain('2 ready');
});

it('estimates the time from what this command has copied', () => {
  const [half, waiting, over] = [new Share(), new Share(), new Share()];
  for (const share of [half, waiting, over]) share.expectedBytes = 100 * 2 ** 30;
  over.isOver = true;
  for (const part of [0.5, 0.8]) half.copied('disk0', part, 100 * 2 ** 30);
  expect(half.movedBytes / 2 ** 30).toBeCloseTo(30);
  expect(progressText([half, waiting, over], 100 * 2 ** 20)).toBe(
    '1 of 3 VMs, 120 GiB to copy at 100 MiB/s, about 21 min left',
  );
});
