// The messages of the lock and lease protocol, which hosts exchange over the storage network.

import type { Epoch, Incarnation, ObjectId, VmId } from '../../model/ids.ts';
import type { Voting } from '../../model/record.ts';
import type { Message } from '../../peer/typed-peer.ts';
import type { LockStatus } from '../api/locks.ts';
import type { StoreReport } from '../devices/report.ts';

export interface LockMessages {
  'storage.heartbeat': Message<Heartbeat>;
  'storage.heartbeatAck': Message<HeartbeatAckBody>;
  'lease.confirm': Message<ConfirmRequest, ConfirmAnswer>;
  'lease.status': Message<{ readonly object: ObjectId }, StatusAnswer>;
  /** Asks a host to release a lock that it holds for repair. Answered when the lock is free. */
  'lock.yield': Message<{ readonly vm: VmId }>;
  /** The same for an offline repair only, which may decline. */
  'lock.pauseRepair': Message<{ readonly vm: VmId }>;
}

/** `storage.heartbeat`: one per pair of hosts, not per VM. */
export interface Heartbeat {
  readonly incarnation: Incarnation;
  /** Grows with each heartbeat of this incarnation. */
  readonly sequence: number;
  /** How long the receiver shall protect the sender's locks. */
  readonly leaseDurationMs: number;
  /** The lease is for a planned restart of the sender's daemon. This only explains the wait to users. */
  readonly isForRestart?: true;
  /** The receiver votes on none of the sender's leases. */
  readonly needsNoAck?: true;
  /** Silence after which the sender would suspect another host. Its own heartbeats may be as far apart as its
   * configuration allows. */
  readonly suspectAfterMs: number;
  /** VMs that the sender does not run, although some record may name it as their holder. Their guests are paused or do
   * not exist, and the sender does not rely on the receiver's protection. */
  readonly lapsed: readonly VmId[];
  readonly store: StoreReport;
  /** Digest of the sender's directory. Equal digests mean equal directories. */
  readonly digest: string;
}

/**
 * Names a state of a voter's promises to one holder. It changes when the voter restarts, and when it decides to end a
 * lock of this holder: what was confirmed under an older number no longer counts.
 */
export type VoterNumber = string;

export interface HeartbeatAck {
  readonly incarnation: Incarnation;
  readonly sequence: number;
  readonly number: VoterNumber;
}

/** `storage.heartbeatAck`: a `HeartbeatAck` without field names. */
export type HeartbeatAckBody = readonly [Incarnation, number, VoterNumber];

/** `lease.confirm` asks whether the receiver's accepted records carry these locks of the sender, and these voters. */
export interface ConfirmRequest {
  readonly locks: readonly {
    readonly object: ObjectId;
    readonly epoch: Epoch;
    /** See `votingKey`. */
    readonly voting: string;
  }[];
}

export interface ConfirmAnswer {
  readonly number: VoterNumber;
  readonly confirmed: readonly ObjectId[];
  /** Objects whose locks are carried, too, but could still be undone by a crash: to be asked for again. Absent if there
   * are none. */
  readonly notYet?: readonly ObjectId[];
}

/** The answer to `lease.status` for an object: the voter's accepted record, and how long its lock stays protected. */
/** The lock as this one voter has it. */
export interface StatusAnswer extends Omit<LockStatus, 'roundTripMs'> {
  readonly revision: number;
  /** The voters of the record, which decide on the next one. */
  readonly voting: Voting;
  /** Recent duration of a batch in the voter's journal. Absent if it is short. */
  readonly commitMs?: number;
}
