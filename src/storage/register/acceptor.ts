// The acceptor: the voter's side of all registers of this store. It decides at once, on the state in memory, and
// answers when that state is durable. It never forgets a promise, and it never answers with something that a crash
// could undo. See docs/internals/protocols/register.md, "What an acceptor keeps".

import { type Ballot, compareBallots, formatBallot } from '../../model/ballot.ts';
import { HoldfastError } from '../../model/errors.ts';
import type { HostId, ObjectId, StoreId } from '../../model/ids.ts';
import {
  joinedAtCreation,
  type Lock,
  type ObjectRecord,
  sameVoter,
  sameVoting,
  type Voter,
  type Voting,
  votersOf,
  votingOf,
} from '../../model/record.ts';
import type { Environment } from '../../peer/environment.ts';
import { promised as whenDone } from '../../ports/disk-calls.ts';
import type { LogFields } from '../../ports/log.ts';
import type { Journal } from '../journal/journal.ts';
import { type Accepted, type AcceptorState, type Dropped, encodeEntry } from './acceptor-state.ts';
import type { Admission } from './admission.ts';
import { changedFrom } from './change-batch.ts';
import {
  type ForgottenId,
  type ForgottenSet,
  nothingForgotten,
  type ReadonlyForgottenIds,
} from './forgotten-ids.ts';
import { ChangesEntry, CommittedEntry, type Register, StateEntry } from './journaling.ts';
import type {
  AcceptorAnswer,
  AcceptRequest,
  Change,
  ChangesAnswer,
  ChangesHead,
  LearnRequest,
  PrepareRequest,
} from './messages.ts';
import { drop, newest, replay } from './replay.ts';

/** Called exactly once: at once, or when the state that the answer rests on is durable. `bad-request` means that
 * nothing was done. With any other error the append failed, and it is unknown whether the state was written. */
export type Answer = (error: HoldfastError | null, answer: AcceptorAnswer | null) => void;

export interface AcceptedState extends Accepted {
  readonly committed: boolean;
  /** False while a crash could still bring back an older state. */
  readonly durable: boolean;
  /** False while a crash could still bring back another lock or other voters. Such a lock is protected, but must not be
   * confirmed to its holder. */
  readonly isLockDurable: boolean;
}

export interface Acceptor {
  /** Why this voter refuses every request; null if it does not. */
  readonly failure: HoldfastError | null;
  readonly store: StoreId | null;
  /** Number of registers with a state here. */
  readonly count: number;
  /** Objects whose tombstones were dropped. They never get a state here again. */
  readonly forgotten: Readonly<Record<ForgottenSet, ReadonlyForgottenIds>>;
  prepare(from: HostId, request: PrepareRequest, answer: Answer): void;
  accept(from: HostId, request: AcceptRequest, answer: Answer): void;
  /** `accept` for many records, each given as a change of the record that is accepted here. `bytes` is the encoded form
   * of `changes`. The answer lists the changes that were not accepted. */
  acceptChanges(
    from: HostId,
    head: ChangesHead,
    changes: readonly Change[],
    bytes: Uint8Array,
    answer: (error: HoldfastError | null, answer: ChangesAnswer) => void,
  ): void;
  learn(request: LearnRequest, answer: Answer): void;
  /** Notes that the record accepted in this ballot is chosen, and returns it. Returns `newer` if a newer ballot is
   * accepted here, and null if neither is. */
  chosen(object: ObjectId, ballot: Ballot): ObjectRecord | 'newer' | null;
  accepted(object: ObjectId): AcceptedState | null;
  state(object: ObjectId): AcceptorState | null;
  /** Writes a state again whose append failed. Otherwise it could stay unsaved permanently, because nobody may ever
   * change this register again. */
  saveAgain(object: ObjectId): void;
  all(): IterableIterator<[ObjectId, AcceptorState]>;
  /** Calls back once it is durable, too, which records are known to be committed. */
  settle(done: (error: HoldfastError | null) => void): void;
  /** Drops a register permanently: its tombstone has been seen by all hosts. */
  forget(entry: Dropped, done: (error: HoldfastError | null) => void): void;
  /** Adds ids that another host has forgotten. States that exist here stay. */
  addForgotten(
    set: ForgottenSet,
    ids: readonly ForgottenId[],
    done: (error: HoldfastError | null) => void,
  ): void;
  /** Drops the mixed ids for good. From then on, no state is created for a voter without the mark of release 0.8.0. */
  shedMixedIds(): Promise<void>;
}

