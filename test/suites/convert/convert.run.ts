// `vm import --convert` with a real daemon, the real virt-v2v, and the guest of guest.sh.

import { copyFileSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFailed, onTestFinished } from 'vitest';
import { launchBrowser, violations } from '../../e2e/support/browser.ts';
import { patienceMs, RealCluster } from '../../e2e/support/real-cluster.ts';
import { runCaptured } from '../../machine/cli/run-cli.ts';

const host = 'host-1';
const cluster = new RealCluster();
const file = (name: string) => join(cluster.folder, name);
const ask = (line: string) => cluster.ask(host, ...line.split(' '));
const shown = (vm: string) => cluster.api(host).vm(vm);
const patiently = { timeout: 3 * patienceMs, interval: 2000 };

/** In this process, which has no limit of its own on the time of a command. */
const run = (line: string) => runCaptured(['--socket', cluster.socket(host), ...line.split(' ')]);

function vmx(displayName: string, more: Record<string, string> = {}): string {
  const keys = {
    'config.version': 8,
    displayName,
    guestOS: 'debian12-64',
    memSize: 512,
    'scsi0.present': 'TRUE',
    'scsi0.virtualDev': 'pvscsi',
    'scsi0:0.present': 'TRUE',
    'scsi0:0.fileName': 'system.vmdk',
    'scsi0:1.present': 'TRUE',
    'scsi0:1.fileName': 'data.vmdk',
    ...more,
  };
  const path = file(`${displayName}.vmx`);
  writeFileSync(
    path,
    Object.entries(keys)
      .map(([key, value]) => `${key} = "${value}"\n`)
      .join(''),
  );
  return path;
}

async function bootsUntil(vm: string, text: string): Promise<void> {
  const { id } = await shown(vm);
  await ask(`vm start ${vm}`);
  await expect.poll(() => cluster.said(host, id), patiently).toContain(text);
}

/** virt-v2v and its children, which have this daemon's appliance in their environment. */
function converters(): { name: string; uid: number }[] {
  return readdirSync('/proc').flatMap((pid) => {
    try {
      if (
        !readFileSync(`/proc/${pid}/environ`, 'utf8').includes(`LIBGUESTFS_PATH=${cluster.folder}/`)
      )
        return [];
      return {
        name: readFileSync(`/proc/${pid}/comm`, 'utf8').trim(),
        uid: statSync(`/proc/${pid}`).uid,
      };
    } catch {
      return [];
    }
  });
}

beforeAll(async () => {
  const timings = '{leaseDuration: 40s, suspectAfter: 20s, failAfter: 30s, componentTimeout: 20s}';
  await cluster.start(1, (config) => `${config}timings: ${timings}\n`);
  await ask('policy default single');
  for (const name of ['system.vmdk', 'data.vmdk'])
    copyFileSync(`build/vmware-guest/${name}`, file(name));
});
afterAll(() => cluster.end());

it('boots a guest that had neither virtio drivers nor a boot entry', async () => {
  onTestFailed(() => console.log(readFileSync(cluster.log(host), 'utf8')));
  const mac = '00:50:56:80:00:07';
  const card = {
    'ethernet0.present': 'TRUE',
    'ethernet0.virtualDev': 'vmxnet3',
    'ethernet0.pciSlotNumber': '192',
    'ethernet0.address': mac,
  };
  const source = vmx('db', { firmware: 'efi', ...card });
  const { out, err } = await run(`vm import ${source} --map-network user --convert`);
  expect(out, err).toContain(
    'Its disks and network cards are now virtio. It has a new UEFI boot entry.',
  );
  expect(converters()).toEqual([]);
  expect((await shown('db')).spec.nics).toMatchObject([{ mac, model: 'virtio' }]);

  await ask('vm set db --nic nic0,user,restrict=yes');
  await bootsUntil('db', 'login:');
  const inGuest = async (command: string) => (await run(`vm agent db exec -- ${command}`)).out;
  await expect.poll(() => inGuest('cat /data/note'), patiently).toBe('from the second disk\n');
  expect(await inGuest('cat /etc/fstab')).toContain('/dev/vdb /data');
  expect(await inGuest('ip link show ens192')).toContain(mac);
  const network = '/etc/systemd/network/80-dhcp.network';
  expect(await inGuest(`cat ${network}`)).toBe(readFileSync(`guest/debian/root${network}`, 'utf8'));
  await ask('vm stop db --force');
});

