// Which PCI and USB devices a host offers, and why it keeps the others.

import { describe, expect, test } from 'vitest';
import type { PoolMember } from '../../../../src/model/passthrough/host-device.ts';
import { HostPassthrough } from '../../../../src/qemu/passthrough/host-passthrough.ts';
import { clock, log } from '../../../support/guests.ts';
import { compileGuard, tempFolder } from '../support.ts';
import { FakeSystem, pciMember, usbMember } from './fake-system.ts';

const guardPath = compileGuard();
const card = '0000:01:00.0';

function list({ root }: FakeSystem, members: PoolMember[] = [], disks: string[] = []) {
  const options = { host: 'h1', runDir: tempFolder(), guardPath, clock, log, systemRoot: root };
  const passthrough = new HostPassthrough(options, () => []);
  passthrough.setMembers(members);
  passthrough.protectDisks(() => disks);
  return passthrough.list();
}

async function obstacles(...what: Parameters<typeof list>): Promise<Record<string, string | null>> {
  const texts = (await list(...what)).map(({ address, obstacle }) => [
    address,
    obstacle && `${obstacle.kind}: ${obstacle.detail}`,
  ]);
  return Object.fromEntries(texts);
}

test('a GPU is listed with its name and its audio function, and does not reach the outside', async () => {
  const system = new FakeSystem();
  system.pci(card, { kind: 'vga', ids: '10DE:2204', group: 7, driver: 'nouveau' });
  system.pci('0000:01:00.1', { kind: 'audio', ids: '10DE:1AEF', group: 8, canReset: false });
  system.pci('0000:00:01.0', { kind: 'bridge', group: 7 });
  system.write(
    '/usr/share/misc/pci.ids',
    '# List of PCI ids\n10de  NVIDIA\n# a remark\n\t2204  GA102\n10df  Emulex\n\t1aef  Other\n',
  );
  const [bridge, gpu, audio] = await list(system);
  expect(gpu).toEqual({
    bus: 'pci',
    address: card,
    vendor: '10de',
    product: '2204',
    name: 'NVIDIA GA102',
    deviceClass: 'display',
    driver: 'nouveau',
    iommuGroup: 7,
    functions: ['0000:01:00.1'],
    reachesOutside: false,
    obstacle: null,
    usedBy: null,
  });
  expect(audio).toMatchObject({
    name: 'NVIDIA 1aef',
    obstacle: { detail: `it is passed together with ${card}` },
  });
  expect(bridge?.obstacle?.kind).toBe('infrastructure');

  system.pci('0000:01:00.2', { kind: 'xhci', group: 7 });
  expect((await list(system))[1]).toMatchObject({ reachesOutside: true, obstacle: null });
});

test("names come from udev's list if there is no other", async () => {
  const system = new FakeSystem();
  system.pci(card, { kind: 'nvme' });
  const hwdb =
    '# systemd\npci:v00001B36*\n ID_VENDOR_FROM_DATABASE=Red Hat\n\npci:v00001B36d00000010*\n ID_MODEL_FROM_DATABASE=NVMe\n';
  system.write('/lib/udev/hwdb.d/20-pci-vendor-model.hwdb', hwdb);
  expect(await list(system)).toMatchObject([{ name: 'Red Hat NVMe', reachesOutside: true }]);
});

