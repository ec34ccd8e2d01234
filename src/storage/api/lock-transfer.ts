// The store's part of a live migration: a VM's lock and disks pass from the source to the target, and the lock is never
// free in between. See docs/internals/protocols/migration.md.

import type { Epoch, HostId, VmId } from '../../model/ids.ts';
import type { OpenDisks, OpenDisksOptions } from './disks.ts';
import type { LockOptions } from './locks.ts';

/** The right of one host to take over one lock, until its holder revokes it. */
export interface TransferTicket {
  readonly vm: VmId;
  readonly from: HostId;
  readonly epoch: Epoch;
  /** Tells it from all other tickets of the VM. */
  readonly serial: number;
}

/** NBD exports that know only the size of their disks, and hold all requests. */
export interface ParkedDisks {
  readonly disks: OpenDisks['disks'];
  /** Layers read as empty ones until this resolves, so that a guest's process can start. It must be called before the
   * guest runs, which makes the process read them again. */
  holdReads(): Promise<void>;
  /** Opens all disks at once behind their exports. Resolves after one attempt each; those that fail are retried, while
   * their requests wait. Rejects with `fenced`, and then the exports are closed. */
  open(options: Pick<OpenDisksOptions, 'epoch' | 'onWritesLost'>): Promise<OpenDisks>;
  /** Like `open`, but all or nothing. Resolves with null, and then the exports are closed, if a disk cannot be opened now,
   * or the VM's disks are not those that were parked. */
  openAll(options: Pick<OpenDisksOptions, 'epoch' | 'onWritesLost'>): Promise<OpenDisks | null>;
  /** Only for disks that are not to be opened. */
  close(): Promise<void>;
}

export interface StorageLockTransfer {
  /** On the target. Rejects with `inaccessible` if this host cannot reach one of the disks. */
  parkDisks(vm: VmId, names: readonly string[]): Promise<ParkedDisks>;
  /** On the target: writes a ticket into the VM's record. Rejects with `conflict` unless `from` holds the lock at this
   * epoch. */
  requestTicket(vm: VmId, from: HostId, epoch: Epoch): Promise<TransferTicket>;
  /** On the source, whose guest must be paused: ends the lease until `revokeTicket`. Resolves when a majority of the
   * voters knows that, and rejects with `inaccessible`. */
  yieldLock(vm: VmId, epoch: Epoch): Promise<void>;
  /** On the target: takes the lock if the record still has the ticket, and calls `onTaken` once that is committed.
   * Resolves when the lease is valid. Rejects as `lock` does. */
  takeOverLock(
    ticket: TransferTicket,
    onTaken: (epoch: Epoch) => void,
    set?: LockOptions['set'],
  ): Promise<void>;
  /** On the source: removes any ticket from the record, and then requests the lease again. Once this has resolved, no
   * target can take the lock with a ticket that it has used so far. Rejects with `fenced` if the lock is lost. */
  revokeTicket(vm: VmId, epoch: Epoch): Promise<void>;
  /** Whether the directory shows that the lock was taken with this ticket. For reports only: it may lag. */
  wasTicketUsed(ticket: TransferTicket): boolean;
}
