// QEMU's command line, read as a whole: what matters for safety stands in it.

import { expect, test } from 'vitest';
import { epoch, vmId } from '../../../src/model/ids.ts';
import { newHardware } from '../../../src/model/vm/hardware.ts';
import { uuidOf } from '../../../src/model/vm/machine-settings.ts';
import type { GuestLaunch } from '../../../src/ports/guests.ts';
import { commandLine, qmpChardev } from '../../../src/qemu/command-line.ts';
import { runFiles, socketPathProblem } from '../../../src/qemu/run-files.ts';

const launch: GuestLaunch = {
  vm: vmId('0123456789abcdef0123456789abcdef'),
  name: 'web-1',
  epoch: epoch(3),
  cpus: 2,
  memoryBytes: 96 * 2 ** 20 + 1,
  boot: 'counter',
  disks: [
    { name: 'disk0', socket: '/run/holdfast/nbd/a.sock' },
    { name: 'disk2', socket: '/run/holdfast/nbd/b,c.sock' },
  ],
  absentDisks: [],
  deadlineMs: 1000,
};
const files = runFiles('/run/holdfast/guests', launch.vm);

/** The values of an option, in order. */
function values(argv: readonly string[], option: string): string[] {
  return argv.filter((_, index) => argv[index - 1] === option);
}

test('an emulated guest with secure boot has whole MiB, or its firmware would crash', () => {
  const disks = [{ name: 'efivars', socket: '/run/holdfast/nbd/e.sock' }];
  const memory = (uefi) =>
    values(commandLine({ ...launch, disks, uefi }, files, 'tcg', null), '-m');
  expect(memory('uefi')).toEqual(['99336K']);
  expect(memory('uefi-secure-boot')).toEqual(['97M']);
});

test('a VM with small sectors reports them on its disks', () => {
  const hardware = newHardware('pc-q35-7.2', 'qemu64', { disks: ['disk0', 'disk2'], nics: [] });
  const sizes = (settings: GuestLaunch['settings']) =>
    commandLine({ ...launch, hardware, ...(settings && { settings }) }, files, 'tcg', null)
      .join(' ')
      .match(/(?<=physical_block_size=)\d+/g);
  expect(sizes(undefined)).toEqual(['4096', '4096']);
  expect(sizes({ smallSectors: true })).toEqual(['512', '512']);
});

test('only a card that may be booted from has a boot ROM', () => {
  const nics = [{ name: 'nic0', mac: '52:54:00:00:00:01', model: 'virtio', bridge: 'br0' }];
  const card = (bootOrder) =>
    values(commandLine({ ...launch, nics, bootOrder }, files, 'tcg', null), '-device').find((one) =>
      one.startsWith('virtio-net-pci'),
    );
  expect(card(undefined)).toContain(',romfile=,');
  expect(card(['disk', 'net'])).toContain(',bootindex=2,');
  expect(card(['disk', 'net'])).not.toContain('romfile');
});