interface AcceptorOptions extends Pick<Environment, 'self' | 'log' | 'probe'> {
  /** The store's journal, or the reason why there is none. */
  readonly journal: Journal | HoldfastError;
  readonly admission: Admission;
  /** Called when a register becomes open (empty, or not known to be committed), and when it ceases to be. */
  readonly onOpen: (object: ObjectId, open: boolean) => void;
}

export function createAcceptor(options: AcceptorOptions): Acceptor {
  const { journal } = options;
  if (journal instanceof HoldfastError) return failedAcceptor(journal);
  return new DurableAcceptor(journal, options);
}

class DurableAcceptor implements Acceptor {
  readonly store: StoreId;
  readonly forgotten = nothingForgotten();
  readonly #options: AcceptorOptions;
  readonly #journal: Journal;
  readonly #registers = new Map<ObjectId, Register>();
  /** Commits that wait for the journal's next batch; null if there are none. */
  #committed: CommittedEntry | null = null;
  /** Whether the last append failed. */
  #isInTrouble = false;
  /** Registers that `saveAgain` is writing: a device that hangs is asked only once for each. */
  readonly #saving = new Set<Register>();

  constructor(journal: Journal, options: AcceptorOptions) {
    const { onOpen } = options;
    this.#options = options;
    this.#journal = journal;
    this.store = journal.superblock.state.store;
    if (journal.superblock.state.hasShedIds === true) this.forgotten.mixed.shed();
    journal.begin(
      (entry) => replay(this.#registers, this.forgotten, entry),
      () => this.#live(),
    );
    for (const [object, register] of this.#registers) {
      register.written = register.state.accepted?.ballot ?? null;
      if (!register.state.committed) onOpen(object, true);
    }
  }

  get failure(): HoldfastError | null {
    return this.#journal.failure;
  }

  get count(): number {
    return this.#registers.size;
  }

  prepare(from: HostId, request: PrepareRequest, answer: Answer): void {
    const { object, ballot, voter } = request;
    if (ballot.host !== from) return answer(badBallot(ballot, from), null);
    let register = this.#find(object, voter);
    if (register === null && (request.create || joins(voter, request.voting))) {
      register = this.#create(object, voter, request.voting);
    }
    if (register === null) return answer(null, this.#notVoter(object, voter));
    const { promised, accepted, committed } = register.state;
    const least = newest(promised, accepted?.ballot ?? null);
    if (
      compareBallots(ballot, promised) < 0 ||
      compareBallots(ballot, accepted?.ballot ?? null) <= 0
    ) {
      return answer(null, { answer: 'outbid', highest: least as Ballot });
    }
    if (compareBallots(ballot, promised) > 0) {
      this.#change(object, register, { ...register.state, promised: ballot });
    }
    // Report what was accepted at the time of the promise, not what is accepted when it is durable.
    this.#whenDurable(object, register, answer, {
      answer: 'promised',
      ballot: accepted?.ballot ?? null,
      record: accepted?.record ?? null,
      history: accepted?.history ?? [],
      committed,
    });
  }

