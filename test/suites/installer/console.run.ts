// One machine boots the installer by PXE with Secure Boot, and is used through its serial console on COM2. The steps build on
// each other.

import { afterAll, afterEach, beforeAll, expect, it } from 'vitest';
import { here } from '../package/support/machine.ts';
import { BlankMachine } from './blank-machine.ts';
import { Site, serverAddress } from './site.ts';

const site = new Site();
/** Two volumes of a RAID controller, and what two paths to one drive report. */
const scsi = {
  OLD: { serial: 'CONTROLLER', wwn: '0x5000c500aaaaaaaa' },
  ESX: { serial: 'CONTROLLER', wwn: '0x5000c500bbbbbbbb' },
  PATH1: { serial: 'TWIN', wwn: '0x5000c500cccccccc' },
  PATH2: { serial: 'TWIN', wwn: '0x5000c500cccccccc' },
};
const serials = [...Object.keys(scsi), 'STORE', 'MD', 'LVM', 'LUKS', 'OSD'];
const machine = new BlankMachine(site, {
  ...{ number: 11, firmware: 'secure-boot', bus: 'virtio-blk-pci' },
  ...{ serials, scsi, isOnCom2: true, ports: 2, hasTpm: false },
});
const biosMachine = new BlankMachine(site, {
  ...{ number: 12, firmware: 'bios', bus: 'virtio-blk-pci' },
  ...{ serials: [], ports: 1, hasTpm: false },
});
const kernelOptions = 'console=ttyS1,115200 ivrs_ioapic[32]=00:14.0';
const [enter, down, tab, erase] = ['\r', '\u001b[B', '\t', '\u007f'];
const refusal = (text: string) => ({ status: 1, output: expect.stringContaining(text) });
/** The paths of the drives, in the order of the installer's lists. */
let listed: string[] = [];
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

async function outputOf(line: string): Promise<string> {
  const result = await inShell(line);
  expect(result).toEqual({ status: 0, output: expect.any(String) });
  return result.output;
}

/** Linux names SCSI drives in the order in which they answer. QEMU numbers their targets in the order of `scsi`. */
async function pathOf(drive: string): Promise<string> {
  const target = Object.keys(scsi).indexOf(drive);
  const link = target < 0 ? `by-id/virtio-${drive}` : `by-path/*-scsi-0:0:${target}:0`;
  return /\/dev\/[sv]d[a-z]/.exec(await outputOf(`realpath /dev/disk/${link}`))?.[0] as string;
}

async function logIn(): Promise<void> {
  await machine.shows(/login: /);
  await machine.type(`root${enter}`);
  await machine.shows(/Password: /);
  await machine.type(`a password${enter}`);
  await machine.shows(/root@h1/);
}

function installOn(serial: string, address = '192.0.2.11/24') {
  const host = `{name: h1, drives: ${serial}, ports: ${machine.macs[0]}, address: ${address}}`;
  const text = `cluster: {firstHost: h1}\\nrootPassword: a password\\nhosts: ${host}`;
  return inShell(`printf '${text}' >a.yaml; holdfast installer start a.yaml`);
}

beforeAll(async () => {
  await site.open(kernelOptions);
  await machine.powerOn();
});

afterEach(({ task }) => {
  if (task.result?.state === 'fail') console.log(machine.console().slice(-3000));
});

afterAll(async () => {
  await machine.powerOff();
  await biosMachine.powerOff();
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
  const [old, esx] = [await pathOf('OLD'), await pathOf('ESX')];
  // The store is a host's main device on a partition, and a data device elsewhere. OLD has all layers, and no store.
  const preparation = `mkdir -p old/etc main/data/store/registers device
    touch device/holdfast-device
    fill() { mkfs.ext4 -q -d $1 $2 16M; }
    mirror() { mdadm -CR /dev/md$1 -l1 -n2 -e1.2 --bitmap=none $2 missing; }
    group() { vgcreate $1 $2 && lvcreate -y -L 32M -n data $3 $1; }
    blockdev --setrw /dev/[sv]d?
    echo ,200M | sfdisk -q ${old} && udevadm settle && mirror 1 ${old}1 && group old /dev/md1 && fill old /dev/old/data
    echo ,200M,AA31E02A-400F-11DB-9590-000C2911D1B8 | sfdisk -q --label gpt ${esx}
    echo ,200M | sfdisk -q /dev/vda && udevadm settle && fill main /dev/vda1
    mirror 2 /dev/vdb && fill device /dev/md2
    group vg /dev/vdc && fill device /dev/vg/data
    group osd /dev/vde --addtag=ceph.osd_id=0
    echo x | cryptsetup luksFormat --pbkdf pbkdf2 --pbkdf-force-iterations 1000 /dev/vdd
    udevadm settle && vgchange -an && mdadm --stop --scan
    blockdev --flushbufs --setro /dev/[sv]d?`;
  for (const line of preparation.split(/\n +/)) await outputOf(line);
  const before = await lastWrites();
  for (const serial of ['STORE', 'MD', 'LVM'])
    expect(await installOn(serial)).toEqual(refusal(`serial ${serial}) holds a Holdfast store`));
  expect(await installOn('LUKS')).toEqual(refusal('it has an encrypted volume'));
  expect(await installOn(scsi.OLD.wwn, '192.0.2.11')).toEqual(
    refusal('a.yaml:3: hosts.address: expected'),
  );
  expect(await lastWrites()).toBe(before);
});

