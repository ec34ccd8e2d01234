// What Holdfast asks of a Ceph pool, apart from the guest's own I/O. See docs/internals/protocols/ceph.md.
//
// No call blocks the event loop, and each settles in bounded time even if the storage is silent. Calls reject with a
// `HoldfastError` whose message has no secret:
//
//   refused, and nothing has changed
//     `unknown-object`    there is no such disk
//     `name-in-use`       the disk exists already
//     `conflict`          the disk is in use or has snapshots
//     `bad-request`       a value is invalid
//     `disk-full`         the storage is full
//     `storage-refused`   wrong key, capability, configuration or pool, or a missing library
//     `inaccessible`      the storage cannot be reached, and nothing was sent
//   timed out
//     `timeout`           a call that only reads
//     `outcome-unknown`   a change, which may have happened or may still happen at any later time

import { type HoldfastError } from '../model/errors.ts';
import type { MonitorMap } from '../model/storage/monitors.ts';
import type { CephAccess } from '../model/storage/storage.ts';
import type { StorageProblem } from '../model/storage-problem.ts';

export interface ProbeResult {
  /** Null: this host can use all the disks that it asked about. */
  readonly problem: StorageProblem | null;
  /** Those of the disks that are known to be usable despite the problem, such as small images with no object in the
   * affected placement groups. Empty if there is no problem. */
  readonly unaffected: readonly string[];
  /** Present if the problem is in another pool: the disks that have their data or a parent there. */
  readonly affected?: readonly string[];
  /** The monitors that Ceph has lately named. */
  readonly monitors?: MonitorMap;
}

export interface FenceRequest {
  /** The disks that the clients may have open. They need not exist any more. */
  readonly disks: readonly string[];
  /** Addresses from `clients`. Nobody else is fenced. They need not be connected. */
  readonly clients: readonly string[];
  /** How long they stay on the blocklist. Breaking their locks must not shorten this. */
  readonly forMs: number;
}

export interface ImageDescription {
  readonly sizeBytes: number;
  /** It has the feature `exclusive-lock`. The source of a live migration must then be fenced, or its lock would block
   * the target for 30 s. Each image with an object map has it. */
  readonly hasExclusiveLock?: boolean;
  /** It is a clone that still reads from its parent. */
  readonly isLinked?: boolean;
  /** Including those that Ceph keeps in the image's trash for linked clones. */
  readonly snapshotCount?: number;
}

/** An image that the daemon itself has open, for import and export. It has a connection of its own, so that fencing it
 * harms nothing else. */
export interface OpenImage {
  readonly sizeBytes: number;
  /** The address to fence, as `clients` would give it. */
  readonly client: string;
  read(offset: number, length: number): Promise<Uint8Array>;
  write(offset: number, data: Uint8Array): Promise<void>;
  /** The range then reads as zeros, and its space is released where possible. */
  zero(offset: number, length: number): Promise<void>;
  flush(): Promise<void>;
  /** A smaller size is a `bad-request`. `sizeBytes` stays as it was. */
  grow(sizeBytes: number): Promise<void>;
  /** The parts of the range that may hold data, in ascending order. The rest reads as zeros. */
  allocated(offset: number, length: number): Promise<{ offset: number; length: number }[]>;
  /** Takes an RBD snapshot. It has the writes that any client had flushed before the call, and none that a client begins
   * after it. It takes up to a second, for a new osdmap. */
  createSnapshot(name: string): Promise<void>;
  /** Gives the image the content of its snapshot, object by object. It may be repeated. Nobody else may use the image. */
  rollBack(snapshot: string): Promise<void>;
  /** Copies what the image still reads from its parent, and unlinks it. Its snapshots keep their link, so nothing changes for
   * whoever reads one of them or a clone. Resolves if it has no parent. `onProgress` gets a share between 0 and 1.
   * `close` cancels it, unless a guest owns the image's exclusive lock: librbd then runs it in that
   * guest's process, where it goes on, and `close` rejects. */
  flatten(onProgress: (share: number) => void): Promise<void>;
  /** Flushes first. */
  close(): Promise<void>;
}

/** With `snapshot`, it rejects with `unknown-object` if the image has no such RBD snapshot. With `waits`, `read`, `write`,
 * `zero` and `flush` do not time out. */
export type OpenImageOptions =
  | { readonly readOnly: boolean; readonly snapshot?: undefined; readonly waits?: true }
  | { readonly readOnly: true; readonly snapshot: string; readonly waits?: undefined };

export interface StorageCheck {
  readonly fsid: string;
  /** What the key may not do. Empty if it has all capabilities that Holdfast needs. */
  readonly denied: readonly ('read' | 'write' | 'blocklist')[];
}

export interface PoolUsage {
  readonly storedBytes: number;
  /** Within the pool's quota, if it has one. */
  readonly availableBytes: number;
  /** Ceph marks the pool `nearfull` because of an OSD, or the pool is near one of its quotas. */
  readonly isNearFull?: boolean;
}

/** The space of an image, in whole RADOS objects and without what it shares with a parent, as `rbd du` counts it. */
export interface ImageSpace {
  /** With its snapshots. */
  readonly totalBytes: number;
  /** What was written between each RBD snapshot and the next one. */
  readonly afterSnapshots: readonly (readonly [snapshot: string, bytes: number])[];
}

