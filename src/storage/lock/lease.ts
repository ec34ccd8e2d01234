// The state of one lease on its holder: shared by the state machine (holder.ts) and the vote count (quorums.ts).

import type { Epoch, HostId, ObjectId, VmId } from '../../model/ids.ts';
import { groupsOf, type Voting } from '../../model/record.ts';
import type { VoterNumber } from './messages.ts';

export interface Lease {
  readonly vm: VmId;
  readonly object: ObjectId;
  readonly epoch: Epoch;
  /** The voters that are asked for this lease, in one group or two. */
  voting: Voting;
  seats: readonly Seat[];
  /** The tally's slots for this lease, one for each group. */
  slots: readonly number[];
  /** Whether these groups cover the present deadline, and so all earlier ones. */
  isSettled: boolean;
  /** `acquiring`: the lease is not valid, but voters are asked for it; heartbeats do not list the VM. `lapsed`: they
   * list the VM if its guest is known to be paused. If not, other hosts wait for the lease to expire, safety margin
   * included. */
  state: 'acquiring' | 'valid' | 'lapsed';
  /** Number of the last lapse. A report that the guest is paused counts only for the lapse that it belongs to. */
  lapse: number;
  isPaused: boolean;
  /** The first heartbeat that does not list the VM. Older ones protect nothing. */
  firstSequence: number;
  acquiringSinceMs: number;
  /** No new attempt to acquire the lease before this time: one has just failed, and other hosts get one lease duration
   * to take over. Infinity: never again. */
  retryAtMs: number;
  /** Until when this host gives the lease up on purpose, because it cannot serve the guest. */
  withheldUntilMs: number;
  /** The lock is offered to the target of a migration. The lease is not requested until that is revoked. */
  isYielded: boolean;
  everValid: boolean;
  deadlineMs: number;
}

/** The part of one voter in one lease. */
export interface Seat {
  readonly voter: VoterState;
  /** `slot`: the tally's slot of the voter's group. `index`: the voter's place in it. */
  readonly slot: number;
  readonly index: number;
  /** Number under which the voter confirmed the lock; null if it has not, or if its confirmation is outdated. */
  confirmed: VoterNumber | null;
}

/** A host, possibly this one, as a voter for locks of this host. */
export interface VoterState {
  readonly host: HostId;
  /** The voter's newest acknowledgement. */
  ack: CountedAck | null;
  readonly leases: Set<Lease>;
  /** A `lease.confirm` is in flight. */
  isAsked: boolean;
  /** A cache of the leases for which this voter counts. While only its acknowledgements change, they are counted from
   * this list alone, without reading the leases. Null: it must be rebuilt. */
  counted: CountedSeats | null;
}

export interface CountedSeats {
  /** Places in the tally. */
  readonly places: readonly number[];
  readonly width: number;
  /** Whether the voter still has to be asked to confirm some lock. */
  readonly hasUnconfirmed: boolean;
}

export interface Ack {
  readonly sequence: number;
  readonly sentAtMs: number;
  readonly number: VoterNumber;
}

export interface CountedAck extends Ack {
  /** Until when a majority of such acknowledgements lets a guest run. */
  readonly deadlineMs: number;
}

/** A text that is equal for equal groups of voters. A voter is named by its host and joining number. */
export function votingKey(voting: Voting): string {
  return groupsOf(voting)
    .map((group) => group.map(({ host, joined }) => `${host}.${joined}`).join(' '))
    .join(' | ');
}
