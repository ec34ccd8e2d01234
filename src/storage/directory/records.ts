// Changes the records of objects that the directory knows. Each call is one change of the object's register, or an
// error that says what to do. A committed change is in the directory before the call returns.
// Objects that this build does not support are refused, except by `changeNamespace`: any host may write metadata, and
// must be able to release a lock.

import { HoldfastError } from '../../model/errors.ts';
import { type HostId, type ObjectId, revision, type VmId } from '../../model/ids.ts';
import {
  type DiskRecord,
  homeVoters,
  markedVoter,
  type NamespaceRecord,
  type ObjectRecord,
  type Retreat,
  sameHosts,
  sameVoter,
  type Tombstone,
  type Voting,
  votersOf,
  votingOf,
} from '../../model/record.ts';
import type { ChangeOptions, Decision, Target } from '../register/outcome.ts';
import type { Registers } from '../register/registers.ts';
import type { Directory } from './directory.ts';
import { assertSupported, assertSupportedWithDisks } from './needs.ts';

export type Prefer = (record: ObjectRecord | null) => boolean;

type VotingStep = Voting & { readonly retreat?: Retreat };

interface RecordsOptions {
  readonly registers: Registers;
  readonly directory: Directory;
  readonly self: HostId;
  /** Why this host must not change the object now; null if it may. */
  readonly refusal?: (known: ObjectRecord) => HoldfastError | null;
}

export class Records {
  readonly #options: RecordsOptions;
  #begun = 0;

  constructor(options: RecordsOptions) {
    this.#options = options;
  }

  /** How many register reads and changes have been started so far. */
  begun(): number {
    return this.#begun;
  }

  /** Writes the first record of a new object. */
  async create(record: ObjectRecord): Promise<void> {
    await this.#run(
      { object: record.id, voting: votingOf(record), create: true, known: record },
      (current) =>
        current === null
          ? { write: record }
          : {
              refuse: new HoldfastError(
                'conflict',
                `Object ${record.id} was created or deleted concurrently`,
              ),
            },
    );
  }

  /** `decide` returns the new record, or the current one to keep it, or throws the reason to refuse. It may be called
   * several times and must be pure. */
  changeNamespace(
    vm: VmId,
    decide: (current: NamespaceRecord) => NamespaceRecord,
    prefer?: Prefer,
  ): Promise<NamespaceRecord> {
    const { directory, self } = this.#options;
    const record = directory.namespace(vm);
    if (record === null) {
      return Promise.reject(new HoldfastError('unknown-vm', `VM ${vm} is not known on ${self}`));
    }
    return this.#change(record.id, isNamespace, decide, prefer);
  }

  changeDisk(object: ObjectId, decide: (current: DiskRecord) => DiskRecord): Promise<DiskRecord> {
    return this.#change(object, isDisk, (current) => {
      assertSupported(current);
      return decide(current);
    });
  }

  /** Takes one step of a change of voters. `decide` throws the reason to refuse; null: there is nothing to do. */
  async changeVoting(
    object: ObjectId,
    decide: (current: ObjectRecord) => VotingStep | null,
  ): Promise<void> {
    await this.#change(object, isLive, (current) => {
      assertSupported(current);
      const wanted = decide(current);
      return wanted === null ? current : withVoting(current, this.#withMarks(current, wanted));
    });
  }

  #withMarks({ voters }: Voting, step: VotingStep): VotingStep {
    if (step.nextVoters === undefined) return step;
    const nextVoters = step.nextVoters.map(
      (voter) => voters.find((one) => sameVoter(one, voter)) ?? markedVoter(voter),
    );
    return { ...step, nextVoters };
  }

  /** Deletes an object, even if its first record may never have been written. */
  async writeTombstone(object: ObjectId, vm: VmId, named: Voting): Promise<void> {
    this.#assertRemovable(object);
    // Without the mark, a store that has shed its mixed ids would not vote on an object that was never created.
    const needsMark = this.#options.directory.get(object) === null;
    const voting = needsMark ? { ...named, voters: named.voters.map(markedVoter) } : named;
    await this.#run({ object, voting, create: true }, (current) => {
      if (current?.kind === 'tombstone') return { write: current };
      return attempt(() => {
        if (current !== null) assertSupported(current);
        return tombstoneOf(object, vm, current, voting);
      });
    });
  }

  /** Deletes an object without a vote, if most of its voters are gone. This also works if no record of the object is
   * known, because its components may turn up. */
  abandon(object: ObjectId, vm: VmId, voting: Voting): void {
    const { directory, registers } = this.#options;
    this.#assertRemovable(object);
    const known = directory.get(object);
    const tombstone = tombstoneOf(object, vm, known?.record ?? null, voting);
    registers.abandon({ ...tombstone, abandoned: true }, known?.ballot ?? null);
  }

  #run(
    target: Target,
    decide: (current: ObjectRecord | null) => Decision,
    how: ChangeOptions = {},
  ): Promise<ObjectRecord> {
    this.#begun += 1;
    return new Promise((resolve, reject) =>
      this.#options.registers.change(target, decide, how, (outcome) => {
        if (outcome.status === 'committed') resolve(outcome.record);
        else reject(outcome.error);
      }),
    );
  }

  /** Changes an existing record of one kind. `decide` refuses by throwing, as in the public functions. */
  #change<Kind extends ObjectRecord>(
    object: ObjectId,
    isKind: (record: ObjectRecord) => record is Kind,
    decide: (current: Kind) => Kind,
    prefer?: Prefer,
  ): Promise<Kind> {
    const { directory, self, registers } = this.#options;
    const known = directory.get(object)?.record;
    if (known === undefined) {
      const what = `Object ${object} is not known on ${self}`;
      return Promise.reject(new HoldfastError('unknown-vm', what));
    }
    const refusal = this.#options.refusal?.(known) ?? null;
    if (refusal !== null) return Promise.reject(refusal);
    this.#begun += 1;
    return new Promise((resolve, reject) =>
      registers.change(
        { object, voting: votingOf(known), known },
        (current) => {
          if (current === null || !isKind(current)) return { refuse: deleted(object) };
          return attempt(() => next(current, decide(current)));
        },
        prefer === undefined ? {} : { prefer },
        (outcome) => {
          if (outcome.status !== 'committed') reject(outcome.error);
          else if (isKind(outcome.record)) resolve(outcome.record);
          else reject(deleted(object));
        },
      ),
    );
  }

  #assertRemovable(object: ObjectId): void {
    const { directory } = this.#options;
    const known = directory.get(object);
    if (known !== null) assertSupportedWithDisks(directory, known.record);
  }
}

