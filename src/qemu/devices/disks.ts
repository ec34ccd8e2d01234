// The guest's disks.
//
// I/O waits instead of failing. While the host's NBD server is unavailable (daemon restart, lapsed lease, no quorum),
// QEMU holds the guest's requests for up to `reconnect-delay`, which is set to a year. A guest that sees an I/O error
// remounts its file system read-only, and whether the VM restarts elsewhere is for HA to decide, not for a timer.
//
// A disk at a path is opened with O_DIRECT, so that no page cache holds back a write that another host should see. Its
// I/O runs on threads, which stop with the process. A disk whose lock fences uses Linux AIO instead, with which the kernel
// keeps the lock until the last write has ended. QEMU locks only the files that it writes, so that a reader that dies
// leaves no lock on NFS 3 (docs/internals/protocols/image-locks.md). The format is always given, never probed.
//
// Linux names disks in the order in which it finds them. So an absent virtio disk gets a zero-size placeholder, which keeps
// the next disk from taking its name. The last disk needs none, and gets an empty root port.

import { hasDefect } from '../../model/qemu/defects.ts';
import { diskNames } from '../../model/storage/disk-list.ts';
import { diskPortAddress, physicalBlockBytesOf } from '../../model/vm/hardware.ts';
import type { PathDisk } from '../../model/vm/path-disk.ts';
import type { GuestDisk, ServedDisk } from '../../ports/guests.ts';
import type { DiskLock, MachineLaunch } from '../machine-launch.ts';
import type { PathKind } from '../path-kind.ts';
import type { RunFiles } from '../run-files.ts';
import type { BootIndexes } from './boot-order.ts';
import { controllersOf, diskDevice } from './disk-buses.ts';
import { diskLayoutOf } from './disk-layout.ts';
import { ioThreadsOf } from './io-threads.ts';
import { chainNodes, withoutCacheTimer } from './layer-nodes.ts';
import { blockdev, device } from './options.ts';
import { diskOrderOf, pciDevice, placeOf, rootPort } from './pci.ts';
import { rbdArguments } from './rbd.ts';

/** The two nodes that can lie below the node of a placeholder. */
export const emptyNodeName = (disk: string): string => `${disk}-empty`;
export const lateNodeName = (disk: string): string => `${disk}-nbd`;

const reconnectDelaySeconds = 365 * 24 * 60 * 60;

/** The node is named after the disk, not numbered: a guest may be started without one of its disks. */
export function nbdNode({ name, socket }: ServedDisk): Readonly<Record<string, unknown>> {
  return {
    driver: 'nbd',
    'node-name': name,
    server: { type: 'unix', path: socket },
    'reconnect-delay': reconnectDelaySeconds,
    discard: 'unmap',
  };
}

export interface ImageFile {
  readonly path: string;
  readonly kind: PathKind;
}

/** An image with the files that it names. */
export interface ImageLayer extends ImageFile {
  readonly format: string;
  /** Null: there is none. Absent: QEMU follows the image's header. */
  readonly backing?: ImageLayer | null;
  readonly dataFile?: ImageFile;
}

type ImageNode = Readonly<Record<string, unknown> & { file: object }>;

/** A lock means that the image is written under that lock. */
type ImageAccess = 'read' | 'write' | DiskLock;

/** `version` is that of the QEMU which opens it; null if unknown. */
export function imageNode(
  layer: ImageLayer,
  version: string | null,
  access: ImageAccess,
): ImageNode {
  const { format, backing, dataFile } = layer;
  const isQcow2 = format === 'qcow2';
  const discard = isQcow2 && hasDefect(version, 'qcow2-discard') ? 'ignore' : 'unmap';
  const both = {
    cache: { direct: true },
    ...(access === 'read' ? { 'read-only': true } : { discard }),
  };
  const fileNode = ({ path, kind }: ImageFile): object => {
    const driver = kind === 'device' ? 'host_device' : 'file';
    const locking = access === 'read' || access === 'write' ? 'off' : 'on';
    const aio = access === 'fencing' ? 'native' : 'threads';
    return { driver, filename: path, locking, aio, ...both };
  };
  return {
    driver: format,
    ...both,
    ...(isQcow2 && withoutCacheTimer),
    file: fileNode(layer),
    ...(backing === undefined ? {} : { backing: backing && imageNode(backing, version, 'read') }),
    ...(dataFile === undefined ? {} : { 'data-file': fileNode(dataFile) }),
  };
}

