// The command line of QEMU for one guest: a pure function, so that a test can read all of it.
//
// What is chosen here and why:
// - I/O waits instead of failing. While the host's NBD server is away (the daemon restarts, the lease lapsed, no
//   majority) QEMU holds the guest's requests back for up to `reconnect-delay`. That is a year: a guest that sees an
//   I/O error turns its file system read-only, and whether the VM goes on elsewhere is HA's decision, not a timer's. If
//   the server itself reports an error, the guest is stopped (`rerror`/`werror`) and does not see the error.
// - A disk at a path is opened with O_DIRECT, so that no page cache holds back a write that another host should see.
//   Its I/O is done by threads, which stop together with the process. QEMU's own locks are off: on NFS they outlive
//   their host, and a stopped guest keeps them, so they would prevent exactly the restart that the VM's lock allows
//   (docs/decisions/0012-disks-on-shared-storage.md). The disk's format is given, never guessed.
// - No configuration of the user or the distribution is read: what runs is what stands here.
// - The guest can start no process (`spawn=deny`), so SIGSTOP to QEMU stops all of the guest.
// - The process can be recognised from outside: `-name guest=NAME`, `-uuid`, the run directory.

import { basename, dirname } from 'node:path';
import { type VmId, vmId } from '../model/ids.ts';
import type { PathDisk } from '../model/path-disk.ts';
import type { GuestDisk, GuestLaunch, ServedDisk } from '../ports/guests.ts';
import type { PathKind } from './path-kind.ts';
import { type RunFiles, runFiles } from './run-files.ts';

export interface BootImage {
  readonly kernel: string;
  readonly initrd?: string;
  /** The kernel's command line. */
  readonly append?: string;
}

export type Accelerator = 'kvm' | 'tcg';

/** The name of the virtio port on which a guest reports. */
const heartbeatPort = 'org.holdfast.heartbeat';
/** The name of the virtio port on which the QEMU guest agent listens. */
const agentPort = 'org.qemu.guest_agent.0';

/** Ports on which a guest reports, named like their character devices. Each port has an id, because QEMU reports the
 * opening and closing only of ports with an id. */
export const reportPorts = ['heartbeat', 'agent'] as const;
export const portId = (port: (typeof reportPorts)[number]): string => `port-${port}`;

const reconnectDelaySeconds = 365 * 24 * 60 * 60;
const mebibyte = 1024 * 1024;

/** The arguments that decide whether an accelerator works; the probe uses exactly the same ones. */
export function acceleratorArguments(accelerator: Accelerator): string[] {
  return accelerator === 'kvm'
    ? ['-accel', 'kvm', '-cpu', 'host']
    : // `max`, because many distributions do not run on QEMU's default processor. 32 MiB of translated code
      // is enough for a kernel and its services, and far below the default of up to 1 GiB.
      ['-accel', 'tcg,thread=multi,tb-size=32', '-cpu', 'max'];
}

/** Doubles commas: QEMU reads a single one as the end of a value. */
function escaped(value: string): string {
  return value.replaceAll(',', ',,');
}

/** The argument that names this guest's QMP socket. Only the guest and its guard have it in their command lines. */
export function qmpChardev(files: RunFiles): string {
  return `socket,id=qmp,path=${escaped(files.qmpSocket)},server=on,wait=off`;
}

/** The VM whose QMP argument this is, if its files are in this run directory, else null. */
export function vmOfQmpChardev(argument: string, runDir: string): VmId | null {
  const [, path = ''] = /^socket,id=qmp,path=(.*),server=on,wait=off$/.exec(argument) ?? [];
  const vm = vmId(basename(dirname(path)));
  const { qmpSocket } = runFiles(runDir, vm);
  return path !== '' && escaped(qmpSocket) === path ? vm : null;
}

/** The UUID of a VM whose id is 128 bits in hexadecimal, else null. */
export function uuidOf(vm: string): string | null {
  const hex = vm.replaceAll('-', '').toLowerCase();
  if (!/^[0-9a-f]{32}$/.test(hex)) return null;
  return hex.replace(/^(.{8})(.{4})(.{4})(.{4})(.{12})$/, '$1-$2-$3-$4-$5');
}

/** The node is named after the disk, not numbered: a guest may be started without one of its disks. */
export function blockNode({ name, socket }: ServedDisk): Readonly<Record<string, unknown>> {
  return {
    driver: 'nbd',
    'node-name': name,
    server: { type: 'unix', path: socket },
    'reconnect-delay': reconnectDelaySeconds,
    discard: 'unmap',
  };
}

function pathNode({ name, path, format }: PathDisk, kind: PathKind): object {
  const driver = kind === 'device' ? 'host_device' : 'file';
  const both = { cache: { direct: true }, discard: 'unmap' };
  const file = { driver, filename: path, locking: 'off', aio: 'threads', ...both };
  return { driver: format, 'node-name': name, ...both, file };
}

