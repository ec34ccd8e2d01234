// One machine boots the installer by PXE with BIOS, and is used through its serial console. The steps build on each other.

import { afterAll, afterEach, beforeAll, expect, it } from 'vitest';
import { here } from '../package/support/machine.ts';
import { BlankMachine } from './blank-machine.ts';
import { Site } from './site.ts';

const site = new Site();
const serials = ['OLD', 'STORE', 'MD', 'LVM', 'LUKS'];
const machine = new BlankMachine(site, {
  ...{ number: 11, firmware: 'bios', bus: 'virtio-blk-pci' },
  ...{ serials, ports: 1, hasTpm: false },
});
const [enter, down, tab] = ['\r', '\u001b[B', '\t'];
const files = serials.map((serial) => machine.file(serial)).join(' ');
const lastWrites = () => here.sh(`stat --format %y ${files}`);

async function answer(question: RegExp, keys: string): Promise<void> {
  await machine.shows(question);
  // The buttons are drawn last.
  await machine.shows(/<(Ok|Back)>/);
  await machine.type(keys);
}

/** Resolves with the status and the output of a line in the installer's shell. */
async function inShell(line: string): Promise<{ status: number; output: string }> {
  await machine.type(`${line}; echo "status=$?."${enter}`);
  const output = await machine.shows(/status=\d+\./);
  return { status: Number(/(\d+)\.$/.exec(output)?.[1]), output };
}

function installOn(serial: string, address = '192.0.2.11/24') {
  const host = `{name: h1, drives: ${serial}, ports: ${machine.macs[0]}, address: ${address}}`;
  const text = `cluster: {firstHost: h1}\\nrootPassword: a password\\nhosts: ${host}`;
  return inShell(`printf '${text}' >a.yaml; holdfast installer start a.yaml`);
}

beforeAll(async () => {
  await site.open();
  await machine.powerOn();
});

afterEach(({ task }) => {
  if (task.result?.state === 'fail') console.log(machine.console().slice(-3000));
});

afterAll(async () => {
  await machine.powerOff();
  await site.close();
});

it('shows its menu on the monitor and on the serial console', async () => {
  await answer(/Install a host/, `${down}${down}${enter}`);
  await machine.shows(/root@installer/);
  await machine.photograph('menu');
});

it('keeps all drives read-only', async () => {
  expect((await inShell('mkswap /dev/vda')).status).not.toBe(0);
});

it('refuses each drive that has or may have a store, and a bad file, and writes nothing', async () => {
  // The store is a host's main device on a partition, and a data device elsewhere. OLD has all layers, and no store.
  const preparation = `mkdir -p old/etc main/data/store/registers device
    touch device/holdfast-device
    fill() { mkfs.ext4 -q -d $1 $2 16M; }
    mirror() { mdadm -CR /dev/md$1 -l1 -n2 -e1.2 --bitmap=none $2 missing; }
    group() { vgcreate $1 $2 && lvcreate -y -L 32M -n data $1; }
    blockdev --setrw /dev/vd?
    echo ,200M | sfdisk -q /dev/vda && udevadm settle && mirror 1 /dev/vda1 && group old /dev/md1 && fill old /dev/old/data
    echo ,200M | sfdisk -q /dev/vdb && udevadm settle && fill main /dev/vdb1
    mirror 2 /dev/vdc && fill device /dev/md2
    group vg /dev/vdd && fill device /dev/vg/data
    echo x | cryptsetup luksFormat --pbkdf pbkdf2 --pbkdf-force-iterations 1000 /dev/vde
    udevadm settle && vgchange -an && mdadm --stop --scan
    blockdev --flushbufs --setro /dev/vd?`;
  for (const line of preparation.split(/\n +/))
    expect(await inShell(line)).toMatchObject({ status: 0 });
  const before = await lastWrites();
  const refusal = (text: string) => ({ status: 1, output: expect.stringContaining(text) });
  for (const serial of ['STORE', 'MD', 'LVM'])
    expect(await installOn(serial)).toEqual(refusal(`serial ${serial}) holds a Holdfast store`));
  expect(await installOn('LUKS')).toEqual(refusal('it has an encrypted volume'));
  expect(await installOn('OLD', '192.0.2.11')).toEqual(
    refusal('a.yaml:3: hosts.address: expected'),
  );
  expect(await lastWrites()).toBe(before);
});

it('installs by questions, over an old system in md and LVM', async () => {
  await machine.type(`exit${enter}`);
  await answer(/Install a host/, enter);
  await answer(/Choose the drive/, `${down} ${enter}`);
  await answer(/holds a Holdfast/, enter);
  await answer(/Choose the drive/, ` ${down} ${enter}`);
  await answer(/The name of this host/, `h1${enter}`);
  await answer(/Choose the port/, ` ${enter}`);
  await answer(/The fixed address/, `192.0.2.11${enter}`);
  await answer(/Expected an IP address/, enter);
  await answer(/The fixed address/, `/24${enter}`);
  await answer(/The default gateway/, `192.0.2.1${enter}`);
  await answer(/name servers/, enter);
  await answer(/Change any of these/, enter);
  await answer(/The password of root/, `a password${enter}`);
  await answer(/Type it again/, `a password${enter}`);
  await answer(/What does this host do/, enter);
  await answer(/The name of the cluster/, enter);
  await answer(/Erases +\/dev\/vda/, `${tab}${enter}`);
  await machine.shows(/press Enter to reboot/);
  await machine.type(enter);
});

it('boots, shows the web UI, and takes the password', async () => {
  await machine.shows(/Web UI: https:\/\/192\.0\.2\.11:7443\//);
  await machine.shows(/login: /);
  await machine.type(`root${enter}`);
  await machine.shows(/Password: /);
  await machine.type(`a password${enter}`);
  await machine.shows(/root@h1/);
  expect((await inShell('holdfast host list')).output).toMatch(/h1 +master/);
});