test('a guest with a boot image', () => {
  const image = { kernel: '/boot/k', initrd: '/boot/i', append: 'quiet a=b' };
  const argv = commandLine(launch, files, 'tcg', image);
  expect(argv.join('\n')).toMatchInlineSnapshot(`
    "-name
    guest=web-1,process=holdfast:web-1
    -uuid
    01234567-89ab-cdef-0123-456789abcdef
    -M
    q35
    -accel
    tcg,thread=multi,tb-size=32
    -global
    ICH9-LPC.disable_s3=1
    -global
    ICH9-LPC.disable_s4=1
    -cpu
    max
    -smp
    2
    -m
    99336K
    -nodefaults
    -no-user-config
    -display
    none
    -rtc
    base=utc
    -sandbox
    on,obsolete=deny,elevateprivileges=deny,spawn=deny,resourcecontrol=deny
    -msg
    timestamp=on
    -chardev
    socket,id=qmp,path=/run/holdfast/guests/0123456789abcdef0123456789abcdef/qmp.sock,server=on,wait=off
    -qmp
    chardev:qmp
    -chardev
    socket,id=serial,path=/run/holdfast/guests/0123456789abcdef0123456789abcdef/serial.sock,server=on,wait=off,logfile=/run/holdfast/guests/0123456789abcdef0123456789abcdef/serial.log,logappend=on
    -serial
    chardev:serial
    -chardev
    socket,id=screen,path=/run/holdfast/guests/0123456789abcdef0123456789abcdef/screen.sock,server=on,wait=off
    -qmp
    chardev:screen
    -vnc
    unix:/run/holdfast/guests/0123456789abcdef0123456789abcdef/vnc.sock
    -device
    VGA,addr=1e.0
    -device
    qemu-xhci,id=usb,addr=1d.0
    -device
    usb-tablet,bus=usb.0,port=1
    -device
    virtio-serial-pci,addr=01.0
    -chardev
    socket,id=heartbeat,path=/run/holdfast/guests/0123456789abcdef0123456789abcdef/heartbeat.sock,server=on,wait=off
    -device
    virtserialport,id=port-heartbeat,chardev=heartbeat,name=org.holdfast.heartbeat
    -chardev
    socket,id=agent,path=/run/holdfast/guests/0123456789abcdef0123456789abcdef/agent.sock,server=on,wait=off
    -device
    virtserialport,id=port-agent,chardev=agent,name=org.qemu.guest_agent.0
    -device
    pvpanic-pci,addr=03.0
    -action
    panic=pause
    -device
    virtio-rng-pci,addr=02.0
    -object
    iothread,id=disk-io
    -blockdev
    {"driver":"nbd","node-name":"disk0","server":{"type":"unix","path":"/run/holdfast/nbd/a.sock"},"reconnect-delay":31536000,"discard":"unmap"}
    -device
    virtio-blk-pci,id=virtio-disk0,drive=disk0,serial=disk0,write-cache=on,discard=on,write-zeroes=on,physical_block_size=512,cyls=16383,heads=16,secs=63,rerror=report,werror=enospc,iothread=disk-io,addr=04.0
    -blockdev
    {"driver":"nbd","node-name":"disk2","server":{"type":"unix","path":"/run/holdfast/nbd/b,c.sock"},"reconnect-delay":31536000,"discard":"unmap"}
    -device
    virtio-blk-pci,id=virtio-disk2,drive=disk2,serial=disk2,write-cache=on,discard=on,write-zeroes=on,physical_block_size=512,cyls=16383,heads=16,secs=63,rerror=report,werror=enospc,iothread=disk-io,addr=05.0
    -boot
    strict=on
    -kernel
    /boot/k
    -initrd
    /boot/i
    -append
    quiet a=b"
  `);
});

test('without a boot image the firmware boots from the first disk', () => {
  const argv = commandLine(launch, files, 'kvm', null);
  expect(values(argv, '-kernel')).toEqual([]);
  expect(values(argv, '-accel')).toEqual(['kvm']);
  expect(values(argv, '-cpu')).toEqual(['host']);
  const disks = values(argv, '-device').filter((device) => device.startsWith('virtio-blk-pci'));
  expect(disks.map((device) => /bootindex=(\d+)/.exec(device)?.[1])).toEqual(['0', '1']);
});

test('each disk waits for its server instead of failing', () => {
  const disks = values(commandLine(launch, files, 'tcg', null), '-blockdev');
  expect(disks.map((disk) => JSON.parse(disk))).toMatchObject([
    { driver: 'nbd', server: { path: '/run/holdfast/nbd/a.sock' }, 'reconnect-delay': 31_536_000 },
    { driver: 'nbd', server: { path: '/run/holdfast/nbd/b,c.sock' } },
  ]);
});