test('a device needs an IOMMU group of its own, and a reset', async () => {
  const system = new FakeSystem();
  system.pci('0000:00:02.0', { kind: 'nvme', group: null });
  system.pci('0000:00:03.0', { kind: 'nvme', canReset: false });
  system.pci('0000:00:1f.0', { kind: 'isa', group: 9 });
  system.pci('0000:00:1f.6', { kind: 'ethernet', group: 9 });
  system.pci(card, { kind: 'nvme', canReset: false });
  system.pci('0000:02:00.0', { kind: 'ethernet', files: { virtfn0: '' } });
  system.pci('0000:02:00.1', { kind: 'ethernet' });
  system.pci('0000:02:00.2', { kind: 'ethernet', files: { physfn: '' } });
  expect(await obstacles(system)).toEqual({
    '0000:00:02.0': 'no-iommu: it is in no IOMMU group: the IOMMU is off or missing',
    '0000:00:03.0': 'no-reset: 0000:00:03.0 cannot be reset between two guests',
    '0000:00:1f.0': 'infrastructure: it is a bridge, or a part of the chipset',
    '0000:00:1f.6': 'shared-group: IOMMU group 9 also has 0000:00:1f.0',
    [card]: null, // its bus can be reset
    '0000:02:00.0': 'in-use: 0000:02:00.0 has virtual functions, which can be passed instead',
    '0000:02:00.1': null,
    '0000:02:00.2': null,
  });
  system.write('/sys/kernel/security/lockdown', 'none [integrity] confidentiality\n');
  expect((await obstacles(system))[card]).toMatch(/^no-reset: the kernel is in lockdown/);
});

describe('the host keeps a controller whose drive', () => {
  const cases: [string, (system: FakeSystem, partition: string) => unknown][] = [
    ['is mounted at /', (system, partition) => system.mount(partition, '/')],
    ['is mounted at /btrfs', (system, partition) => system.mount(partition, '/btrfs', '0:31')],
    ['is a part of dm-0', (system, partition) => system.write(`${partition}/holders/dm-0`, '')],
    ['is swap', (system) => system.write('/proc/swaps', 'Filename Type\n/dev/sda1 partition\n')],
    ['is the disk of a VM', (system) => system.link('/dev/disk/by-id/vm', '/dev/sda1')],
    ['is in /etc/fstab', (system) => system.write('/etc/fstab', 'UUID=42 /srv ext4 nofail\n')],
    ['is in /etc/crypttab', (system) => system.write('/etc/crypttab', 'store UUID="42" none\n')],
    [
      'is behind a loop device',
      (system) => system.write('/sys/class/block/loop0/loop/backing_file', '/dev/sda1\n'),
    ],
  ];
  test.each(cases)('%s', async (reason, use) => {
    const system = new FakeSystem();
    const drive = system.drive(`${system.pci(card, { kind: 'nvme' })}/host0/block`, 'sda');
    const partition = system.drive(drive, 'sda1');
    system.link('/dev/disk/by-uuid/42', '/dev/sda1');
    system.write('/etc/fstab', '# UUID=42 /old ext4\n');
    const ask = () => obstacles(system, [], ['/dev/disk/by-id/vm', '/srv/image']);
    expect(await ask()).toEqual({ [card]: null });
    use(system, partition);
    expect(await ask()).toEqual({ [card]: `host-storage: sda1 ${reason}` });
  });

  test('is an NVMe namespace with multipathing, which is not below it in sysfs', async () => {
    const system = new FakeSystem();
    system.drive(`${system.pci(card, { kind: 'nvme' })}/nvme/nvme3`, 'nvme1c3n1');
    system.drive(`${system.pci('0000:02:00.0', { kind: 'nvme' })}/nvme/nvme1`, 'nvme1c1n10');
    const drive = system.drive('/sys/devices/virtual/nvme-subsystem/nvme-subsys1', 'nvme1n1');
    system.mount(system.drive(drive, 'nvme1n1p2'), '/');
    expect(await obstacles(system)).toEqual({
      [card]: 'host-storage: nvme1n1p2 is mounted at /',
      '0000:02:00.0': null,
    });
  });

  test('is a USB stick, and the stick too', async () => {
    const system = new FakeSystem();
    const stick = system.usb('1-2', { parent: system.pci(card, { kind: 'xhci' }) });
    system.mount(system.drive(`${stick}/1-2:1.0/host0/block`, 'sda'), '/boot');
    const mounted = 'host-storage: sda is mounted at /boot';
    expect(await obstacles(system)).toEqual({ [card]: mounted, '1-2': mounted });
  });

  test('cannot be examined', async () => {
    const system = new FakeSystem();
    system.drive(system.pci(card, { kind: 'nvme' }), 'sda');
    system.remove('/dev/sda');
    expect((await obstacles(system))[card]).toMatch(/^unknown: \/dev\/sda cannot be opened/);
    system.remove('/proc');
    expect((await obstacles(system))[card]).toMatch(
      /^unknown: it is unknown whether the host uses it/,
    );
  });
});

