// The store's part of growing a disk. See docs/internals/protocols/disk-resize.md.

import type { Epoch, ObjectId, VmId } from '../../model/ids.ts';

/** The size that an object or an RBD image has, and keeps until it is grown again. */
export type SettledSize = { readonly sizeBytes: number } & (
  | { readonly object: ObjectId }
  | { readonly image: string }
);

export interface DiskSizes {
  /** Throws `no-capacity` unless the devices of the disk's replicas have room for this size, and `conflict` if the disk
   * would lose its partial replica for good. */
  check(vm: VmId, disk: string, sizeBytes: number): { readonly isOvercommitted: boolean };
  /** Puts the size into the VM's definition and drops the pending resize, under the lock of this epoch. */
  settle(vm: VmId, epoch: Epoch, size: SettledSize | null): Promise<void>;
}

/** A disk that this host has open and exports. */
export interface GrowableDisk {
  readonly object: ObjectId;
  readonly sizeBytes: number;
  /** If it rejects while the disk is still open, the size is unchanged. */
  grow(sizeBytes: number, isOvercommitted: boolean): Promise<void>;
  /** NBD tells a client the size only when it connects. QEMU reconnects, and repeats its unanswered requests. */
  disconnectClients(): void;
  /** While this is set, the writes of its export wait for grants of space. No guest may write to it then. */
  setMetered(isMetered: boolean): Promise<void>;
  /** Set during a block copy that `skipsHoles`. */
  setScanned(isScanned: boolean): void;
}