export const deviceId = (disk: string): string => `virtio-${disk}`;
/** The root port for a disk that is plugged in later: nothing can be plugged into q35's own bus. */
export const slotId = (disk: string): string => `slot-${disk}`;

/** The geometry that QEMU chooses for large disks. Without a given one, QEMU reads a block to guess it, and answers
 * nobody until it has that block: a disk that is lost at that moment would take its guest along. */
const geometry = { cyls: 16_383, heads: 16, secs: 63 };

/**
 * The device of a disk, as QMP expects it; `true` is written `on` on the command line. On an I/O error QEMU stops the
 * guest, which is then started anew, elsewhere if possible. Read errors of a served disk are the exception: they only
 * occur for a block that no copy has. The guest is told of those, because every later start would fail in the same way.
 */
export function diskDevice(disk: GuestDisk): Readonly<Record<string, string | number | true>> {
  const { name } = disk;
  return {
    driver: 'virtio-blk-pci',
    id: deviceId(name),
    drive: name,
    serial: name,
    'write-cache': 'on',
    discard: true,
    'write-zeroes': true,
    ...('path' in disk ? {} : geometry),
    rerror: 'path' in disk ? 'stop' : 'report',
    werror: 'stop',
  };
}

function diskArguments(
  disk: GuestDisk,
  index: number,
  boots: boolean,
  kinds: ReadonlyMap<string, PathKind>,
): string[] {
  const node = 'path' in disk ? pathNode(disk, kinds.get(disk.path) ?? 'file') : blockNode(disk);
  const { driver, ...properties } = diskDevice(disk);
  const device = [
    driver,
    ...Object.entries(properties).map(([key, value]) => `${key}=${value === true ? 'on' : value}`),
    // With `-kernel`, the first place in the boot order is taken.
    ...(boots ? [`bootindex=${index}`] : []),
  ];
  return ['-blockdev', JSON.stringify(node), '-device', device.join(',')];
}

function slotArguments(disk: string, index: number): string[] {
  const number = index + 1;
  return ['-device', `pcie-root-port,id=${slotId(disk)},chassis=${number},slot=${number}`];
}

/** The arguments of QEMU, without the program's name. `image` is null to boot from the first disk; `kinds` tells for
 * each disk's path whether a file or a device lies there. */
export function commandLine(
  launch: GuestLaunch,
  files: RunFiles,
  accelerator: Accelerator,
  image: BootImage | null,
  kinds: ReadonlyMap<string, PathKind> = new Map(),
): string[] {
  const uuid = uuidOf(launch.vm);
  const heartbeat = `socket,id=heartbeat,path=${escaped(files.heartbeatSocket)},server=on,wait=off`;
  const agent = `socket,id=agent,path=${escaped(files.agentSocket)},server=on,wait=off`;
  return [
    '-name',
    `guest=${escaped(launch.name)},process=holdfast:${escaped(launch.name)},debug-threads=on`,
    ...(uuid === null ? [] : ['-uuid', uuid]),
    ...['-M', 'q35', ...acceleratorArguments(accelerator)],
    ...['-smp', String(launch.cpus), '-m', `${Math.ceil(launch.memoryBytes / mebibyte)}M`],
    ...['-nodefaults', '-no-user-config', '-display', 'none', '-rtc', 'base=utc'],
    ...['-sandbox', 'on,obsolete=deny,elevateprivileges=deny,spawn=deny,resourcecontrol=deny'],
    ...['-msg', 'timestamp=on'],
    ...['-chardev', qmpChardev(files), '-mon', 'chardev=qmp,mode=control'],
    ...['-chardev', `socket,id=screen,path=${escaped(files.screenSocket)},server=on,wait=off`],
    ...['-qmp', 'chardev:screen', '-vnc', `unix:${escaped(files.vncSocket)}`],
    '-chardev',
    `socket,id=serial,path=${escaped(files.serialSocket)},server=on,wait=off,logfile=${escaped(files.serialLog)},logappend=on`,
    ...['-serial', 'chardev:serial'],
    ...['-device', 'virtio-serial-pci', '-chardev', heartbeat],
    ...[
      '-device',
      `virtserialport,id=${portId('heartbeat')},chardev=heartbeat,name=${heartbeatPort}`,
    ],
    ...['-chardev', agent],
    ...['-device', `virtserialport,id=${portId('agent')},chardev=agent,name=${agentPort}`],
    ...['-device', 'virtio-rng-pci', '-device', 'VGA,addr=1e.0'],
    ...['-device', 'pvpanic-pci', '-action', 'panic=pause'],
    ...launch.disks.flatMap((disk, index) => diskArguments(disk, index, image === null, kinds)),
    ...launch.absentDisks.flatMap(slotArguments),
    ...(image === null ? ['-boot', 'strict=on'] : ['-kernel', image.kernel]),
    ...(image?.initrd === undefined ? [] : ['-initrd', image.initrd]),
    ...(image?.append === undefined ? [] : ['-append', image.append]),
  ];
}
