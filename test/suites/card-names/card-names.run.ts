// Debian servers with static addresses are imported, and find their cards under the old names with unchanged disks.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, onTestFinished, test } from 'vitest';
import { run } from '../../../src/lab/program.ts';
import { bridgedLab } from '../../e2e/support/bridged-lab.ts';
import { patiently, showConsolesOnFailure, sshCommand } from '../../e2e/support/debian-guest.ts';
import { VmwareFolder } from '../../support/import/vmware-folder.ts';

/** The last bytes of the addresses that guest.sh gives these names. */
const addresses = {
  ens192: 192,
  ens224: 224,
  ens18: 18,
  enp6s18: 68,
  enp1s0: 10,
  enp7s0: 70,
  eno5: 5,
};
const macOf = (index) => `00:50:56:80:00:0${index}`;

async function vmx(folder, disk) {
  const vm = new VmwareFolder(folder, 'old', 2 ** 30);
  await run(['cp', '--sparse=always', disk, vm.at('old-flat.vmdk')]);
  for (const [index, pciSlotNumber] of [192, 224].entries()) {
    const card = { present: 'TRUE', virtualDev: 'vmxnet3', address: macOf(index), pciSlotNumber };
    for (const [key, value] of Object.entries(card)) vm.settings[`ethernet${index}.${key}`] = value;
  }
  vm.attach('old.vmdk');
  return vm.vmx;
}

function written(path, text) {
  writeFileSync(path, text);
  return path;
}

const proxmox = (machine) => (folder, disk) =>
  written(
    join(folder, '100.conf'),
    `name: old\nostype: l26\nmachine: ${machine}\nmeta: creation-qemu=8.1.5,ctime=1\nscsihw: virtio-scsi-pci
boot: order=scsi0\nscsi0: ${disk},format=raw\nnet0: virtio=${macOf(0)},bridge=vmbr0\n`,
  );

function libvirt(folder, disk) {
  const places = ["address bus='0x01' slot='0'", "acpi index='5'", "address bus='0x07' slot='0'"];
  const cards = places.map(
    (place, index) =>
      `<interface type='network'><mac address='${macOf(index)}'/><model type='virtio'/><${place}/></interface>`,
  );
  return written(
    join(folder, 'old.xml'),
    `<domain><name>old</name><memory unit='MiB'>512</memory><os><type machine='q35'>hvm</type></os><devices>
    <disk type='file'><driver type='raw'/><source file='${disk}'/><target dev='vda' bus='virtio'/></disk>
    ${cards.join('')}</devices></domain>`,
  );
}

async function imported(signal, release, define, names) {
  const guest = fileURLToPath(new URL(`../../../build/card-names/${release}`, import.meta.url));
  const lab = await bridgedLab(signal);
  const [via, other] = lab.cluster.hosts;
  const holdfast = (line) => lab.holdfast(via, ...line.split(' '));
  const show = async () => JSON.parse(await holdfast('--output json vm show old'));
  const ssh = (script, name = names[0]) =>
    lab.onClient(...sshCommand(lab.folder, 'no', script, `root@192.0.2.${addresses[name]}`));
  async function answers() {
    for (const [index, name] of names.entries()) {
      const mac = () => ssh(`cat /sys/class/net/${name}/address`, name);
      await expect.poll(mac, patiently).toBe(`${macOf(index)}\n`);
    }
    return ssh('cat /proc/sys/kernel/random/boot_id');
  }
  await run(['cp', '-p', join(guest, 'key'), lab.folder]);
  const file = await define(lab.folder, join(guest, 'disk.raw'));
  await lab.holdfast(via, 'vm', 'import', file, '--map-network', 'br0');
  onTestFinished(showConsolesOnFailure(lab, (await show()).id));
  await holdfast('vm start old');
  const target = (await show()).host === other.name ? lab.cluster.hosts[2] : other;
  return { holdfast, show, ssh, answers, target };
}

test.for([
  ['bookworm', 'VMware', vmx, ['ens192', 'ens224']],
  ['trixie', 'VMware', vmx, ['ens192', 'ens224']],
  ['trixie', "Proxmox's i440fx", proxmox('pc'), ['ens18']],
  ['bookworm', "Proxmox's q35", proxmox('q35'), ['enp6s18']],
  ['trixie', 'libvirt', libvirt, ['enp1s0', 'eno5', 'enp7s0']],
])(
  '%s from %s keeps its names in hot-plug, a migration and a failover',
  async ([release, , define, names], { signal }) => {
    const { holdfast, show, ssh, answers, target } = await imported(signal, release, define, names);
    const boot = await answers();

    const last = names.length - 1;
    await holdfast(`vm set old --remove-nic nic${last}`);
    await expect.poll(show, patiently).toMatchObject({ pending: [] });
    await holdfast(`vm set old --add-nic bridge=br0,mac=${macOf(last)},guest-name=${names[last]}`);
    await holdfast('vm set old --add-nic bridge=br0');
    await holdfast('disk add old 64MiB');
    const unnamed = `enp${32 + names.length}s0`;
    await expect.poll(() => ssh('ls /sys/class/net'), patiently).toContain(unnamed);
    await expect.poll(() => ssh('lsblk'), patiently).toContain(' 64M ');
    expect(await answers()).toBe(boot);

    await holdfast(`vm migrate old --to ${target.name}`);
    expect(await answers()).toBe(boot);
    await holdfast('disk remove old/disk1 --yes');
    expect(await ssh('lsblk')).not.toContain(' 64M ');

    await expect.poll(show, patiently).toMatchObject({ protection: { status: 'protected' } });
    await target.crash();
    expect(await answers()).not.toBe(boot);
    expect(await ssh('ls /sys/class/net')).toContain(unnamed);
  },
);