/** Returns the same record if nothing changes, so that nothing is written. */
function next<Kind extends ObjectRecord>(current: Kind, wanted: Kind): Kind {
  return wanted === current ? current : { ...wanted, revision: revision(current.revision + 1) };
}

/** A retreat ends when the voters are the home voters again. */
function withVoting<Kind extends ObjectRecord>(current: Kind, step: VotingStep): Kind {
  const next: Kind & { nextVoters?: unknown; retreat?: unknown } = {
    ...current,
    ...step,
    votersChanged: true,
  };
  if (step.nextVoters === undefined) {
    delete next.nextVoters;
    if (sameHosts(next.voters, homeVoters(next))) delete next.retreat;
  }
  // Only a retreat begins the list.
  const before = current.everVoted ?? (step.retreat && !current.votersChanged ? [] : null);
  if (before === null) return next;
  const seats = [...before, ...votersOf(next)].map(({ host, store }) => ({ host, store }));
  return { ...next, everVoted: [...new Map(seats.map((seat) => [seat.store, seat])).values()] };
}

export function tombstoneOf(
  object: ObjectId,
  vm: VmId,
  current: ObjectRecord | null,
  voting: Voting,
): Tombstone {
  return {
    kind: 'tombstone',
    id: object,
    vm,
    revision: revision((current?.revision ?? 0) + 1),
    policy: current?.policy ?? { failuresToTolerate: 0, stripes: 1 },
    ...(current?.kind === 'namespace' ? { endsVm: true } : {}),
    ...votingOf(current ?? voting),
    ...(current?.votersChanged === true ? { votersChanged: true } : {}),
    ...(current?.everVoted !== undefined && { everVoted: current.everVoted }),
  };
}

const deleted = (object: ObjectId) =>
  new HoldfastError('unknown-vm', `Object ${object} is deleted`);

function attempt(write: () => ObjectRecord): Decision {
  try {
    return { write: write() };
  } catch (error) {
    if (error instanceof HoldfastError) return { refuse: error };
    throw error;
  }
}

const isLive = (record: ObjectRecord): record is NamespaceRecord | DiskRecord =>
  record.kind !== 'tombstone';
const isNamespace = (record: ObjectRecord): record is NamespaceRecord =>
  record.kind === 'namespace';
const isDisk = (record: ObjectRecord): record is DiskRecord => record.kind === 'disk';
