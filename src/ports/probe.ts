// Probe points: named places in the protocols where tests can observe a host or inject a fault. Each lies where a crash
// is most revealing, between a decision and its consequences. In production there is no listener.
//
// A listener is called synchronously. It may read its argument, and it may stop the whole host at that line (power
// loss, a freeze), so the code after the call must survive a crash there, as all code must anyway. A listener must not
// throw, modify its argument, or call back into the host. It receives only values that the host already has.

import type { Ballot } from '../model/ballot.ts';
import type { ErrorCode } from '../model/errors.ts';
import type { WaitReason } from '../model/ha/recovery.ts';
import type { ComponentId, Epoch, HostId, ObjectId, Term, VmId } from '../model/ids.ts';
import type { ObjectRecord, Voter } from '../model/record.ts';

export interface Probe {
  reached(point: Point): void;
  /** Small writes go through the smallest ring whether or not they gain from it. A test's guest is too slow to gain. */
  readonly forcesRings?: boolean;
  /** Snapshots get qcow2 layers, as they do before an upgrade from 0.8.0 is finished. */
  readonly forcesQcow2?: boolean;
}

/** How a change of a record ended. `changed`: it is committed, and `record` is what it wrote, made from `read`. If the
 * two are the same, it kept the record, which is a read. `refused`: it saw `read`, which is committed (null: nothing
 * ever was), and wrote nothing. `failed`: it did not happen and never will; this says nothing about the record.
 * `unknown`: it may have happened, or may still happen. */
export type ChangeEnd = 'changed' | 'refused' | 'failed' | 'unknown';

/** The steps of each operation on a snapshot, in their order. Each point lies just after its step. */
export const snapshotSteps = {
  create: ['begun', 'layerAdded', 'held', 'switched', 'captured'],
  revert: ['revertBegun', 'laterDropped', 'layerEmptied'],
  remove: ['merging', 'mergeReady', 'merged', 'layerDropped'],
} as const;
export type SnapshotStep = (typeof snapshotSteps)[keyof typeof snapshotSteps][number];

/** The steps of a live migration, in the order in which a successful one reaches them, and the host that does. */
export const migrationSteps = {
  /** The order is accepted; the target has not been asked. */
  'migration.begun': 'source',
  /** Memory is reserved and the disks are parked; there is no process yet. */
  'migration.reserved': 'target',
  /** The target waits for the stream, and the ticket is in the VM's record. */
  'migration.prepared': 'source',
  /** The stream has begun, while the guest runs. */
  'migration.copying': 'source',
  /** The guest's processors have stopped; the rest of its state has not been sent. */
  'migration.converged': 'source',
  /** The whole state is loaded; the source has not been told. */
  'migration.received': 'target',
  /** The target has confirmed the state, and the disks are flushed. The lease is still valid. */
  'migration.sent': 'source',
  /** The guard has paused the guest and the lease has lapsed; the target has not been told. */
  'migration.yielded': 'source',
  /** The target is about to propose its lock. */
  'migration.taking': 'target',
  /** The commit point has passed. The target has no lease yet. */
  'migration.taken': 'target',
  /** The guest runs; its disk requests may still be held. */
  'migration.activated': 'target',
  /** The disks are open; the source has not been told. */
  'migration.opened': 'target',
} as const;
export type MigrationStep = keyof typeof migrationSteps;

/** A suspend: the empty object exists; the processors have stopped; all is durable; the commit is known. A resume: the
 * memory is loaded; the record has no saved memory any more, and the processors have not run. */
export type SavedMemoryStep =
  `checkpoint.${'created' | 'stopped' | 'saved' | 'committed' | 'loaded' | 'consumed'}`;