  accept(from: HostId, request: AcceptRequest, answer: Answer): void {
    const { object, ballot, record, nextBallot, voter } = request;
    if (ballot.host !== from || nextBallot.host !== from)
      return answer(badBallot(ballot, from), null);
    let register = this.#find(object, voter);
    if (register === null && joins(voter, record)) {
      register = this.#create(object, voter, votingOf(record));
    }
    if (register === null) return answer(null, this.#notVoter(object, voter));
    const refusal = this.#vote(from, object, register, request);
    if (refusal !== null) return answer(null, refusal);
    const tellAndAnswer: Answer = (error, what) => {
      if (error === null)
        this.#options.probe.reached({ at: 'acceptor.accepted', object, ballot, record, voter });
      answer(error, what);
    };
    this.#whenDurable(object, register, tellAndAnswer, { answer: 'accepted' });
  }

  acceptChanges(
    from: HostId,
    head: ChangesHead,
    changes: readonly Change[],
    bytes: Uint8Array,
    answer: (error: HoldfastError | null, answer: ChangesAnswer) => void,
  ): void {
    const entry = new ChangesEntry(from, head, bytes);
    const refused: [number, AcceptorAnswer][] = [];
    let mustWait = false;
    for (let place = 0; place < changes.length; place += 1) {
      const change = changes[place] as Change;
      const { object, ballot } = change;
      const register = this.#find(object, head.voter);
      const isRepeated = compareBallots(register?.state.accepted?.ballot ?? null, ballot) === 0;
      const refusal =
        register === null
          ? this.#notVoter(object, head.voter)
          : this.#vote(from, object, register, change);
      if (refusal !== null || register === null) {
        refused.push([place, refusal as AcceptorAnswer]);
        entry.leaveOut(place);
        continue;
      }
      const { version } = register;
      const { record } = register.state.accepted as Accepted;
      if (version > register.durableVersion) mustWait = true;
      entry.taken.push({ place, change, record, register, version, isRepeated });
    }
    const finish = () => {
      for (const { change, record } of entry.taken) {
        const { object, ballot } = change;
        const { voter } = head;
        this.#options.probe.reached({ at: 'acceptor.accepted', object, ballot, record, voter });
      }
      answer(null, refused.length === 0 ? null : refused);
    };
    if (!mustWait) return finish();
    this.#journal.append(entry, (error) => {
      entry.settle(error);
      this.#tellOf(error, { changes: entry.taken.length });
      if (error === null) return finish();
      answer(error, null);
    });
  }

  learn(request: LearnRequest, answer: Answer): void {
    const { object, ballot, record, history, voter } = request;
    const register = this.#find(object, voter);
    if (register === null) {
      // This voter has no state because it missed the creation. It has promised nothing, so it may begin with a chosen
      // record. A tombstone needs no new state, unless nobody else keeps it.
      if (record === null || (record.kind === 'tombstone' && record.abandoned !== true)) {
        return answer(null, this.#notVoter(object, voter));
      }
      const created = this.#create(object, voter, votingOf(record), isAbandoned(record));
      if (created === null) return answer(null, this.#notVoter(object, voter));
      const accepted = { ballot, record, history };
      this.#change(object, created, { ...created.state, accepted, committed: true });
      return this.#whenDurable(object, created, answer, { answer: 'accepted' });
    }
    const { accepted, committed } = register.state;
    const order = compareBallots(ballot, accepted?.ballot ?? null);
    if (order === 0 && !committed) this.#commit(object, register, ballot);
    if (order <= 0) return answer(null, { answer: 'accepted' });
    if (record === null) return answer(null, this.#notVoter(object, voter));
    this.#options.admission.learned(accepted?.record ?? null, record);
    // This may be below a promise: see docs/internals/protocols/register.md, "Learning ignores promises".
    this.#change(object, register, {
      ...register.state,
      accepted: { ballot, record, history },
      committed: true,
    });
    this.#whenDurable(object, register, answer, { answer: 'accepted' });
  }

  chosen(object: ObjectId, ballot: Ballot): ObjectRecord | 'newer' | null {
    const register = this.#registers.get(object);
    const accepted = register?.state.accepted ?? null;
    const order = compareBallots(ballot, accepted?.ballot ?? null);
    if (register === undefined || accepted === null || order > 0) return null;
    if (order < 0) return 'newer';
    if (!register.state.committed) this.#commit(object, register, ballot);
    return accepted.record;
  }

  accepted(object: ObjectId): AcceptedState | null {
    const register = this.#registers.get(object);
    if (register === undefined || register.state.accepted === null) return null;
    return {
      ...register.state.accepted,
      committed: register.state.committed,
      durable: register.durableVersion >= register.version,
      isLockDurable: register.durableVersion >= register.lockVersion,
    };
  }

  state(object: ObjectId): AcceptorState | null {
    return this.#registers.get(object)?.state ?? null;
  }

  saveAgain(object: ObjectId): void {
    const register = this.#registers.get(object);
    if (register === undefined || register.written !== null || this.#saving.has(register)) return;
    this.#saving.add(register);
    this.#whenDurable(object, register, () => this.#saving.delete(register), {
      answer: 'accepted',
    });
  }

  *all(): IterableIterator<[ObjectId, AcceptorState]> {
    for (const [object, register] of this.#registers) yield [object, register.state];
  }

  settle(done: (error: HoldfastError | null) => void): void {
    // The commits that wait for the next batch are written together with this entry.
    this.#journal.append(encodeEntry({ committed: [] }), done);
  }

  forget(entry: Dropped, done: (error: HoldfastError | null) => void): void {
    drop(this.#registers, this.forgotten, entry);
    this.#options.onOpen(entry.object, false);
    this.#journal.append(encodeEntry(entry), done);
  }

  addForgotten(
    set: ForgottenSet,
    ids: readonly ForgottenId[],
    done: (error: HoldfastError | null) => void,
  ): void {
    const added = ids.filter((id) => this.forgotten[set].add(id));
    if (added.length === 0) return done(null);
    this.#journal.append(idsEntry(set, added), done);
  }

  async shedMixedIds(): Promise<void> {
    const journal = this.#journal;
    // What this voter has learned must outlast a crash, because it could not learn it again.
    await whenDone((done) => this.settle(done));
    if ([...this.#registers.values()].some(({ durableVersion }) => durableVersion < 0))
      throw new HoldfastError('conflict', 'a new register is not saved yet');
    await journal.assertExists();
    // The ids may go only when both copies of the superblock have the rule that replaces them.
    await journal.superblock.update({ hasShedIds: true });
    await journal.superblock.writeOther();
    this.forgotten.mixed.shed();
    journal.compact();
  }

  #find(object: ObjectId, voter: Voter): Register | null {
    if (this.#journal.failure !== null) return null;
    const register = this.#registers.get(object);
    return register !== undefined && sameVoter(register.state.voter, voter) ? register : null;
  }

  /** Makes an empty state, in memory only: the caller makes it durable together with what it decides. */
  #create(object: ObjectId, voter: Voter, voting: Voting, isForTombstone = false): Register | null {
    if (this.#journal.failure !== null) return null;
    // Only a later joining replaces the state of an earlier one, which has left the voters since. The promises of the
    // earlier voter bind that voter alone.
    const earlier = this.#registers.get(object)?.state;
    if (earlier !== undefined && earlier.voter.joined >= voter.joined) return null;
    // The other voters may not know that the object was abandoned, and would continue it with an empty state here.
    if (earlier?.accepted != null && isAbandoned(earlier.accepted.record)) return null;
    if (voter.host !== this.#options.self || voter.store !== this.store) return null;
    const { vms, mixed } = this.forgotten;
    if (vms.has(object) || mixed.has(object)) return null;
    if (mixed.isShed && voter.level === undefined && !isForTombstone) return null;
    const state: AcceptorState = {
      voter,
      voting,
      promised: null,
      accepted: null,
      committed: false,
    };
    const register = { state, version: 0, durableVersion: -1, lockVersion: 0, written: null };
    this.#registers.set(object, register);
    this.#options.onOpen(object, true);
    return register;
  }

  /** The only place where the promise and the accepted record of a register change. Neither may go back. */
  #change(object: ObjectId, register: Register, next: AcceptorState): void {
    const before = register.state;
    if (compareBallots(next.promised, before.promised) < 0) throw new Error('a promise went back');
    if (compareBallots(next.accepted?.ballot ?? null, before.accepted?.ballot ?? null) < 0) {
      throw new Error('an accepted ballot went back');
    }
    register.state = next;
    register.version += 1;
    if (!keepsLockAndVoters(before.accepted, next.accepted))
      register.lockVersion = register.version;
    this.#options.onOpen(object, !next.committed);
  }

  /** Accepts the proposal in memory and returns null, or returns the reason for refusing it and changes nothing. */
  #vote(
    from: HostId,
    object: ObjectId,
    register: Register,
    proposal: AcceptRequest | Change,
  ): AcceptorAnswer | null {
    const { ballot, nextBallot } = proposal;
    const { promised, accepted, voter, voting } = register.state;
    if (accepted !== null && compareBallots(accepted.ballot, ballot) === 0) {
      // The request is repeated, or the record was learned before. The promise of `nextBallot` may still be new.
      if (compareBallots(nextBallot, promised) > 0) {
        this.#change(object, register, { ...register.state, promised: nextBallot });
      }
      return null;
    }
    const least = newest(promised, accepted?.ballot ?? null);
    if (compareBallots(ballot, least) < 0) return { answer: 'outbid', highest: least as Ballot };
    const next = acceptedNext(accepted, proposal);
    if (next === null) return { answer: 'behind' };
    const refusal = this.#leased(accepted, next.record, from);
    if (refusal !== null) return refusal;
    const raised = newest(ballot, nextBallot);
    const state = { voter, voting, promised: raised, accepted: next, committed: false };
    this.#change(object, register, state);
    return null;
  }

  #commit(object: ObjectId, register: Register, ballot: Ballot): void {
    register.state = { ...register.state, committed: true };
    this.#options.onOpen(object, false);
    if (this.#journal.failure !== null) return;
    if (this.#committed === null) {
      this.#committed = new CommittedEntry(() => {
        this.#committed = null;
      });
      this.#journal.appendLazily(this.#committed);
    }
    this.#committed.add(object, ballot);
  }

  /** Answers when the present state, or a newer one, is on the disk. */
  #whenDurable(object: ObjectId, register: Register, answer: Answer, what: AcceptorAnswer): void {
    if (register.durableVersion >= register.version) return answer(null, what);
    const entry = new StateEntry(object, register);
    this.#journal.append(entry, (error) => {
      entry.settle(error);
      this.#tellOf(error, { object });
      if (error !== null) return answer(error, null);
      answer(null, what);
    });
  }

  /** Warns only about the first failed append in a row: requests are repeated for as long as the trouble lasts. */
  #tellOf(error: HoldfastError | null, what: LogFields): void {
    if (error !== null) {
      const level = this.#isInTrouble ? 'debug' : 'warn';
      this.#options.log[level]('registers could not be saved', { ...what, reason: error.message });
    }
    this.#isInTrouble = error !== null;
  }

  #leased(accepted: Accepted | null, next: ObjectRecord, proposer: HostId): AcceptorAnswer | null {
    const current = accepted?.record ?? null;
    const remainingMs = this.#options.admission.admit(current, next, proposer);
    if (remainingMs <= 0) return null;
    return { answer: 'leased', remainingMs, lock: lockOf(current) };
  }

  #notVoter(object: ObjectId, voter: Voter): AcceptorAnswer {
    const failure = this.#journal.failure;
    if (failure !== null) return { answer: 'notVoter', reason: failure.message };
    const state = this.#registers.get(object)?.state;
    const asked = `${voter.host}/${voter.store}/${voter.joined}`;
    const reason =
      voter.store !== this.store
        ? `${this.#options.self} has the store ${this.store}, not ${voter.store}`
        : state === undefined
          ? `${this.#options.self} has no register of ${object}`
          : `${this.#options.self} votes for ${object} as joining ${state.voter.joined}, not as ${asked}`;
    return { answer: 'notVoter', reason };
  }

  *#live(): IterableIterator<Uint8Array> {
    for (const [object, { state }] of this.#registers) yield encodeEntry({ object, state });
    for (const set of ['vms', 'mixed'] as const)
      for (const ids of this.forgotten[set].portions()) yield idsEntry(set, ids);
  }
}