export function pathNode(
  { name, path, format }: PathDisk,
  kind: PathKind,
  version: string | null,
  lock: DiskLock | undefined,
  image: ImageLayer = { path, kind, format },
): ImageNode {
  return { 'node-name': name, ...imageNode(image, version, lock ?? 'write') };
}

/** The node of a placeholder: it passes everything on to `child`, which can be exchanged while the guest runs. */
export function placeholderNode(disk: string, child: string): Readonly<Record<string, unknown>> {
  return { driver: 'raw', 'node-name': disk, discard: 'unmap', file: child };
}

function nodeArguments(
  name: string,
  disk: GuestDisk | undefined,
  { cephFolder }: RunFiles,
  kinds: ReadonlyMap<string, PathKind>,
  layers: readonly ServedDisk[],
  { qemuVersion, diskLocks }: MachineLaunch,
  image?: ImageLayer,
): string[] {
  if (disk === undefined) {
    const empty = { driver: 'null-co', 'node-name': emptyNodeName(name), size: 0 };
    return [...blockdev(empty), ...blockdev(placeholderNode(name, emptyNodeName(name)))];
  }
  if ('socket' in disk) return chainNodes([disk, ...layers].map(nbdNode)).flatMap(blockdev);
  if ('image' in disk) return rbdArguments(disk, cephFolder);
  const kind = kinds.get(disk.path) ?? 'file';
  return blockdev(pathNode(disk, kind, qemuVersion ?? null, diskLocks?.[name], image));
}

/** Whether the disk is absent, and has only a root port. */
function hasEmptyPort(launch: MachineLaunch, name: string): boolean {
  if (launch.disks.some((disk) => disk.name === name)) return false;
  const layout = diskLayoutOf(launch);
  if (layout === undefined) return name === diskOrderOf(launch).at(-1);
  return !layout.placeholders.includes(name);
}

/** The disks and the free ports. Their order numbers the ports for ACPI, so it must survive a migration. */
function placesOf(launch: MachineLaunch): readonly string[] {
  const layout = diskLayoutOf(launch);
  return layout === undefined ? diskOrderOf(launch) : diskNames.slice(0, layout.ports);
}

export function diskPortCount(launch: MachineLaunch): number {
  const hasPort = (name: string): boolean =>
    hasEmptyPort(launch, name) || placeOf(launch, name).rootPort === true;
  return placesOf(launch).filter(hasPort).length;
}

/** `kinds` tells for each disk's path whether a file or a device lies there. `images` takes the place of the paths,
 * by the names of the disks. */
export function diskArguments(
  launch: MachineLaunch,
  bootIndexes: BootIndexes,
  files: RunFiles,
  kinds: ReadonlyMap<string, PathKind>,
  images?: ReadonlyMap<string, ImageLayer>,
): string[] {
  const physicalBlockBytes = physicalBlockBytesOf(launch);
  const order = diskOrderOf(launch);
  const version = launch.qemuVersion ?? null;
  const [threads, controllers] = [ioThreadsOf(launch), controllersOf(launch)];
  return placesOf(launch).flatMap((name, number) => {
    if (!order.includes(name)) return rootPort(launch, name, diskPortAddress(number));
    const place = placeOf(launch, name);
    if (hasEmptyPort(launch, name)) return rootPort(launch, name, place.address);
    const disk = launch.disks.find((one) => one.name === name);
    const source =
      disk === undefined || 'socket' in disk ? 'served' : 'path' in disk ? 'path' : 'rbd';
    const attachment = launch.attachments?.[name];
    const wiring = { ioThread: threads.get(name), controllers };
    const [driver, common] = diskDevice(name, source, physicalBlockBytes, attachment, wiring);
    const layers = (disk && launch.layers?.[name]) ?? [];
    const drive = layers.at(-1)?.name ?? name;
    // A guest that arrives keeps what it has learned at its boot.
    const trim = driver === 'ide-hd' &&
      hasDefect(version, 'ide-trim') && { discard_granularity: 0 };
    const properties = { ...common, ...trim, drive, bootindex: bootIndexes.get(name) };
    const nodes = nodeArguments(name, disk, files, kinds, layers, launch, images?.get(name));
    if (attachment?.bus !== undefined) {
      // Its root port stays empty: the ports behind it keep their buses.
      const port = place.rootPort === true ? rootPort(launch, name, place.address) : [];
      if (disk === undefined) return port;
      return [...port, ...nodes, ...device(driver, properties)];
    }
    return [...nodes, ...pciDevice(launch, name, place, [driver, properties])];
  });
}
