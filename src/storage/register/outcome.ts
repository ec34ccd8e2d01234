// The types of a register change: what it is asked to do, how it may end, and what it needs from the proposer that runs
// it.

import type { Ballot } from '../../model/ballot.ts';
import type { HoldfastError } from '../../model/errors.ts';
import type { HostId, ObjectId } from '../../model/ids.ts';
import { ownerText } from '../../model/names.ts';
import type { ObjectRecord, Voter, Voting } from '../../model/record.ts';
import type { Environment } from '../../peer/environment.ts';
import type { AcceptorAnswer, RegisterMessages } from './messages.ts';
import type { Proposal } from './outbox.ts';
import type { Found } from './quorum.ts';
import type { Lagging } from './tally.ts';
import type { VoterTimeouts } from './timeouts.ts';

export interface Target {
  readonly object: ObjectId;
  /** The voters as far as the caller knows. If the record names others, those count. */
  readonly voting: Voting;
  /** Voters without a state of the object make one: the object is new, or they may have missed its creation. */
  readonly create?: boolean;
  /** The record as far as the caller knows it; used only to name the object in errors. */
  readonly known?: ObjectRecord;
}

/** For errors: `VM web`, `disk0`, or the object's id. */
export function nameOf({ object, known }: Target): string {
  if (known?.kind === 'namespace') return ownerText(known.name);
  return known?.kind === 'disk' ? known.name : `object ${object}`;
}

/** A decision that writes the very object that was given keeps the record: its history stays as it is. */
export type Decision = { readonly write: ObjectRecord } | { readonly refuse: HoldfastError };

/** Called once per try, each time with the present record of the register, so it must be pure. */
export type Decide = (current: ObjectRecord | null) => Decision;

export type Outcome =
  | {
      readonly status: 'committed';
      readonly record: ObjectRecord;
      readonly ballot: Ballot;
      /** The record that `decide` was given; the record itself if it was kept. */
      readonly read: ObjectRecord | null;
    }
  /** `decide` refused this record, which is committed; null if nothing ever was. */
  | {
      readonly status: 'refused';
      readonly error: HoldfastError;
      readonly record: ObjectRecord | null;
      readonly ballot: Ballot | null;
    }
  /**
   * The change did not happen and never will: `inaccessible`, `conflict` (others were always faster), `store-damaged`
   * (this host cannot propose), `lock-held` (with the time after which a majority may admit it). `outcome-unknown`:
   * the change may have happened, or may still happen.
   */
  | { readonly status: 'failed'; readonly error: HoldfastError; readonly remainingMs?: number };

export interface ChangeOptions {
  /** Accepts a record in a new ballot even if it stays unchanged and is known to be committed. So it reaches voters
   * that accepted something newer which was never chosen. */
  readonly renew?: boolean;
  /** Which record to go on with if there is a choice; by default one whose lock this host holds. */
  readonly prefer?: (record: ObjectRecord | null) => boolean;
}

/** The promises of a majority for `ballot`. All voters of that majority have accepted `found`. */
export interface Remembered {
  readonly ballot: Ballot;
  readonly found: Found;
  readonly voting: Voting;
}

/** What the proposer provides to a change. */
export interface ChangeContext extends Pick<Environment, 'self' | 'clock' | 'random' | 'probe'> {
  readonly timeouts: VoterTimeouts;
  /** Returns a number that identifies a change within this run. */
  newCall(): number;
  newBallot(): Ballot;
  /** Makes all later ballots of this host higher than this one. */
  saw(ballot: Ballot | null): void;
  isConnected(voter: Voter): boolean;
  ask<Type extends 'register.prepare' | 'register.accept'>(
    voter: Voter,
    type: Type,
    request: RegisterMessages[Type]['request'],
    done: (error: HoldfastError | null, answer: AcceptorAnswer) => void,
  ): void;
  /** Asks all these voters to accept a record that is sent as a change. */
  propose(voters: readonly Voter[], proposal: Proposal): void;
  remember(object: ObjectId, remembered: Remembered | null): void;
  /** Notifies these voters that the record is chosen. */
  sendLearn(found: Found, voters: readonly Lagging[]): void;
  /** Announces that the record is chosen. That may have happened long ago, but some host may have missed it. `notified`
   * lists the hosts that are notified as voters that have the record. */
  announce(found: Found, notified: readonly HostId[]): void;
}