function idsEntry(set: ForgottenSet, ids: readonly ForgottenId[]): Uint8Array {
  return encodeEntry({ committed: [], [set === 'vms' ? 'forgottenVms' : 'forgottenIds']: ids });
}

/** The acceptor of a host whose store could not be opened: it votes on nothing. */
function failedAcceptor(failure: HoldfastError): Acceptor {
  const refuse = (answer: Answer) => answer(null, { answer: 'notVoter', reason: failure.message });
  return {
    failure,
    store: null,
    count: 0,
    forgotten: nothingForgotten(),
    prepare: (_from, _request, answer) => refuse(answer),
    accept: (_from, _request, answer) => refuse(answer),
    acceptChanges(_from, _head, changes, _bytes, answer) {
      const reason = failure.message;
      answer(
        null,
        changes.map((_, place) => [place, { answer: 'notVoter', reason }]),
      );
    },
    chosen: () => null,
    learn: (_request, answer) => refuse(answer),
    accepted: () => null,
    state: () => null,
    saveAgain() {},
    all: () => new Map<ObjectId, AcceptorState>().entries(),
    settle: (done) => done(failure),
    forget: (_entry, done) => done(failure),
    addForgotten: (_set, _ids, done) => done(failure),
    shedMixedIds: () => Promise.reject(failure),
  };
}

