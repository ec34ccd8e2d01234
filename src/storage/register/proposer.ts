// The proposer makes the changes of this host to registers, one at a time per register. It creates the ballots,
// remembers for which registers it already holds the promises for the next change, and announces what was committed.
// `change.ts` is the protocol of a single change.

import type { Ballot } from '../../model/ballot.ts';
import { HoldfastError } from '../../model/errors.ts';
import type { HostId, Incarnation, ObjectId } from '../../model/ids.ts';
import type { ObjectRecord } from '../../model/record.ts';
import { Deadlines, type Due } from '../../peer/deadlines.ts';
import type { Environment } from '../../peer/environment.ts';
import { noPayload } from '../../peer/frame.ts';
import { type TypedPeer, typedPeer } from '../../peer/typed-peer.ts';
import { Change } from './change.ts';
import type { AcceptorAnswer, LearnRequest, RegisterMessages } from './messages.ts';
import { Outbox } from './outbox.ts';
import type {
  ChangeContext,
  ChangeOptions,
  Decide,
  Outcome,
  Remembered,
  Target,
} from './outcome.ts';
import type { VoterTimeouts } from './timeouts.ts';

class Queued implements Due {
  dueMs = 0;
  previous: Due | null = null;
  next: Due | null = null;
  readonly change: Change;
  /** Called when the change has ended. */
  onEnd: (() => void)[] | null = null;

  constructor(change: Change) {
    this.change = change;
  }
}

/** Number of registers whose promises are remembered; their next change needs no prepare. */
const rememberedBound = 4096;

const notConnected: AcceptorAnswer = { answer: 'notVoter', reason: 'not connected' };

interface ProposerOptions
  extends Pick<Environment, 'peer' | 'clock' | 'random' | 'probe' | 'timings'> {
  readonly timeouts: VoterTimeouts;
  /** The incarnation in the store's superblock, or the reason why there is none: then nothing can be proposed. */
  readonly incarnation: Incarnation | HoldfastError;
  /** `notified` lists the hosts whose voters have the record and are notified that it is committed. */
  readonly onCommitted: (record: ObjectRecord, ballot: Ballot, notified: readonly HostId[]) => void;
}

export class Proposer {
  readonly #options: ProposerOptions;
  readonly #peer: TypedPeer<RegisterMessages>;
  readonly #queues = new Map<ObjectId, Queued[]>();
  readonly #remembered = new Map<ObjectId, Remembered>();
  readonly #deadlines: Deadlines<Queued>;
  #starting: { readonly object: ObjectId; readonly queue: Queued[] }[] = [];
  #counter = 0;
  #calls = 0;
  /** Number of changes that are running or queued. */
  #pending = 0;
  #stopped = false;
  readonly #outbox: Outbox | null;
  readonly #context: ChangeContext;