it('does not find the root of that guest without a conversion', async () => {
  await ask(`vm import ${vmx('plain')} --disk-bus virtio`);
  await bootsUntil('plain', 'Gave up waiting for root file system device');
  await ask('vm stop plain --force');
});

it('converts the guest of a wave once, and passes its static address on', async () => {
  const source = vmx('waved', { 'ethernet0.present': 'TRUE', firmware: 'efi' });
  const address = '{address: 192.0.2.5/24, gateway: 192.0.2.1, dns: [192.0.2.2]}';
  const entry = `{source: ${source}, wave: 1, convert: true, staticIp: {nic0: ${address}}}`;
  writeFileSync(file('move.yaml'), `networks: {"*": user}\nvms: [${entry}]\n`);
  const { out, err } = await run(`vm import --file ${file('move.yaml')}`);
  expect(out, err).toContain('Its disks and network cards are now virtio.');
  // virt-v2v has accepted the option, and uses it only for Windows.
  expect(out).toContain('The static addresses were not set, because the guest is not Windows.');
  expect((await run(`vm import --file ${file('move.yaml')}`)).out).toContain('1 imported before.');
  expect((await shown('waved')).spec.snapshots).toMatchObject([{ name: 'before-convert' }]);
  await ask('vm remove waved --yes');
});

it('ends the jailed tool with the daemon, and reverts the VM', async () => {
  await ask('vm create killed --memory 96M --boot disk --disk size=8M,bus=sata');
  await cluster.api(host).call('POST /v1/vms/:vm/convert', { vm: 'killed' });
  await expect
    .poll(() => converters().map(({ name }) => name), patiently)
    .toContain('qemu-system-x86');
  expect(converters().filter(({ uid }) => uid === 0)).toEqual([]);
  await cluster.killDaemon(host);
  await expect.poll(converters, patiently).toEqual([]);
  await cluster.boot(host);
  await expect
    .poll(async () => (await shown('killed')).spec.snapshots, patiently)
    .toMatchObject([{ state: 'ready' }]);
});

it('says in the web UI why a disk without a system cannot be converted', async () => {
  writeFileSync(file('1.conf'), 'name: blank\nmemory: 128\nsata0: local:vm-1-disk-0,size=8M\n');
  writeFileSync(file('blank.raw'), Buffer.alloc(8 * 2 ** 20, 1));
  const { url } = await cluster.json<{ url: string }>(host, 'ui', '--enable');
  const browser = await launchBrowser();
  onTestFinished(() => browser.close());
  const page = await browser.newPage();
  page.setDefaultTimeout(patienceMs);
  const press = (name: string) => page.getByRole('button', { name, exact: true }).click();
  await page.goto(url);
  await page.getByRole('link', { name: 'VMs' }).first().click();
  await press('Import VM');
  await page.getByLabel('Definition').setInputFiles(file('1.conf'));
  await page.getByLabel('Disk (sata0)').setInputFiles(file('blank.raw'));
  await page.getByLabel('Convert to virtio').check();
  await press('Import');
  await page.getByText('inspection could not detect').first().waitFor();
  expect((await shown('blank')).spec.disks).toMatchObject([{ name: 'disk0', bus: 'sata' }]);

  await press('Convert to virtio');
  await press('Convert');
  await page.getByText('Opening the source').first().waitFor();
  expect(await violations(page)).toEqual([]);
  const { tasks } = await cluster.api(host).call('GET /v1/tasks');
  await ask(`task cancel ${tasks.find(({ state }) => state === 'running')?.id}`);
  await expect.poll(async () => (await shown('blank')).spec.snapshots, patiently).toBeUndefined();
  expect(converters()).toEqual([]);
});
