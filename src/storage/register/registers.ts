// The registers of one host: its acceptor, proposer and finisher behind one interface. Each object's record is a
// compare-and-swap register, replicated on the object's voters with Paxos. docs/internals/protocols/register.md describes the
// protocol and why it is safe.

import { type Ballot, compareBallots } from '../../model/ballot.ts';
import { HoldfastError } from '../../model/errors.ts';
import type { HostId, ObjectId, StoreId } from '../../model/ids.ts';
import {
  joinedAtCreation,
  type ObjectRecord,
  sameVoter,
  type Tombstone,
  type Voter,
  votersOf,
} from '../../model/record.ts';
import type { Environment } from '../../peer/environment.ts';
import type { Peer } from '../../peer/peer.ts';
import type { Journal } from '../journal/journal.ts';
import { type AcceptedState, type Acceptor, createAcceptor, isAbandoned } from './acceptor.ts';
import type { Admission } from './admission.ts';
import { Finisher } from './finisher.ts';
import type { ChangeOptions, Decide, Outcome, Target } from './outcome.ts';
import { Proposer } from './proposer.ts';
import { type KnownRecords, serveRelearning } from './relearning.ts';
import { type LearnerEvents, serveAcceptor } from './server.ts';
import { type CommitMs, VoterTimeouts } from './timeouts.ts';

export interface Registers
  extends Pick<Acceptor, 'forget' | 'forgotten' | 'addForgotten' | 'shedMixedIds'> {
  /** Identity of this host's store; null if the store could not be opened. */
  readonly store: StoreId | null;
  /** `count`: registers with a state on this host. `openCount`: those of them that are not known to be committed. */
  readonly count: number;
  readonly openCount: number;
  /** See `Proposer.change`. */
  change(
    target: Target,
    decide: Decide,
    options: ChangeOptions,
    done: (outcome: Outcome) => void,
  ): void;
  /** Ends an object on which nothing can be chosen any more, because most of its voters do not come back: they were
   * removed, have lost their stores, or are gone for long. `last` is the highest ballot known of it. */
  abandon(tombstone: Tombstone, last: Ballot | null): void;
  /** The record that this host's own voter has accepted. */
  accepted(object: ObjectId): AcceptedState | null;
  /** See `Acceptor`. */
  saveAgain(object: ObjectId): void;
  /** The accepted records that this voter knows to be committed; they fill the directory at start. Objects that this
   * store was only ever asked to vote on are left out: a tombstone is kept only for the stores of voters, so such a
   * record may have outlived its tombstone. */
  committed(): AcceptedState[];
  /** The other records that this voter has accepted. Without a quorum, it never learns whether they were committed. */
  undecided(): AcceptedState[];
  /** Gives a record that is known to be committed (the directory has it) to this host's own voter, if it has one. */
  learn(record: ObjectRecord, ballot: Ballot): void;
  /** Whether this voter either has no state of the object, or has accepted exactly this ballot, durably, and knows that
   * it is committed. */
  hasNothingBut(object: ObjectId, ballot: Ballot): boolean;
  /** See `Acceptor.settle`. */
  settle(done: (error: HoldfastError | null) => void): void;
  /** From now on, helps other hosts to relearn votes that they have lost. */
  serveRelearning(known: KnownRecords): void;
  /** Starts the finisher, which completes what others left half-way. Voting and changes work without it. */
  start(): void;
  stop(): void;
}

interface RegistersOptions
  extends LearnerEvents,
    Pick<Environment, 'peer' | 'clock' | 'random' | 'log' | 'probe' | 'timings'> {
  /** The opened store, or the reason why it could not be opened. In that case this host votes on nothing (`notVoter`).
   * It proposes nothing either, because it has no durable incarnation to make ballots from. */
  readonly journal: Journal | HoldfastError;
  readonly admission: Admission;
  readonly commitMs: CommitMs;
  /** Which hosts are behind a witness's line, and the peer through which the proposer shares it. Absent: none is. */
  readonly far?: { readonly isFar: (host: HostId) => boolean; readonly peer: Peer };
  /** Called when a record is committed. Calls may repeat and come out of order: the higher ballot wins. `notified`
   * lists the hosts whose voters have the record and are notified that it is committed. */
  readonly onCommitted: (record: ObjectRecord, ballot: Ballot, notified: readonly HostId[]) => void;
}