test('a disk on a path, whatever its name, as a file or as a device', () => {
  const odd = `/mnt/a b,c"d'\\=e.qcow2`;
  const disks = [
    { name: 'disk0', path: odd, format: 'qcow2' as const },
    { name: 'disk1', socket: '/run/holdfast/nbd/a.sock' },
    { name: 'disk2', path: '/dev/vg/web', format: 'raw' as const },
  ];
  const kinds = new Map([['/dev/vg/web', 'device' as const]]);
  const argv = commandLine({ ...launch, disks, qemuVersion: '10.0.13' }, files, 'tcg', null, kinds);
  const past = { cache: { direct: true }, discard: 'unmap' };
  expect(values(argv, '-blockdev').map((node) => JSON.parse(node))).toEqual([
    {
      driver: 'qcow2',
      'node-name': 'disk0',
      'cache-clean-interval': 0,
      ...past,
      file: { driver: 'file', filename: odd, locking: 'off', aio: 'threads', ...past },
    },
    expect.objectContaining({ driver: 'nbd', 'node-name': 'disk1' }),
    {
      driver: 'raw',
      'node-name': 'disk2',
      ...past,
      file: {
        driver: 'host_device',
        filename: '/dev/vg/web',
        locking: 'off',
        aio: 'threads',
        ...past,
      },
    },
  ]);
});

test.for([
  ['fencing', 'native'],
  ['plain', 'threads'],
] as const)('a disk with a %s lock has aio=%s', ([lock, aio]) => {
  const disks = [{ name: 'disk0', path: '/mnt/web.raw', format: 'raw' as const }];
  const argv = commandLine({ ...launch, disks, diskLocks: { disk0: lock } }, files, 'tcg', null);
  const [node] = values(argv, '-blockdev');
  expect(JSON.parse(node).file).toMatchObject({ locking: 'on', aio });
});

test('commas in paths stay in their value', () => {
  const odd = runFiles('/run/a,b', launch.vm);
  expect(qmpChardev(odd)).toContain('path=/run/a,,b/');
});

test('an id of 128 bits is a UUID, others are not', () => {
  expect(uuidOf('0123456789ABCDEF0123456789abcdef')).toBe('01234567-89ab-cdef-0123-456789abcdef');
  expect(uuidOf('vm-1')).toBeNull();
  expect(values(commandLine({ ...launch, vm: vmId('vm-1') }, files, 'tcg', null), '-uuid')).toEqual(
    [],
  );
});

test('a socket path may have 107 bytes', () => {
  expect(socketPathProblem(`/${'x'.repeat(106)}`)).toBeNull();
  expect(socketPathProblem(`/${'x'.repeat(107)}`)).toMatch(/108 bytes long; the limit is 107/);
  expect(socketPathProblem(`/${'é'.repeat(54)}`)).toMatch(/109 bytes/);
});

test.each([
  ['pc-q35-7.2', false, false],
  ['pc-q35-8.1', false, true],
  ['pc-q35-8.2', true, true],
  ['pc-q35-10.0', true, false],
])('%s has no sleep states, and pins what its defaults break', (machineType, hasUso, hidesUuid) => {
  const hardware = newHardware(machineType, 'qemu64', { disks: ['disk0', 'disk2'], nics: [] });
  const argv = (more) => commandLine({ ...launch, hardware, ...more }, files, 'tcg', null);
  const globals = values(argv({}), '-global');
  expect(globals).toContain('ICH9-LPC.disable_s3=1');
  expect(globals.includes('virtio-net-device.host_uso=off')).toBe(hasUso);
  expect(argv({}).includes('smbios-entry-point-type=32')).toBe(hidesUuid);
  const alias = { ...hardware, machineType: 'q35' };
  const qemuVersion = `${machineType.slice('pc-q35-'.length)}.2`;
  expect(values(argv({ hardware: alias, qemuVersion }), '-global')).toEqual(globals);
  // A guest that an older release has started keeps its machine.
  const incoming = { ramBytes: undefined, hasSparePorts: true };
  expect(values(argv({ incoming }), '-global')).toEqual([]);
  expect(values(argv({ incoming, hasPinnedDefaults: true }), '-global')).toEqual(globals);
});
