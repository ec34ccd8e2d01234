// A VM's disks: exporting them to its guest over NBD, and changing their storage policy.

import type { Epoch, HostId, ObjectId, VmId } from '../../model/ids.ts';
import type { DiskIo } from '../../model/monitoring/disk-io.ts';
import type { StoragePolicy } from '../../model/policy.ts';
import type { SpareDisk } from '../../model/storage/disk-move.ts';
import type { DiskActivity } from '../../ports/guests.ts';
import type { SpareDisks } from './disk-moves.ts';
import type { DiskSizes, GrowableDisk } from './disk-sizes.ts';
import type { Overlays } from './overlays.ts';
import type { SecondCopies } from './second-copies.ts';
import { type StorageSpace } from './space.ts';

/** Offsets and lengths are multiples of 4 KiB. A call waits for as long as the object is inaccessible. */
export interface ObjectIo {
  read(offset: number, length: number): Promise<Uint8Array>;
  /** How many bytes from `offset` on are known to be holes. */
  emptyBytes(offset: number, length: number): Promise<number>;
  write(offset: number, bytes: Uint8Array): Promise<void>;
  /** Releases the range's space. */
  zero(offset: number, length: number): Promise<void>;
  flush(): Promise<void>;
}

/** A disk with unanswered requests. */
export interface DiskWait {
  readonly object: ObjectId;
  /** The reads and writes that it has completed so far. */
  readonly completed: number;
}

export interface OpenDisks {
  /** Sockets in the order of the VM's disks. */
  readonly disks: readonly { readonly name: string; readonly socket: string }[];
  /** Disks that are not required and could not be opened, each with the reason. A guest that resumes after a restart of
   * the daemon gets them as soon as they can be opened; a newly started guest does without them. */
  readonly missing: readonly { readonly name: string; readonly reason: string }[];
  /** Opens one more of the VM's disks that its guest has not had so far, if that is possible now. Returns the socket of
   * a disk that is already open. Either way the export then has the gaps of a live restore as the record has them. */
  openLate(name: string): Promise<{ readonly socket: string } | { readonly reason: string }>;
  readonly overlays: Overlays;
  /** Opens the target of a move, whose disk is not in the store. `onWritesLost` replaces that of the other disks. */
  openSpare(target: SpareDisk, onWritesLost: () => void): Promise<OpenDisks['disks'][number]>;
  /** Makes the acknowledged writes of one open disk durable. Never resolves if that fails. */
  flushDisk(name: string): Promise<void>;
  /** Throws if the disk is not open. */
  objectIo(name: string): ObjectIo;
  /** Closes a disk that the guest no longer has, if it is open. */
  closeDisk(name: string): Promise<void>;
  /** Null: the disk is not open. */
  growable(name: string): GrowableDisk | null;
  /** What the guest has asked of all its disks. A new connection counts as a request, because a guest that was waiting
   * for a disk connects first. */
  activity(): DiskActivity;
  /** The required disks that have unanswered requests. */
  waits(): DiskWait[];
  /** Whether a write to any of the disks waits for a full device. */
  waitsForSpace(): boolean;
  /** The counters may lag by a heartbeat, but they include all requests before the last `checkpoint`. */
  io(): DiskIo[];
  /** Makes all acknowledged writes durable, and clears the write-intent bits, so that the next writer has nothing to
   * reconcile. Sends nothing for an idle disk. Never resolves if writes were lost. */
  checkpoint(): Promise<void>;
  /** Ends service once requests in flight are done or, without a lease, dropped. With `unless`, also waits until all
   * writes are durable or `unless` has settled. */
  close(unless?: Promise<unknown>): Promise<void>;
}

export interface OpenDisksOptions {
  readonly epoch: Epoch;
  /** A guest has been using the disks and resumes (the daemon restarted). It must be killed if acknowledged writes that
   * it has not flushed were lost. */
  readonly guestRuns: boolean;
  /** Called once if such writes were lost, now or later. That disk answers no more requests; close all disks once their
   * user has exited. */
  readonly onWritesLost: () => void;
  /** Disks to leave closed: the guest that resumes was started without them. */
  readonly without?: readonly string[];
  /** Open only this one of the VM's disks, with its overlays, at a socket where no guest looks for it. */
  readonly only?: { readonly disk: string; readonly socket: string; readonly readOnly: boolean };
}

export interface StorageDisks {
  readonly spareDisks: SpareDisks;
  readonly diskSizes: DiskSizes;
  readonly secondCopies: SecondCopies;
  readonly space: StorageSpace;
  openDisks(vm: VmId, options: OpenDisksOptions): Promise<OpenDisks>;
  /** Changes which failures a disk survives and how it is striped. Resolves when the new policy is committed; the data
   * moves in the background. Rejects with `unknown-object`, `policy-unsatisfiable`, `no-capacity`, and as
   * `setMetadata` does. */
  setDiskPolicy(vm: VmId, disk: string, policy: StoragePolicy): Promise<void>;
  /** Lets the VM's objects leave the hosts and sites that its creator chose. Rejects as `setMetadata` does. */
  unpin(vm: VmId): Promise<void>;
  /** Has the unreadable blocks of a disk taken as this host's replica has them, in the background. Rejects with
   * `unknown-object`, with `conflict` if there are none or the host has no in-sync replica, and as `setMetadata` does. */
  acceptBlocks(vm: VmId, disk: string, host: HostId): Promise<void>;
  /** Whether the object is pinned to fewer sites than it could span. */
  isGathered(object: ObjectId): boolean;
  /** Rejects if `setDiskPolicy` would be refused now. */
  checkDiskPolicy(vm: VmId, disk: string, policy: StoragePolicy): Promise<void>;
}
