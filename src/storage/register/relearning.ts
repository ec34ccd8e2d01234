// Recovery of a voter whose journal has lost votes. It votes on nothing, has each of its records read by a majority of
// the other voters, and begins again with those. See docs/internals/protocols/register.md, "Lost votes".

import { compareBallots } from '../../model/ballot.ts';
import { asHoldfastError, HoldfastError } from '../../model/errors.ts';
import type { HostId, ObjectId, StoreId } from '../../model/ids.ts';
import { type Voter, type Voting, votersOf, votingOf } from '../../model/record.ts';
import type { Environment } from '../../peer/environment.ts';
import type { Peer } from '../../peer/peer.ts';
import { type TypedPeer, typedPeer } from '../../peer/typed-peer.ts';
import type { Timer } from '../../ports/clock.ts';
import type { LostVotes } from '../journal/lost-votes.ts';
import type { Acceptor } from './acceptor.ts';
import { type AcceptorState, encodeEntry } from './acceptor-state.ts';
import type { Chosen, KnownVote, RelearningMessages } from './messages.ts';
import type { Proposer } from './proposer.ts';

const pageLength = 250;
const parallelReads = 16;
/** After a failed attempt, this many polls are left out. */
const retryPolls = 5;

/** The committed records that a host knows: its directory. */
export interface KnownRecords {
  get(object: ObjectId): Chosen | null;
  entries(): Iterable<Chosen>;
}

/** Answers the hosts that relearn their votes. */
export function serveRelearning(
  untyped: Peer,
  acceptor: Acceptor,
  proposer: Proposer,
  known: KnownRecords,
): void {
  const peer = typedPeer<RelearningMessages>(untyped);
  peer.on('register.awaitChanges', (_from, _request, _payload, reply) =>
    proposer.afterPending(() => reply.ok(null)),
  );
  peer.on('register.listVotes', (from, { store, after }, _payload, reply) => {
    // A store that is not in use cannot tell which votes it has seen.
    if (acceptor.failure !== null) return reply.fail(acceptor.failure);
    const votes = [...votesKnown(acceptor, known)].filter(
      ({ object, voting }) => object > after && ownVoter(voting, from, store) !== undefined,
    );
    votes.sort((a, b) => (a.object < b.object ? -1 : Number(a.object > b.object)));
    const last = votes[pageLength - 1]?.object;
    reply.ok(last === undefined ? votes : votes.filter(({ object }) => object <= last));
  });
  peer.on('register.reread', (_from, { object, voting }, _payload, reply) => {
    const entry = known.get(object);
    // Nothing follows a tombstone, and its voters may have dropped it.
    if (entry?.record.kind === 'tombstone') return reply.ok(entry);
    const target = { object, voting: entry === null ? voting : votingOf(entry.record) };
    const empty = new HoldfastError('conflict', `Object ${object} has no record`);
    proposer.change(
      entry === null ? target : { ...target, known: entry.record },
      (current) => (current === null ? { refuse: empty } : { write: current }),
      {},
      (outcome) => {
        if (outcome.status === 'failed') return reply.fail(outcome.error);
        const { record, ballot } = outcome;
        reply.ok(record === null || ballot === null ? null : { record, ballot });
      },
    );
  });
}

function* votesKnown(acceptor: Acceptor, known: KnownRecords): Iterable<KnownVote> {
  for (const [object, { voting, accepted }] of acceptor.all()) {
    const ballot = accepted?.ballot ?? null;
    yield { object, voting: votingOf(accepted?.record ?? voting), ballot };
  }
  for (const { record, ballot } of known.entries())
    yield { object: record.id, voting: votingOf(record), ballot };
}

function ownVoter(voting: Voting, host: HostId, store: StoreId): Voter | undefined {
  return votersOf(voting).findLast((voter) => voter.host === host && voter.store === store);
}

interface RelearningOptions extends Pick<Environment, 'peer' | 'clock' | 'log' | 'members'> {
  readonly lost: LostVotes;
  /** How often to check whether all hosts are connected. */
  readonly pollMs: number;
  /** Longer than any change takes. */
  readonly timeoutMs: number;
  /** An object that has a component on this host, and whose record no host has reported; null if there is none. */
  readonly unknownObject: () => Promise<ObjectId | null>;
  /** Called once the store has its new journal, which the next start opens. */
  readonly onRelearned: (count: number) => void;
}

/** An object on which this store may have voted. */
interface Wanted {
  /** The latest voter that this store was. */
  readonly voter: Voter;
  /** The newest report, and the host that made it. */
  readonly vote: KnownVote;
  readonly host: HostId;
}

