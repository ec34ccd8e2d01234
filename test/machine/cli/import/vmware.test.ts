// `vm import --dry-run` on VMware's files: what it reads, and what it refuses.

import {
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { expect, it } from 'vitest';
import { httpsServer, sshServer } from '../../../support/import/esxi-servers.ts';
import { VmwareFolder } from '../../../support/import/vmware-folder.ts';
import { runCaptured, testFolder } from '../run-cli.ts';

const dryRun = (...args: string[]) => runCaptured(['vm', 'import', '--dry-run', ...args]);
const edit = (path: string, from: string, to: string) =>
  writeFileSync(path, readFileSync(path, 'utf8').replace(from, to), 'latin1');

/** A VM with one snapshot, beside the VM `web2`. */
function web(datastore = testFolder()): VmwareFolder {
  const [vm] = ['web', 'web2'].map((name) => new VmwareFolder(datastore, name)) as [VmwareFolder];
  vm.snapshot();
  return vm;
}

function linkOutside(vm: VmwareFolder): void {
  rmSync(vm.at('web-flat.vmdk'));
  symlinkSync('../web2/web2-flat.vmdk', vm.at('web-flat.vmdk'));
}

it('keeps the settings, on hardware that needs no virtio drivers', async () => {
  const vm = web();
  vm.settings = {
    '.encoding': 'windows-1252',
    annotation: 'Cafe|0A|22x|22',
    FIRMWARE: 'EFI',
    numvcpus: '4',
    'cpuid.coresPerSocket': '2',
    'uuid.bios': '56 4d 00 01 02 03 04 05-06 07 08 09 0a 0b 0c 0d',
    'ethernet0.present': 'true',
    'ethernet0.networkName': 'VM Network',
    'ethernet0.addressType': 'vpx',
    'ethernet0.generatedAddress': '00:50:56:80:00:07',
    'ethernet1.present': 'FALSE',
    'sata0:0.present': 'TRUE',
    'sata0:0.fileName': '../other.iso',
    'pciPassthru0.present': 'TRUE',
    'guestinfo.password': 'secret',
  };
  vm.snapshot();
  edit(vm.vmx, 'Cafe', 'Café');
  writeFileSync(vm.at('../other.iso'), 'not its own');
  const { out } = await dryRun(vm.vmx, '--map-network', 'VM Network=br0', '--output', 'json');
  expect(JSON.parse(out).vm).toMatchObject({
    description: 'Café\n"x"',
    firmware: 'uefi',
    memory: '512MiB',
    topology: { sockets: 2, cores: 2 },
    uuid: '01004d56-0302-0504-0607-08090a0b0c0d',
    disks: [{ bus: 'sata', from: vm.top }],
    nics: [{ bridge: 'br0', mac: '00:50:56:80:00:07', model: 'e1000e' }],
  });
  for (const item of ['pcipassthru0', 'guestinfo.password', 'CD-ROM sata0:0'])
    expect(out).toContain(item);
  expect(out).not.toContain('secret');
});

it.each([
  ['VM Network', 'VM Network=br0,vlan=20'],
  ['VM Network', 'br0,vlan=20'],
  ['zone=dmz', 'zone=dmz=br0,vlan=20'],
])('puts a card on %s into a VLAN with --map-network %s', async (network, mapping) => {
  const vm = web();
  vm.settings = { 'ethernet0.present': 'true', 'ethernet0.networkName': network };
  vm.snapshot();
  const { out } = await dryRun(vm.vmx, '--map-network', mapping, '--output', 'json');
  expect(JSON.parse(out).vm.nics).toMatchObject([{ bridge: 'br0', vlan: 20 }]);
});

function moveToSubfolder(vm: VmwareFolder): void {
  mkdirSync(vm.at('data'));
  renameSync(vm.at('web-flat.vmdk'), vm.at('data/web-flat.vmdk'));
  edit(vm.at('web.vmdk'), 'web-flat', 'data/web-flat');
}

const outside = "outside the VM's folder";
it.each<[string, string, (vm: VmwareFolder) => void]>([
  ['a foreign disk', outside, (vm) => vm.attach('../web2/web2.vmdk')],
  ['a foreign parent', outside, (vm) => edit(vm.top, 'web.vmdk', vm.at('../web2/web2.vmdk'))],
  ['a foreign extent', outside, (vm) => edit(vm.at('web.vmdk'), 'web-', '..\\web2\\web2-')],
  ['a link', outside, linkOutside],
  ['a disk in a subfolder', 'is in a subfolder', moveToSubfolder],
  ['a loop', 'form a loop', (vm) => edit(vm.top, 'web.vmdk', 'web-000001.vmdk')],
  ['a changed parent', 'has changed since', (vm) => edit(vm.at('web.vmdk'), 'CID=1', 'CID=2')],
  ['a lost parent', 'does not name its parent', (vm) => edit(vm.top, 'parentFile', '#')],
  ['a cut extent', 'truncated', (vm) => truncateSync(vm.at('web-flat.vmdk'), 4096)],
  ['a device', 'raw device mapping', (vm) => edit(vm.at('web.vmdk'), 'VMFS', 'VMFSRDM')],
  ['an extent as the disk', 'not the descriptor', (vm) => vm.attach('web-flat.vmdk')],
  ['a running VM', 'still runs', (vm) => vm.powerOn()],
])('refuses %s', async (_, message, change) => {
  const vm = web();
  change(vm);
  expect(await dryRun(vm.vmx)).toMatchObject({ status: 2, err: expect.stringContaining(message) });
});

it("finds a linked clone's parent in a folder that is allowed or mapped", async () => {
  const vm = web();
  edit(vm.top, 'web.vmdk', '../web2/web2.vmdk');
  expect(await dryRun(vm.vmx, '--allow-backing', vm.at('../web2'))).toMatchObject({ status: 0 });
  edit(vm.top, '../web2/', 'C:\\VMs\\');
  const mapped = await dryRun(vm.vmx, '--map-disk', `/C:/VMs=${vm.at('../web2')}`);
  expect(mapped).toMatchObject({ status: 0, out: expect.not.stringContaining('not used') });
});

it('needs a snapshot for a warm import', async () => {
  const vm = new VmwareFolder(testFolder(), 'web');
  vm.powerOn();
  expect((await dryRun(vm.vmx, '--warm')).err).toContain('runs without a snapshot');
});

it('refuses a warm import where all disk files of a running VM are locked, as on VMFS 6', async () => {
  const datastore = testFolder();
  const [vm, server] = [web(datastore), await httpsServer(datastore)];
  const args = [server.url(vm.vmx), ...server.options];
  server.locked.add(vm.at('web-000001-delta.vmdk'));
  expect((await dryRun(...args)).err).toContain('add --warm');
  expect(await dryRun(...args, '--warm')).toMatchObject({ status: 0 });

  server.locked.add(vm.at('web-flat.vmdk'));
  expect((await dryRun(...args)).err).toMatch(/still runs.*Shut it down\. /s);
  const { status, err } = await dryRun(...args, '--warm');
  expect(status).toBe(2);
  expect(err).toMatch(/while it runs: .*web-flat.vmdk is locked .*\(HTTP status 500\)/);
  expect(err).toMatch(/VMFS 6.*NFS datastore.*without --warm/);
});

it('quotes an SSH server that cannot read a frozen file', async () => {
  const [vm, server] = [web(), await sshServer()];
  vm.powerOn();
  // OpenSSH has the same status for EISDIR as for EBUSY.
  rmSync(vm.at('web-flat.vmdk'));
  mkdirSync(vm.at('web-flat.vmdk'));
  const { err } = await dryRun(server.url(vm.vmx), ...server.options, '--warm');
  expect(err).toMatch(/\(SFTP status 4: Failure\).*VMFS 6/s);
});

it('resolves links over SSH, and refuses an unknown host', async () => {
  const [vm, server] = [web(), await sshServer()];
  linkOutside(vm);
  expect((await dryRun(server.url(vm.vmx), ...server.options)).err).toContain(outside);
  rmSync(server.knownHosts);
  expect((await dryRun(server.url(vm.vmx), ...server.options)).err).toContain(
    'Host key verification failed',
  );
});

it('sends a password only to a trusted host, and a wrong one only once', async () => {
  const datastore = testFolder();
  const [vm, server] = [web(datastore), await httpsServer(datastore)];
  const args = [
    server.url(vm.vmx),
    server.url(vm.at('../web2/web2.vmx')),
    '--password-file',
    server.passwordFile,
  ];
  expect((await dryRun(...args)).err).toContain('is not trusted');
  expect((await dryRun(...args, '--fingerprint', '0'.repeat(64))).err).toContain(
    'not the one given',
  );
  expect(server.seen.logins).toBe(0);
  writeFileSync(server.passwordFile, 'wrong');
  expect((await dryRun(...args, ...server.options)).err).toContain('refuses the password of root');
  expect(server.seen.logins).toBe(1);
});