export type Point =
  // --- register, as proposer ---
  /** A change begins; none of its messages has been sent. `call` is unique within a run of this host. */
  | { readonly at: 'register.invoked'; readonly object: ObjectId; readonly call: number }
  /** The change has ended, and nobody has been answered. Changes that never began (the host stopped, or their time was
   * up while they were queued) reach neither this point nor `register.invoked`. */
  | {
      readonly at: 'register.returned';
      readonly object: ObjectId;
      readonly call: number;
      readonly outcome: ChangeEnd;
      /** Null unless `changed`. */
      readonly record: ObjectRecord | null;
      /** Null if there was no record, and if the outcome is `failed` or `unknown`. */
      readonly read: ObjectRecord | null;
    }
  /** A majority has promised; the proposer is about to send the accepts to all voters. */
  | {
      readonly at: 'register.accepting';
      readonly object: ObjectId;
      readonly ballot: Ballot;
      readonly record: ObjectRecord;
    }
  /** The first voter has accepted, and one voter is not a majority. */
  | { readonly at: 'register.acceptedOne'; readonly object: ObjectId }
  /** A majority has accepted; nothing has been announced, taught or answered. */
  | {
      readonly at: 'register.committed';
      readonly object: ObjectId;
      readonly ballot: Ballot;
      readonly record: ObjectRecord;
    }
  /** All voters of a disk are permanently gone, and this host deletes the disk without them. */
  | {
      readonly at: 'register.abandoned';
      readonly object: ObjectId;
      readonly ballot: Ballot;
      readonly record: ObjectRecord;
    }
  // --- register, as voter ---
  /** This voter has accepted the record durably and is about to answer. Reached again if it is asked again. */
  | {
      readonly at: 'acceptor.accepted';
      readonly object: ObjectId;
      readonly ballot: Ballot;
      readonly record: ObjectRecord;
      /** The voter that this host was asked as. */
      readonly voter: Voter;
    }
  // --- locks and leases ---
  /** This host has taken the lock, to start the VM or to remove it, and that is committed. It has no lease for it yet,
   * and no disk is open. Not reached for the lock under which a VM is created. */
  | {
      readonly at: 'lock.taken';
      readonly vm: VmId;
      readonly epoch: Epoch;
      /** The lock was taken on condition that the VM is still protected: a start by HA. */
      readonly byHa: boolean;
    }
  /** This host's release of the lock is committed, and nobody has been answered. */
  | { readonly at: 'lock.released'; readonly vm: VmId; readonly epoch: Epoch }
  /** The lease's deadline has passed. No listener has been notified, so this has not paused the guest yet. */
  | { readonly at: 'lease.lapsed'; readonly vm: VmId; readonly epoch: Epoch }
  /** A lapsed lease is valid again. No listener has been notified, so the guest is still paused. */
  | { readonly at: 'lease.regained'; readonly vm: VmId; readonly epoch: Epoch }
  /** This voter admits a record that ends the lock of `holder` without the holder's doing. That is decided, but the
   * record is not accepted yet. */
  | { readonly at: 'lease.ended'; readonly object: ObjectId; readonly holder: HostId }
  // --- disks ---
  /** The new fence is committed in the record; no component has taken it yet. */
  | {
      readonly at: 'disk.fenced';
      readonly object: ObjectId;
      readonly epoch: Epoch;
      readonly open: number;
    }
  /** All in-sync replicas are open and fenced; I/O can start from the next line. */
  | {
      readonly at: 'disk.opened';
      readonly object: ObjectId;
      readonly epoch: Epoch;
      readonly hasClient: boolean;
    }
  /** A disk that moves is closed in its old worker, and not yet open in the new one. */
  | { readonly at: 'disk.leftWorker'; readonly object: ObjectId }
  /** A new in-sync set is committed. Nothing has been acknowledged without the removed components yet, and nothing has
   * been read from the added ones. */
  | {
      readonly at: 'disk.inSyncChanged';
      readonly object: ObjectId;
      readonly inSync: readonly ComponentId[];
      readonly removed: readonly ComponentId[];
      readonly added: readonly ComponentId[];
    }
  /** The component holds everything, durably. The host is about to ask the register to count it; reached again at each
   * attempt. */
  | {
      readonly at: 'resync.joining';
      readonly object: ObjectId;
      readonly component: ComponentId;
    }
  /** The component has lacked blocks that no replica had marked, which only damage explains. */
  | { readonly at: 'resync.unmarked'; readonly object: ObjectId; readonly component: ComponentId }
  /** Old and new voters decide together from now on. */
  | { readonly at: 'voters.joint'; readonly object: ObjectId }
  | { readonly at: 'voters.changed'; readonly object: ObjectId }
  /** The record names a new component in place of one that is gone; the new one is still empty. */
  | { readonly at: 'copy.replaced'; readonly object: ObjectId; readonly component: ComponentId }
  /** `partial.filled`: a partial replica is about to be called complete. `partial.merging`: its base is about to get its
   * content. `partial.merged`: the record has the base in sync. */
  | {
      readonly at: 'partial.filled' | 'partial.merging' | 'partial.merged';
      readonly object: ObjectId;
      readonly component: ComponentId;
    }
  /** `mirror.added`: the record names a mirror that holds nothing yet. `mirror.removed`: the record no longer names a
   * mirror whose files still exist. */
  | {
      readonly at: 'mirror.added' | 'mirror.removed';
      readonly object: ObjectId;
      readonly components: readonly ComponentId[];
    }
  /** The record names a target layout that is to be filled; none of its components exists yet. */
  | { readonly at: 'next.begun'; readonly object: ObjectId }
  /** From now on every write goes to both the current and the target layout. */
  | { readonly at: 'next.filling'; readonly object: ObjectId }
  /** The target layout has all data, durably, and nothing is in flight. The host is about to commit the swap. */
  | { readonly at: 'next.swapping'; readonly object: ObjectId }
  /** The record names the target layout as the disk's layout; no request has resumed yet. */
  | { readonly at: 'next.swapped'; readonly object: ObjectId }
  /** Every replica that gets writes has room for a larger size. The host is about to commit that. */
  | { readonly at: 'growth.reserved'; readonly object: ObjectId }
  /** The record has the larger size; no component has it yet. */
  | { readonly at: 'growth.committed'; readonly object: ObjectId }
  // --- the recycle bin ---
  /** The host is about to purge an item of the VM early: for the space that its device lacks, or because this object has no other
   * place. `demandBytes` is what thick replicas wait for. */
  | {
      readonly at: 'bin.yielding';
      readonly vm: VmId;
      readonly to:
        | { readonly file: ComponentId; readonly demandBytes: number }
        | { readonly leaving: ObjectId; readonly lacks: 'room' | 'hosts' };
    }
  // --- guests and protection ---
  /** The disks are open and served; the host is about to start the guest's process. */
  | { readonly at: 'guest.starting'; readonly vm: VmId; readonly epoch: Epoch }
  /** The start has succeeded: the guest runs, or is paused because its lease has lapsed meanwhile. Nobody has been
   * notified yet, not even HA. */
  | { readonly at: 'guest.started'; readonly vm: VmId; readonly epoch: Epoch }
  /** The guest is hung, a final check included, and the master wants it killed; nothing has been done yet. */
  | { readonly at: 'guest.hung'; readonly vm: VmId; readonly epoch: Epoch }
  /** Like `guest.hung`, for a guest whose service check keeps failing. */
  | { readonly at: 'guest.failing'; readonly vm: VmId; readonly epoch: Epoch }
  /** A change of the protection state is committed, and is acknowledged next. A metadata write is acknowledged to the
   * master that made it. The end of protection, which comes with the release of the lock after a power-off, is
   * acknowledged to the runner, or to nobody if it was made late. An end with an unknown outcome does not reach this
   * point. */
  | {
      readonly at: 'protection.set';
      readonly vm: VmId;
      readonly protected: boolean;
      readonly epoch: Epoch;
    }
  // --- live migration ---
  /** `migration.revoking`: the source aborts after it has yielded, and is about to revoke the ticket.
   * `migration.revoked`: that is committed, and the guest is still paused. */
  | {
      readonly at: MigrationStep | 'migration.revoking' | 'migration.revoked';
      readonly vm: VmId;
      readonly from: HostId;
      readonly to: HostId;
    }
  // --- snapshots ---
  | { readonly at: SavedMemoryStep; readonly vm: VmId; readonly epoch: Epoch }
  | { readonly at: `snapshot.${SnapshotStep}`; readonly vm: VmId; readonly snapshot: number }
  // --- HA ---
  /** This host is the master of this term; it has not announced that yet. */
  | { readonly at: 'ha.elected'; readonly term: Term }
  /** This host is no longer master; its lists are dropped. */
  | { readonly at: 'ha.abdicated' }
  /** The master has read the metadata of all VMs, this many. */
  | { readonly at: 'ha.metadataGet'; readonly values: number }
  /** The master has put the VM on its wait list. Reached again after each failed check. */
  | { readonly at: 'ha.waiting'; readonly vm: VmId; readonly reason: WaitReason }
  /** The master is about to order `on` to start the VM. */
  | { readonly at: 'ha.restarting'; readonly vm: VmId; readonly on: HostId }
  /** The order was refused, or its outcome is unknown (`timeout`, `unreachable`). */
  | {
      readonly at: 'ha.restartFailed';
      readonly vm: VmId;
      readonly on: HostId;
      readonly code: ErrorCode;
    };

/** Nobody listens: what every host has in production. */
export const noProbe: Probe = { reached() {} };