/** What accepting the proposal leads to; null if the proposal is a change of a record other than the accepted one. */
function acceptedNext(
  accepted: Accepted | null,
  proposal: AcceptRequest | Change,
): Accepted | null {
  if (!('base' in proposal)) {
    const { ballot, record, history } = proposal;
    return { ballot, record, history };
  }
  if (accepted === null || compareBallots(accepted.ballot, proposal.base) !== 0) return null;
  return changedFrom(accepted, proposal);
}

/** Whether the voter joins, or joined, by a change of the voters. That explains a missing state, so it may make one. */
function joins(voter: Voter, voting: Voting): boolean {
  return voter.joined > joinedAtCreation && votersOf(voting).some((one) => sameVoter(one, voter));
}

function keepsLockAndVoters(before: Accepted | null, next: Accepted | null): boolean {
  if (before === next) return true;
  if (before === null || next === null) return false;
  const [a, b] = [lockOf(before.record), lockOf(next.record)];
  return a?.holder === b?.holder && a?.epoch === b?.epoch && sameVoting(before.record, next.record);
}

export function isAbandoned(record: ObjectRecord): boolean {
  return record.kind === 'tombstone' && record.abandoned === true;
}

export function lockOf(record: ObjectRecord | null): Lock | null {
  return record?.kind === 'namespace' ? record.lock : null;
}

function badBallot(ballot: Ballot, from: HostId): HoldfastError {
  return new HoldfastError(
    'bad-request',
    `${from} uses the ballot ${formatBallot(ballot)} of another host`,
  );
}