/** One Ceph pool. It connects on first use, and again after a failure or after its own client was blocklisted. */
export interface ImageProvider {
  /** The new image reads as zeros. */
  create(image: string, sizeBytes: number): Promise<void>;
  /** Creates `image` as a linked clone of the parent's RBD snapshot, with an object map and without Holdfast's metadata. Only
   * an image for which this has resolved is complete. */
  clone(parent: string, snapshot: string, image: string): Promise<void>;
  /** Resolves if there is no such image. Also removes what an interrupted `create`, `clone` or `remove` has left. An image with
   * linked clones goes to Ceph's trash, and Ceph deletes it when the last of them is removed or flattened. */
  remove(image: string): Promise<void>;
  /** Whether this host can use these images now. Never rejects, and resolves soon after `timeoutMs` at the latest. The
   * storage's pool is probed as a whole, also for an empty list, and so is each pool in which the images have data or a
   * parent. It is not checked that the images exist.
   *
   * An ordinary probe asks only some placement groups, and may not know the pools of a new image yet. With `inFullFor`, a
   * result without a problem for those images means that every group of all their pools has answered during the call. */
  probe(
    images: readonly string[],
    timeoutMs: number,
    inFullFor?: readonly string[],
  ): Promise<ProbeResult>;
  /** Shuts former writers out. When it resolves, no write of theirs can take effect after a read or write of a client
   * that connects later, and such a client does not wait for a lock that they held. It may be repeated. */
  fence(request: FenceRequest): Promise<void>;
  describe(image: string): Promise<ImageDescription>;
  /** The addresses (`10.0.0.1:0/3271458`) of the clients that have the image open for writing: its watchers, without
   * this provider's own connection. A client is listed from the moment its open returns until it closes the image, is
   * fenced, or has been silent for 30 s. */
  clients(image: string): Promise<string[]>;
  /** The address of the client that owns the image's exclusive lock, if that client has lost its watch. */
  silentOwner(image: string): Promise<string | null>;
  /** Like `silentOwner`, for the image's parent. */
  silentParentOwner(image: string): Promise<string | null>;
  /** The id that Ceph has given the image. A rename keeps it, and a copy gets another. */
  imageId(image: string): Promise<string>;
  /** A text that is equal in two calls only if no client has written to the image between them. Null if that cannot be known:
   * the image has no object map, or a client holds its exclusive lock. */
  stamp(image: string): Promise<string | null>;
  /** It takes no lock, and lists no object. Null: the image has no valid object map with `fast-diff`. */
  space(image: string): Promise<ImageSpace | null>;
  /** The image's metadata whose keys begin with `prefix`. */
  getMetadata(image: string, prefix: string): Promise<Record<string, string>>;
  /** Sets keys one by one; null removes a key. It must not take the image's exclusive lock from a running guest. */
  setMetadata(image: string, values: Readonly<Record<string, string | null>>): Promise<void>;
  /** The names of all images of the pool. */
  list(): Promise<string[]>;
  open(image: string, options: OpenImageOptions): Promise<OpenImage>;
  /** The names of the image's RBD snapshots, without those in its trash. */
  snapshots(image: string): Promise<string[]>;
  /** Resolves if there is no such image or snapshot. Rejects with `conflict` if it is protected. Ceph keeps the data of a
   * snapshot with linked clones for as long as they need it. In a full pool it frees the space, but may leave an entry in
   * Ceph's trash, which any later call for this image removes. */
  removeSnapshot(image: string, name: string): Promise<void>;
  /** Tries what Holdfast will do with the key, and leaves nothing behind. Rejects if it cannot connect or has no pool. */
  check(): Promise<StorageCheck>;
  usage(): Promise<PoolUsage>;
  /** Never rejects, and does not wait for Ceph. Later calls reject with `stopped`. */
  close(): Promise<void>;
}

export interface CephPort {
  /** Returns at once. The first call of any provider loads librados and librbd; if they are missing, `probe` reports
   * `missing-package`. Each probe reads `access.conf` again, for the addresses of the monitors. */
  connect(access: CephAccess): ImageProvider;
}

/** An open image to serve over NBD. */
export interface ImageExport {
  /** Its client is a guest, which must not see a failed write. So that is answered like a lack of space, on which QEMU stops
   * the guest. */
  readonly isForGuest?: boolean;
  readonly image: OpenImage;
  readonly path: string;
  readonly exportName: string;
  readonly readOnly: boolean;
  /** Called for the first request that fails. All later ones fail too. */
  readonly onError: (error: HoldfastError) => void;
}

/** How many bytes at the start of the range are known to be unallocated. It asks about 2 GiB at most, because Ceph lists
 * every object of the range. */
export async function unallocatedBytes(
  image: Pick<OpenImage, 'allocated'>,
  offset: number,
  wanted: number,
): Promise<number> {
  const length = Math.min(wanted, 2 ** 31);
  const [first] = await image.allocated(offset, length);
  return first === undefined ? length : Math.max(0, first.offset - offset);
}