it('names drives that share a serial number by their WWNs, and shows what drives hold', async () => {
  const { output } = await inShell('holdfast installer hardware');
  const rows = [...output.matchAll(/^(\/dev\/\w+) +(\S+) +17 ?GiB.*/gm)];
  listed = rows.map(([, path]) => path as string);
  const rowOf = (path: string) => rows[listed.indexOf(path)]?.[0];
  expect(rowOf(await pathOf('OLD'))).toMatch(/CONTROLLER .* RAID/);
  expect(rowOf(await pathOf('ESX'))).toMatch(/CONTROLLER .* VMFS/);
  expect(rowOf(await pathOf('OSD'))).toContain('Ceph');
  expect(output).toContain(`by its WWN: ${scsi.OLD.wwn}`);
  expect(output).toContain('may be the same drive as');
  const before = await lastWrites();
  expect(await installOn('CONTROLLER')).toEqual(refusal('this name; use one of 0x5000c500'));
  expect(await installOn(scsi.PATH1.wwn)).toEqual(refusal('may be paths to one drive'));
  const { output: checked } = await installOn(`[${scsi.ESX.wwn}, STORE]`);
  expect(checked).toMatch(/WWN 0x5000c500b+, .*which holds VMFS[^]*STORE\) holds a Holdfast store/);
  expect(await lastWrites()).toBe(before);
});

it('installs by questions on a mirror and an LACP bond, over VMFS and an old system in md and LVM', async () => {
  const rowOf = async (drive: string) => listed.indexOf(await pathOf(drive));
  const [store, twins, mirror] = [
    [await rowOf('STORE')],
    [await rowOf('PATH1'), await rowOf('PATH2')],
    [await rowOf('OLD'), await rowOf('ESX')],
  ];
  const toggling = (...rows: number[]): string =>
    `${listed.map((_, row) => (rows.includes(row) ? ' ' : '')).join(down)}${enter}`;
  await machine.type(`exit${enter}`);
  await answer(/Install a host/, enter);
  await answer(/Choose the drive/, toggling(...store));
  await answer(/holds a Holdfast/, enter);
  await answer(/Choose the drive/, toggling(...store, ...twins));
  await answer(/two paths/, enter);
  await answer(/Choose the drive/, toggling(...twins, ...mirror));
  await answer(/The name of this host/, `h1${enter}`);
  await answer(/Choose the port/, ` ${down} ${enter}`);
  await answer(/Does the switch have/, `${down}${enter}`);
  await answer(/The fixed address/, `192.0.2.11${enter}`);
  await answer(/Expected an IP address/, enter);
  await answer(/The fixed address/, `/24${enter}`);
  await answer(/The default gateway/, `192.0.2.255${enter}`);
  await answer(/is the broadcast address/, enter);
  await answer(/The default gateway/, `${erase.repeat(3)}1${enter}`);
  await answer(/name servers/, enter);
  await answer(/Change any of these/, enter);
  await answer(/The password of root/, `a password${enter}`);
  await answer(/Type it again/, `a password${enter}`);
  await answer(/What does this host do/, enter);
  await answer(/The name of the cluster/, enter);
  await answer(/Erases +\/dev\/sd[^]*VMFS[^]*802\.3ad/, `${tab}${enter}`);
  const outcome = await machine.shows(/press Enter to reboot|Press Enter for the menu/);
  expect(outcome).toContain('The installation is complete');
  // As a firmware that keeps files of its own on the ESP that it boots from.
  await here.sh(`mmd -i ${machine.file('ESX')}@@2M ::EFI/Vendor`);
  await machine.type(enter);
});

it('boots, shows the web UI, and takes the password', async () => {
  await machine.shows(/Web UI: https:\/\/192\.0\.2\.11:7443\//);
  await logIn();
  expect((await inShell('holdfast host list')).output).toMatch(/h1 +master/);
  await machine.photograph('console-installed');
  // Emulated, the daemon would take half of the processor.
  await outputOf('systemctl disable --now holdfast');
});

it('has the bond, which carries traffic without an LACP partner too', async () => {
  expect(await outputOf('cat /proc/net/bonding/bond0')).toMatch(
    /802\.3ad[^]*LACP rate: fast([^]*Slave Interface){2}/,
  );
  await outputOf(`ping -c 1 -w 60 ${serverAddress}`);
});

it("has undone the firmware's write to one drive of the ESP", async () => {
  await outputOf('systemctl start boot-efi.mount');
  expect(await outputOf('journalctl -b -o cat -u "systemd-fsck@*" | cat')).toContain('Copying the');
  await here.sh(`cmp -i 2M -n 511M ${machine.file('OLD')} ${machine.file('ESX')}`);
});

it('boots from the second drive with its kernel arguments, after GRUB was renewed', async () => {
  await outputOf('rm /boot/efi/EFI/*/grubx64.efi');
  await outputOf('DEBIAN_FRONTEND=noninteractive dpkg-reconfigure grub-efi-amd64');
  // A damaged boot loader on one drive must not be copied to the other.
  await outputOf('umount /boot/efi && sync');
  await here.sh(`mdel -i ${machine.file('OLD')}@@2M ::EFI/debian/grubx64.efi`);
  expect(await inShell('holdfast-sync-esp /dev/md/esp')).toEqual(refusal('loader is damaged'));
  await outputOf('sync');
  await machine.powerOff();
  await machine.powerOn({ without: 'OLD' });
  await logIn();
  expect(await outputOf('cat /proc/mdstat')).toMatch(/\[(_U|U_)\]/);
  expect(await outputOf('cat /proc/cmdline')).toContain(kernelOptions);
  await outputOf('systemctl start boot-efi.mount');
  await machine.powerOff();
});

it('boots by PXE with BIOS too, as far as the download of the image', async () => {
  site.requested.length = 0;
  await biosMachine.powerOn();
  await biosMachine.until('it asks for the image', async () =>
    site.requested.includes('holdfast-installer.iso'),
  );
});