export function createRegisters(options: RegistersOptions): Registers {
  const { peer, probe, journal, timings, onCommitted, far } = options;
  const log = options.log.child('register');
  const incarnation =
    journal instanceof HoldfastError ? journal : journal.superblock.state.incarnation;
  const timeouts = new VoterTimeouts(timings, options.commitMs, far?.isFar);
  const proposer = new Proposer({ ...options, peer: far?.peer ?? peer, timeouts, incarnation });

  // Registers that the journal replays may be open before the finisher exists: they are kept for it here.
  const early: ObjectId[] = [];
  let finisher: Finisher | null = null;
  const acceptor = createAcceptor({
    ...options,
    self: peer.self,
    log,
    onOpen(object, open) {
      if (finisher !== null) finisher.noticed(object, open);
      else if (open) early.push(object);
    },
  });
  finisher = new Finisher({
    ...options,
    log,
    timeouts,
    proposer,
    state: (object) => acceptor.state(object),
  });
  for (const object of early) finisher.noticed(object, true);
  for (const [, { promised, accepted }] of acceptor.all()) {
    proposer.saw(promised);
    proposer.saw(accepted?.ballot ?? null);
  }

  serveAcceptor(peer, acceptor, log, options);
  peer.onSession((host: HostId, up: boolean) => {
    if (!up) finisher.lost(host);
  });

  return {
    get store() {
      return acceptor.store;
    },
    get count() {
      return acceptor.count;
    },
    get openCount() {
      return finisher.openCount;
    },
    change: (target, decide, how, done) => proposer.change(target, decide, how, done),
    abandon(tombstone, last) {
      proposer.saw(last);
      proposer.saw(acceptor.state(tombstone.id)?.promised ?? null);
      const ballot = proposer.newBallot();
      probe.reached({ at: 'register.abandoned', object: tombstone.id, ballot, record: tombstone });
      onCommitted(tombstone, ballot, []);
    },
    accepted: (object) => acceptor.accepted(object),
    saveAgain: (object) => acceptor.saveAgain(object),
    committed: () =>
      [...acceptor.all()].flatMap(([object, { voter, committed }]) => {
        const accepted = committed ? acceptor.accepted(object) : null;
        const counts =
          accepted !== null &&
          (mayHaveVoted(voter, accepted.record) || isAbandoned(accepted.record));
        return counts ? [accepted] : [];
      }),
    undecided: () =>
      [...acceptor.all()].flatMap(([object, { committed }]) =>
        committed ? [] : (acceptor.accepted(object) ?? []),
      ),
    learn(record, ballot) {
      const voter = learnerOf(acceptor, peer.self, record, ballot);
      if (voter === undefined) return;
      acceptor.learn({ object: record.id, voter, ballot, record, history: [] }, (error) => {
        if (error !== null) log.debug(`${record.id} was learned and not saved: ${error.message}`);
      });
    },
    hasNothingBut(object, ballot) {
      if (acceptor.state(object) === null) return true;
      const accepted = acceptor.accepted(object);
      if (accepted === null || compareBallots(accepted.ballot, ballot) !== 0) return false;
      return accepted.committed && accepted.durable;
    },
    settle: (done) => acceptor.settle(done),
    forget: (entry, done) => acceptor.forget(entry, done),
    forgotten: acceptor.forgotten,
    addForgotten: (set, ids, done) => acceptor.addForgotten(set, ids, done),
    shedMixedIds: () => acceptor.shedMixedIds(),
    serveRelearning: (known) => serveRelearning(peer, acceptor, proposer, known),
    start: () => finisher.start(),
    stop() {
      finisher.stop();
      proposer.stop();
    },
  };
}

/** The voter as which this host is to learn a committed record. Undefined if it has no part in the object, or knows the
 * record already. */
function learnerOf(
  acceptor: Acceptor,
  self: HostId,
  record: ObjectRecord,
  ballot: Ballot,
): Voter | undefined {
  // Most committed records that reach the directory came from this voter itself.
  const known = acceptor.state(record.id);
  if (known?.committed && compareBallots(ballot, known.accepted?.ballot ?? null) === 0) {
    return undefined;
  }
  // A voter that has left the object learns the record, too: it refers those who still ask it to the new voters.
  // While this host takes its own place with another store, it is named twice, the new store last.
  const own = votersOf(record).findLast(({ host }) => host === self);
  // A tombstone creates no state, so a voter that has missed its own return learns it under its former number.
  if (known !== null && record.kind === 'tombstone') return known.voter;
  if (!isAbandoned(record)) return own ?? known?.voter;
  // Every store keeps the tombstone of an abandoned object, even if it has no vote for it.
  const { store } = acceptor;
  if (own?.store === store) return own;
  return store === null ? undefined : { host: self, store, joined: joinedAtCreation };
}

/** Whether this voter is one of the record's voters, or may have been one earlier. */
function mayHaveVoted(voter: Voter, record: ObjectRecord): boolean {
  return record.votersChanged === true || votersOf(record).some((one) => sameVoter(one, voter));
}