  constructor(options: ProposerOptions) {
    this.#options = options;
    this.#peer = typedPeer<RegisterMessages>(options.peer);
    this.#deadlines = new Deadlines<Queued>(options.clock, ({ change }) => change.expire());
    this.#outbox =
      options.incarnation instanceof HoldfastError
        ? null
        : new Outbox(this.#peer, options.clock, options.incarnation, options.timeouts);
    this.#context = this.#createContext();
  }

  /** Calls back when all changes have ended that are running or queued now. */
  afterPending(done: () => void): void {
    let left = this.#pending;
    if (left === 0) return done();
    const ended = (): void => {
      left -= 1;
      if (left === 0) done();
    };
    for (const queued of [...this.#queues.values()].flat())
      queued.onEnd = [...(queued.onEnd ?? []), ended];
  }

  /** Makes all later ballots of this host higher than this one. */
  saw(ballot: Ballot | null): void {
    if (ballot !== null && ballot.counter > this.#counter) this.#counter = ballot.counter;
  }

  /** Makes a ballot for a record that is chosen without a vote. Throws if this host has no store to make it from. */
  newBallot(): Ballot {
    const { incarnation } = this.#options;
    if (incarnation instanceof HoldfastError) throw incarnation;
    return this.#context.newBallot();
  }

  /**
   * Changes a record; see `Decide` and `Outcome`. Calls back exactly once, within `changeTimeoutMs`, and never before
   * it returns. A host that holds the object's lock must not lose it to a record that only a minority accepted: the
   * default of `how.prefer` ensures that.
   */
  change(
    target: Target,
    decide: Decide,
    how: ChangeOptions,
    done: (outcome: Outcome) => void,
  ): void {
    const { incarnation, clock } = this.#options;
    const refusal = this.#stopped
      ? new HoldfastError('stopped', 'The registers of this host are stopped')
      : incarnation instanceof HoldfastError
        ? incarnation
        : null;
    if (refusal === null) return this.#enqueue(target, decide, how, done);
    clock.defer(() => done({ status: 'failed', error: refusal }));
  }

  stop(): void {
    this.#stopped = true;
    this.#deadlines.stop();
    this.#remembered.clear();
    for (const queue of [...this.#queues.values()]) {
      for (const { change } of [...queue]) change.expire();
    }
  }

  #createContext(): ChangeContext {
    const { clock, timeouts, incarnation, onCommitted } = this.#options;
    return {
      self: this.#peer.self,
      clock,
      random: this.#options.random.stream('register'),
      probe: this.#options.probe,
      timeouts,
      newCall: () => ++this.#calls,
      newBallot: () => {
        this.#counter += 1;
        return {
          counter: this.#counter,
          host: this.#peer.self,
          incarnation: incarnation as Incarnation,
        };
      },
      saw: (ballot) => this.saw(ballot),
      isConnected: (voter) => this.#peer.isConnected(voter.host),
      ask: (voter, type, request, done) => {
        if (!this.#peer.isConnected(voter.host)) {
          // Nothing was sent, so nothing can have been done: this is as good as a refusal.
          clock.defer(() => done(null, notConnected));
          return;
        }
        this.#peer.request(
          voter.host,
          type,
          request,
          noPayload,
          timeouts.answerMs(voter.host),
          done,
        );
      },
      propose: (voters, proposal) => {
        for (const voter of voters) {
          if (this.#peer.isConnected(voter.host)) this.#outbox?.propose(voter, proposal);
          else clock.defer(() => proposal.answered(voter, null, notConnected));
        }
      },
      remember: (object, value) => {
        this.#remembered.delete(object);
        if (value === null || this.#stopped) return;
        this.#remembered.set(object, value);
        if (this.#remembered.size <= rememberedBound) return;
        for (const oldest of this.#remembered.keys()) {
          this.#remembered.delete(oldest);
          break;
        }
      },
      sendLearn: (found, voters) => {
        const record = found.record as ObjectRecord;
        const { host, incarnation: of, counter } = found.ballot as Ballot;
        const isOwn = host === this.#peer.self && of === incarnation;
        for (const { voter, knows } of voters) {
          if (isOwn && (knows === 'record' || knows === 'sent')) {
            this.#outbox?.notifyChosen(voter.host, record.id, counter);
            continue;
          }
          const request: LearnRequest = {
            object: record.id,
            voter,
            ballot: found.ballot as Ballot,
            record: knows === 'record' ? null : record,
            history: knows === 'record' ? [] : found.history,
          };
          this.#peer.send(voter.host, 'register.learn', request);
        }
      },
      announce: (found, notified) =>
        onCommitted(found.record as ObjectRecord, found.ballot as Ballot, notified),
    };
  }

  #enqueue(target: Target, decide: Decide, how: ChangeOptions, done: (outcome: Outcome) => void) {
    const { timings } = this.#options;
    const { object } = target;
    const queue = this.#queues.get(object) ?? [];
    this.#queues.set(object, queue);
    this.#pending += 1;
    const change = new Change(this.#context, target, decide, how, (outcome) => {
      this.#pending -= 1;
      this.#deadlines.remove(queued, timings.changeTimeoutMs);
      const wasFirst = queue[0] === queued;
      queue.splice(queue.indexOf(queued), 1);
      if (queue.length === 0) this.#queues.delete(object);
      else if (wasFirst) this.#startSoon(object, queue);
      done(outcome);
      if (queued.onEnd !== null) for (const ended of queued.onEnd) ended();
    });
    const queued = new Queued(change);
    this.#deadlines.add(queued, timings.changeTimeoutMs);
    queue.push(queued);
    if (queue.length === 1) this.#startSoon(object, queue);
  }

  /** All changes that are due in one turn start together, so that they share messages. */
  #startSoon(object: ObjectId, queue: Queued[]): void {
    this.#starting.push({ object, queue });
    if (this.#starting.length > 1) return;
    this.#options.clock.defer(() => {
      const all = this.#starting;
      this.#starting = [];
      for (const one of all) this.#startFirst(one.object, one.queue);
      this.#outbox?.flush();
    });
  }

  #startFirst(object: ObjectId, queue: Queued[]): void {
    if (!this.#stopped) queue[0]?.change.start(this.#remembered.get(object) ?? null);
  }
}
