// The examples of the pages about a VM's settings and devices.

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import type { AgentOutcome } from '../../../src/ports/hypervisor/guest-agent.ts';
import { GuestHandle } from '../../../src/simulator/world/guest/guest-handle.ts';
import type { Machine } from '../../support/cluster.ts';
import { docsFolder } from '../../support/manual-examples.ts';
import { testFolder } from '../cli/run-cli.ts';
import { manual } from './manual.ts';
import { addDebian } from './uploads.ts';

const small = '--memory 2G --disk 20G --nic bridge=br0';

function offer({ virtual }: Machine, more: object): void {
  virtual.capabilities = { ...virtual.capabilities, ...more };
}

it('operating/vms.md', async () => {
  const key = join(testFolder(), 'key.pub');
  writeFileSync(key, `ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI${'A'.repeat(43)} alice\n`);
  const page = await manual('operating/vms.md', {
    paths: { '~/.ssh/id_ed25519.pub': key },
  });
  await addDebian(page);
  await page.rest();
});

it('operating/clones.md', async () => {
  const { prepare, rest } = await manual('operating/clones.md');
  await prepare('vm create web --memory 2G --disk size=1G --nic bridge=br0');
  await prepare('vm start web');
  await rest();
});

it('operating/windows.md', async () => {
  const paths = { 'unattend.xml': join(docsFolder, '../examples/unattend.xml') };
  const { prepare, rest } = await manual('operating/windows.md', { paths });
  await prepare('vm create win --os windows --memory 4G --disk size=1G --nic bridge=br0');
  await rest();
});

it('operating/apply.md', async () => {
  const folder = join(testFolder(), 'vms/');
  const text = readFileSync(join(docsFolder, 'operating/apply.md'), 'utf8');
  const web = /```yaml\n(.*?)```/s.exec(text)?.[1] ?? '';
  const page = await manual('operating/apply.md', { paths: { 'vms/': folder } });
  await addDebian(page);
  mkdirSync(folder);
  writeFileSync(join(folder, 'web.yaml'), web.replace('4GiB', '2GiB'));
  await page.prepare('apply -f vms/');
  await page.prepare('vm start web');
  writeFileSync(join(folder, 'web.yaml'), web);
  writeFileSync(join(folder, 'db.yaml'), web.replace('web', 'db'));
  expect(await page.prepare('apply -f vms/ --dry-run')).toContain('1 to create, 1 to update');
  await page.rest();
  writeFileSync(join(folder, 'firewall.yaml'), /^firewallGroups:[^`]*/m.exec(text)?.[0] ?? '');
  expect(await page.prepare('apply -f vms/firewall.yaml')).toContain(
    '+ 2: in allow tcp 22 from 192.0.2.0/24 # the office',
  );
});

it('operating/export.md', async () => {
  const file = join(testFolder(), 'cluster.yaml');
  const { prepare, rest } = await manual('operating/export.md', {
    paths: { 'cluster.yaml': file },
  });
  await prepare(
    'vm create web --memory 2G --disk 20G --boot disk --nic bridge=br0,mac=52:54:00:12:34:56',
  );
  writeFileSync(
    file,
    'settings: {recycleBin: {keepMs: 0}}\npolicies: [{name: gold, failuresToTolerate: 1}]\n',
  );
  await rest();
});

it('operating/guest-hardware.md', async () => {
  const { prepare, rest } = await manual('operating/guest-hardware.md');
  await prepare('vm create db --memory 8G --cpus 4 --disk 100G');
  await prepare('vm start db');
  await rest();
  await prepare('vm set db --max-cpus 16 --max-memory 64GiB');
  await prepare('vm reboot db');
  expect(await prepare('vm set db --cpus 8 --memory 16GiB')).toBe('Changed VM db.');
});

it('operating/processors.md', async () => {
  const { cluster, prepare, next, rest } = await manual('operating/processors.md');
  const flags = ['ssbd', 'md-clear'];
  const intel = (...models: string[]) => ({
    accelerator: 'kvm',
    cpu: { vendor: 'GenuineIntel', models, flags, missingFlags: [], addressBits: 46 },
  });
  for (const machine of cluster.machines) offer(machine, intel('Haswell-v4', 'Skylake-Server-v5'));
  await cluster.run(2000);
  for (const name of ['db', 'web']) await prepare(`vm create ${name} ${small}`);
  await prepare('vm start db web');
  await next('vm set db');
  offer(cluster.machine('h3'), intel('Haswell-v4'));
  await cluster.run(2000);
  await next('vm set web');
  await prepare('vm reboot db');
  await prepare(`vm create build ${small}`);
  await prepare('vm start build');
  await rest();
});

it('operating/firmware.md', async () => {
  const page = await manual('operating/firmware.md');
  for (const machine of page.cluster.machines)
    offer(machine, { firmwares: ['uefi', 'uefi-secure-boot'], hasTpm: true });
  await addDebian(page);
  await page.cluster.run(2000);
  await page.rest();
});

it('operating/console.md', async () => {
  const paths = { 'web.png': join(testFolder(), 'display.png') };
  const { manager, prepare, rest } = await manual('operating/console.md', { paths });
  await prepare(`vm create web ${small}`);
  const png = Buffer.alloc(24);
  png.writeUInt32BE(1280, 16);
  png.writeUInt32BE(800, 20);
  const parts = [png];
  manager.consoles.open = async () => ({
    read: async () => parts.shift() ?? null,
    write: async () => {},
    close() {},
  });
  const serial = [
    'Gave up waiting for root file system device.',
    'ALERT!  /dev/sda1 does not exist.  Dropping to a shell!',
    '(initramfs)',
  ];
  manager.consoles.readLog = async () => ({
    vm: manager.vm('web').id,
    name: 'web',
    power: 'running',
    problem: null,
    host: null,
    cursor: 'end',
    skippedHosts: [],
    bytes: Buffer.from(serial.join('\r\n')),
    remainingBytes: 0,
  });
  await rest();
});

it('operating/guest-agent.md', async () => {
  const { prepare, rest } = await manual('operating/guest-agent.md');
  await prepare(`vm create web ${small}`);
  await prepare('vm start web');
  const stream = (text: string) => ({ base64: btoa(text), isTruncated: false });
  const stdout = stream(
    'Filesystem      Size  Used Avail Use% Mounted on\n/dev/vda1        20G  1.2G   18G   7% /\n',
  );
  const answers: AgentOutcome[] = [
    { kind: 'done', result: { version: '10.0.2' } },
    { kind: 'done', result: { pid: 7 } },
    { kind: 'done', result: { exitCode: 0, signal: null, stdout, stderr: stream('') } },
  ];
  const agent = vi
    .spyOn(GuestHandle.prototype, 'agent', 'get')
    .mockReturnValue({ run: async () => answers.shift() });
  onTestFinished(() => agent.mockRestore());
  await rest();
});

it('operating/snapshots.md', async () => {
  const { prepare, next, rest, cluster } = await manual('operating/snapshots.md');
  await prepare('vm create db --memory 64M --disk 64M');
  await prepare('vm start db --on h1');
  await next('snapshot create');
  await cluster.run(20_000);
  expect(await prepare('snapshot list db')).toMatch(/^before-upgrade .* in 3 days +ready/m);
  expect(await prepare('snapshot warn-after 3d')).toContain('older than 3 days');
  await rest();
});