test('the host keeps the network cards that it uses', async () => {
  const system = new FakeSystem();
  const nic = (bus: number) => system.pci(`0000:0${bus}:00.0`, { kind: 'ethernet' });
  system.interface(nic(1), 'spare0');
  system.interface(nic(2), 'up0', '0x1003');
  system.write(`${system.interface(nic(3), 'leg0')}/upper_bond0`, '');
  system.interface(nic(4), 'lo'); // it has an address on every machine
  const moved = system.interface(nic(5), 'moved0');
  system.remove(moved, '/sys/class/net/moved0');
  expect(Object.values(await obstacles(system))).toEqual([
    null,
    'host-network: up0 is up',
    'host-network: leg0 belongs to bond0',
    'host-network: lo has an address',
    'host-network: its interface is in another network namespace',
  ]);
});

test('a device that a program has open is in use, unless it is an input device', async () => {
  const system = new FakeSystem();
  const gpu = system.pci(card, { kind: 'vga', group: 7 });
  for (const folder of [`${gpu}/drm/card0`, '/sys/devices/virtual/vfio/7']) {
    system.open(folder, 'ffm\tpeg');
    expect(await obstacles(system)).toEqual({
      [card]: 'in-use: ffm?peg (pid 77) has /dev/full open',
    });
  }
  system.open(`${gpu}/input/input3/event3`, 'systemd-logind');
  expect(await obstacles(system)).toEqual({ [card]: null });
});

test('neither a hub nor the controller of a USB device in a pool can be passed', async () => {
  const system = new FakeSystem();
  const parent = system.pci(card, { kind: 'xhci' });
  system.usb('1-1', { parent, type: 9 });
  system.usb('1-2', { parent });
  expect(await obstacles(system)).toEqual({
    [card]: null,
    '1-1': 'infrastructure: it is a hub',
    '1-2': null,
  });
  expect((await obstacles(system, [usbMember('1-2')]))[card]).toMatch(
    /^in-use: the device 1-2 behind it/,
  );
});

test('members that are gone or replaced are listed too', async () => {
  const system = new FakeSystem();
  system.pci(card, { kind: 'nvme', ids: '144D:A808' });
  system.usb('1-4', { serial: 'moved' });
  const members = [pciMember(card), usbMember('1-1', 'moved'), usbMember('1-2', 'gone')];
  expect(await list(system, members)).toMatchObject([
    { address: card, vendor: '144d', obstacle: null },
    { address: '1-4', name: 'Dongle', serial: 'moved', driver: 'ftdi_sio', obstacle: null },
    {
      address: card,
      obstacle: { kind: 'other-device', detail: 'its address now has 144d:a808, not 1b36:0010' },
    },
    { address: '1-2', obstacle: { kind: 'missing' } },
  ]);
});

test('what the host needs is told before that the daemon may not change drivers', async () => {
  const system = new FakeSystem();
  system.remove('/sys/bus/pci/drivers_probe', '/sys/bus/usb/drivers_probe');
  system.mount(system.drive(system.pci(card, { kind: 'nvme' }), 'nvme0n1'), '/');
  system.pci('0000:02:00.0', { kind: 'vga' });
  system.mount(system.drive(`${system.usb('1-1')}/1-1:1.0/host0/block`, 'sda'), '/boot');
  system.usb('1-2');
  const kinds = async () => (await list(system)).map(({ obstacle }) => obstacle?.kind);
  expect(await kinds()).toEqual(['host-storage', 'no-driver', 'host-storage', 'no-driver']);
  system.write('/proc/1/fd', ''); // it cannot be listed, like that of another user
  expect(await kinds()).toEqual(['host-storage', 'unknown', 'host-storage', 'unknown']);
  expect((await obstacles(system))['1-2']).toContain('it is not root');
});
