// The examples of the pages about images, imports, the command line and the API.

import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import { MiB } from '../../support/cluster.ts';
import { VmwareFolder } from '../../support/import/vmware-folder.ts';
import { addLibraryImage } from '../../support/library-image.ts';
import { agentEndsWith } from '../../support/scripted-agent.ts';
import { testFolder } from '../cli/run-cli.ts';
import { manual } from './manual.ts';
import { acceptUploads } from './uploads.ts';

const small = '--memory 2G --disk 20G --nic bridge=br0';

function emptyImage(path: string, size: string): string {
  mkdirSync(dirname(path), { recursive: true });
  execFileSync('qemu-img', ['create', '-q', '-f', 'qcow2', path, size]);
  return path;
}

it('operating/images.md', async () => {
  const name = 'debian-13-generic-amd64.qcow2';
  const paths = { [name]: emptyImage(join(testFolder(), name), '3G') };
  const page = await manual('operating/images.md', { paths });
  acceptUploads(page);
  await page.rest();
  await page.prepare('disk set-policy image:debian-13/disk0 single');
});

it('operating/shares.md', async () => {
  const { cluster, prepare, rest } = await manual('operating/shares.md');
  await addLibraryImage(cluster);
  agentEndsWith(0);
  await rest();
  expect(await prepare('share resize files +50GiB')).toContain('has 150GiB');
});

const proxmoxVm = `agent: 1
boot: order=scsi0
cores: 2
memory: 4096
name: wiki
net0: virtio=BC:24:11:0A:0B:0C,bridge=vmbr0,firewall=1
ostype: l26
scsi0: nas:100/vm-100-disk-0.qcow2,size=1G
scsihw: virtio-scsi-single
usb0: host=0529:0001
`;

it('operating/import.md', async () => {
  const [definitions, nas] = [testFolder(), testFolder()];
  writeFileSync(join(definitions, '100.conf'), proxmoxVm);
  emptyImage(join(nas, 'images/100/vm-100-disk-0.qcow2'), '1G');
  const paths = { '/etc/pve/qemu-server': definitions, '/mnt/nas': nas };
  const page = await manual('operating/import.md', { paths });
  acceptUploads(page);
  await page.rest();
});

it('operating/vmware.md', async () => {
  const datastore = testFolder();
  const web = new VmwareFolder(datastore, 'web', 4 * MiB);
  web.settings = {
    'ethernet0.present': 'TRUE',
    'ethernet0.networkName': 'VM Network',
    'ethernet0.virtualDev': 'vmxnet3',
    'ethernet0.pciSlotNumber': '192',
    'ethernet0.addressType': 'vpx',
    'ethernet0.generatedAddress': '00:50:56:80:00:07',
  };
  web.attach('web.vmdk');
  const page = await manual('operating/vmware.md', {
    paths: { '/mnt/datastore': datastore },
  });
  acceptUploads(page);
  await page.rest();
});

it('operating/convert.md', async () => {
  const datastore = testFolder();
  new VmwareFolder(datastore, 'db', 4 * MiB);
  const page = await manual('operating/convert.md', { paths: { '/mnt/datastore': datastore } });
  acceptUploads(page);
  await page.rest();
});

it('operating/other-tools.md', async () => {
  const { prepare, rest } = await manual('operating/other-tools.md');
  await prepare('vm create debian --memory 2G --disk 1G --nic bridge=br0 --ip dhcp --template');
  await rest();
});

it('operating/command-line.md', async () => {
  const { prepare, rest } = await manual('operating/command-line.md');
  for (const name of ['db', 'web1', 'web2']) await prepare(`vm create ${name} ${small}`);
  expect(await prepare('vm start db web1 web2')).toMatch(/VM db is.*VM web1 is.*VM web2 is/s);
  expect(await prepare('vm stop --select name:web* --dry-run')).toContain('Nothing was changed');
  await rest();
});

it('operating/api.md', async () => {
  const { prepare, rest } = await manual('operating/api.md');
  await prepare(`vm create web ${small}`);
  await prepare('vm start web --on h1');
  await prepare('vm migrate web --to h2');
  await rest();
  expect(await prepare('task list --kind vm.migrate')).toMatch(/from h1 to h2 +succeeded/);
});

it('operating/automation.md', async () => {
  const { prepare, rest } = await manual('operating/automation.md');
  await prepare(
    'vm create web --memory 1G --disk 1G --nic bridge=br0 --ip 192.0.2.50/24 --tags prod',
  );
  await prepare('vm start web --on h2');
  await rest();
});
