// The state of one register at one acceptor, and its form in the journal. Either the whole state is written, so that a
// later entry makes up for an earlier one that failed. Or the journal gets the changes that many registers took in one
// message; that needs the records they were made from in the journal, which `journaling.ts` ensures.

import type { Ballot } from '../../model/ballot.ts';
import type { HostId, Incarnation, ObjectId, VmId } from '../../model/ids.ts';
import type { ObjectRecord, Voter, Voting } from '../../model/record.ts';
import type { JournaledHead } from './change-batch.ts';
import type { ForgottenId } from './forgotten-ids.ts';
import type { History } from './messages.ts';

export interface Accepted {
  readonly ballot: Ballot;
  readonly record: ObjectRecord;
  readonly history: History;
}

export interface AcceptorState {
  /** The voter whose state this is. If the same host joins again, it is another voter. */
  readonly voter: Voter;
  /** The voters named by the request that created this state. Once a record is accepted, its voters count. */
  readonly voting: Voting;
  readonly promised: Ballot | null;
  readonly accepted: Accepted | null;
  /** Whether the accepted record is known to be chosen. */
  readonly committed: boolean;
}

/** Says that the records accepted in these ballots of one host are committed. */
export interface Committed {
  readonly host: HostId;
  readonly incarnation: Incarnation;
  /** Object ids and ballot counters, alternating. */
  readonly of: (ObjectId | number)[];
}

type Entry =
  /** The whole state. */
  | { readonly object: ObjectId; readonly state: AcceptorState }
  | { readonly head: JournaledHead; readonly changes: readonly unknown[] }
  /** `forgottenIds` are mixed ids. */
  | {
      readonly committed: readonly Committed[];
      readonly forgottenIds?: readonly ForgottenId[];
      readonly forgottenVms?: readonly ForgottenId[];
    }
  | Dropped;

/** Drops a register. Only releases before 0.8.0 wrote `forgotten`, which keeps its id among the mixed ids. */
export type Dropped = {
  readonly object: ObjectId;
  /** The VM that has ended with the object. Both ids are kept. */
  readonly vm?: VmId;
} & ({ readonly forgotten: true } | { readonly dropped: true });

const encoder = new TextEncoder();
const decoder = new TextDecoder('utf-8', { fatal: true });

export function encodeEntry(entry: Entry): Uint8Array {
  return encoder.encode(JSON.stringify(entry));
}

/** Throws if the bytes are not an entry. */
export function decodeEntry(bytes: Uint8Array): Entry {
  return JSON.parse(decoder.decode(bytes)) as Entry;
}
