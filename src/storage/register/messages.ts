// The messages between the proposers and acceptors of registers (message types `register.*`).

import type { Ballot } from '../../model/ballot.ts';
import type { Incarnation, ObjectId, StoreId } from '../../model/ids.ts';
import type { Lock, ObjectRecord, Voter, Voting } from '../../model/record.ts';
import type { Message } from '../../peer/typed-peer.ts';
import type { Patch } from './patch.ts';

export interface RegisterMessages {
  'register.prepare': Message<PrepareRequest, AcceptorAnswer>;
  'register.accept': Message<AcceptRequest, AcceptorAnswer>;
  /** See short-forms.ts. */
  'register.acceptShort': Message<ShortAcceptRequest, AcceptorAnswer>;
  /** Many accepts in one message, each as a patch. The payload is the changes, encoded as in change-batch.ts. */
  'register.changes': Message<ChangesHead, ChangesAnswer>;
  /** Proposers ignore the reply. */
  'register.learn': Message<LearnRequest, AcceptorAnswer>;
  /** One-way. */
  'register.chosen': Message<ChosenNotice>;
}

/** From a host whose journal has lost votes, to the other hosts. */
export interface RelearningMessages {
  /** Answered when all changes have ended that the receiver has begun so far. */
  'register.awaitChanges': Message<null>;
  /** The objects that name the sender's store as a voter, in the order of their ids: one page, from after this id. */
  'register.listVotes': Message<
    { readonly store: StoreId; readonly after: string },
    readonly KnownVote[]
  >;
  /** The receiver reads the record from a majority of the voters. Null: no record was chosen. */
  'register.reread': Message<Pick<KnownVote, 'object' | 'voting'>, Chosen | null>;
}

/** An object as a host's acceptor or directory has it. */
export interface KnownVote {
  readonly object: ObjectId;
  readonly voting: Voting;
  readonly ballot: Ballot | null;
}

export interface Chosen {
  readonly record: ObjectRecord;
  readonly ballot: Ballot;
}

/**
 * The ballots that wrote a record and its last predecessors, newest first. Accepting a record unchanged in a newer
 * ballot does not change its history. A proposer that did not learn the outcome of its change looks for its own ballot
 * in the history of the record that it finds.
 */
export type History = readonly Ballot[];

/** Number of ballots that a history keeps. If so many writes followed a change that the history no longer tells whether
 * it happened, its outcome is unknown. */
export const historyLength = 6;

export interface PrepareRequest {
  readonly object: ObjectId;
  readonly voter: Voter;
  readonly ballot: Ballot;
  /** Makes an empty state at a voter that has none. Set by whoever creates the object, and by finishers. */
  readonly create: boolean;
  /** All voters. An empty state keeps them, so that its finisher knows whom to ask. A voter that joins makes its state
   * whether or not `create` is set. */
  readonly voting: Voting;
  /** The proposer has the record of this ballot. A promise that reports this ballot may have null for it. */
  readonly known?: Ballot;
}

export interface AcceptRequest {
  readonly object: ObjectId;
  readonly voter: Voter;
  readonly ballot: Ballot;
  readonly record: ObjectRecord;
  readonly history: History;
  /** The acceptor promises this ballot as well, so that the proposer's next change needs no prepare. */
  readonly nextBallot: Ballot;
}

/** An accept whose record is a patch of the record of the ballot `base`. */
export interface ShortAcceptRequest extends Omit<AcceptRequest, 'record'> {
  readonly base: Ballot;
  readonly patch: Patch;
}

/** The body of `register.changes`; the changes themselves are its payload. */
export interface ChangesHead {
  readonly voter: Voter;
  readonly incarnation: Incarnation;
  /** Set only in messages of a host to itself, which need not parse what it has just written. */
  readonly changes?: readonly Change[];
}

export interface Change {
  readonly object: ObjectId;
  readonly ballot: Ballot;
  readonly nextBallot: Ballot;
  /** The ballot that the acceptor must have accepted, exactly. */
  readonly base: Ballot;
  readonly patch: Patch | null;
  /** The result of applying the patch to the base, if it is known already. */
  readonly record?: ObjectRecord;
}

/** The answers other than `accepted`, each with the index of its change; null if there are none. */
export type ChangesAnswer = readonly (readonly [number, AcceptorAnswer])[] | null;

/** Tells an acceptor of a record that is known to be committed. */
export interface LearnRequest extends Omit<AcceptRequest, 'record' | 'nextBallot'> {
  /** Null if the acceptor is known to have accepted the record in this ballot. */
  readonly record: ObjectRecord | null;
}

/** `register.chosen`: the records accepted in these ballots of one incarnation of the sender are committed. */
export interface ChosenNotice {
  readonly incarnation: Incarnation;
  /** Object ids and ballot counters, alternating. */
  readonly chosen: readonly (ObjectId | number)[];
}

export type AcceptorAnswer =
  | {
      readonly answer: 'promised';
      readonly ballot: Ballot | null;
      readonly record: ObjectRecord | null;
      readonly history: History;
      /** Whether the record is known to be committed. */
      readonly committed: boolean;
    }
  | { readonly answer: 'accepted' }
  /** The change was made from another record than the one accepted here: nothing was done. */
  | { readonly answer: 'behind' }
  /** `highest` is the highest ballot that this voter has promised or accepted; the request's is too low. */
  | { readonly answer: 'outbid'; readonly highest: Ballot }
  /** The record would end a lock whose lease this voter still protects. `lock` is the lock of the voter's own accepted
   * record, null if that has none. */
  | { readonly answer: 'leased'; readonly remainingMs: number; readonly lock: Lock | null }
  | { readonly answer: 'notVoter'; readonly reason: string };