export class Relearning {
  readonly #options: RelearningOptions;
  readonly #peer: TypedPeer<RelearningMessages>;
  /** A record stays good enough however long the others take: the voter is then like one that was down. */
  readonly #read = new Map<ObjectId, Chosen>();
  #timer: Timer | null = null;
  #attempts = 0;
  #lastObstacle = '';
  #isStopped = false;

  constructor(options: RelearningOptions) {
    this.#options = options;
    this.#peer = typedPeer<RelearningMessages>(options.peer);
  }

  start(): void {
    this.#tryAfter(this.#options.pollMs);
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #tryAfter(delayMs: number): void {
    if (!this.#isStopped) this.#timer = this.#options.clock.after(delayMs, () => this.#try());
  }

  #try(): void {
    const { pollMs } = this.#options;
    const retryMs = retryPolls * pollMs;
    const others = this.#options.members().filter((host) => host !== this.#peer.self);
    const absent = others.filter((host) => !this.#peer.isConnected(host));
    if (others.length === 0) return this.#wait('the cluster has no other host', retryMs);
    if (absent.length > 0) return this.#wait(`it waits for ${absent.join(', ')}`, pollMs);
    this.#relearn(others).catch((error: unknown) =>
      this.#wait(asHoldfastError(error).message, retryMs),
    );
  }

  #wait(obstacle: string, forMs: number): void {
    if (obstacle !== this.#lastObstacle && !this.#isStopped)
      this.#options.log.warn(`the store cannot relearn its votes yet: ${obstacle}`);
    this.#lastObstacle = obstacle;
    this.#tryAfter(forMs);
  }

  async #relearn(others: readonly HostId[]): Promise<void> {
    const { lost, timeoutMs, unknownObject, onRelearned } = this.#options;
    // A change that is under way may still count a lost vote, and no other voter may have heard of it yet.
    await Promise.all(
      others.map((host) => this.#peer.ask(host, 'register.awaitChanges', null, timeoutMs)),
    );
    const wanted = new Map<ObjectId, Wanted>();
    for (const host of others) await this.#list(host, wanted);
    // The host that reported an object may know only outdated voters, so each attempt asks the next one.
    const turn = this.#attempts++;
    const all = [...wanted.values()].map((one) => ({
      ...one,
      host: others[(others.indexOf(one.host) + turn) % others.length] as HostId,
    }));
    const entries: Uint8Array[] = [];
    for (let at = 0; at < all.length; at += parallelReads) {
      const some = all.slice(at, at + parallelReads);
      entries.push(...(await Promise.all(some.map((one) => this.#entryOf(one)))).flat());
    }
    const unknown = await unknownObject();
    if (unknown !== null)
      throw new HoldfastError('inaccessible', `no other host knows the object ${unknown}`);
    if (this.#isStopped) return;
    await lost.replaceJournal(entries);
    if (!this.#isStopped) onRelearned(entries.length);
  }

  async #list(host: HostId, wanted: Map<ObjectId, Wanted>): Promise<void> {
    const { store } = this.#options.lost;
    for (let after = ''; ;) {
      const request = { store, after };
      const page = await this.#peer.ask(
        host,
        'register.listVotes',
        request,
        this.#options.timeoutMs,
      );
      for (const vote of page) {
        const voter = ownVoter(vote.voting, this.#peer.self, store) as Voter;
        const before = wanted.get(vote.object) ?? { voter, vote, host };
        const isNewer = compareBallots(vote.ballot, before.vote.ballot) > 0;
        wanted.set(vote.object, {
          ...(isNewer ? { vote, host } : before),
          voter: voter.joined > before.voter.joined ? voter : before.voter,
        });
        after = vote.object;
      }
      if (page.length < pageLength) return;
    }
  }

  /** The journal entry of an object; none if nothing was ever chosen. */
  async #entryOf({ voter, vote: { object, voting }, host }: Wanted): Promise<Uint8Array[]> {
    const { lost, timeoutMs } = this.#options;
    const chosen =
      this.#read.get(object) ??
      (await this.#peer.ask(host, 'register.reread', { object, voting }, timeoutMs));
    if (chosen === null) return [];
    this.#read.set(object, chosen);
    const { record, ballot } = chosen;
    const state: AcceptorState = {
      // A former voter keeps a state too: without one, it would create an empty one for a host that still asks it.
      voter: ownVoter(record, this.#peer.self, lost.store) ?? voter,
      voting: votingOf(record),
      promised: ballot,
      accepted: { ballot, record, history: [] },
      committed: true,
    };
    return [encodeEntry({ object, state })];
  }
}
