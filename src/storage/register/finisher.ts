// The finisher completes what a voter has accepted if its proposer died before it was committed. Each register here
// that is not known to be committed has a due time. When that comes, the finisher runs a change that keeps the record.
// An empty register gets a tombstone, so that an interrupted creation cannot be completed any more. See
// docs/internals/protocols/register.md, "Finishing".

import { type HostId, type ObjectId, revision, vmId } from '../../model/ids.ts';
import { backoffMs } from '../../model/primitives/backoff.ts';
import {
  joinedAtCreation,
  type Tombstone,
  type Voter,
  type Voting,
  votersOf,
  votingOf,
} from '../../model/record.ts';
import type { Environment } from '../../peer/environment.ts';
import type { Timer } from '../../ports/clock.ts';
import type { Random } from '../../ports/random.ts';
import type { AcceptorState } from './acceptor-state.ts';
import type { Outcome } from './outcome.ts';
import type { Proposer } from './proposer.ts';
import type { VoterTimeouts } from './timeouts.ts';

/** How long a register may stay empty: far longer than a creation takes, retries included. */
const emptyBoundMs = 60_000;

const maxRunning = 16;
const sweepMs = 100;
const retry = { minMs: 1000, maxMs: 30_000 };

interface Open {
  dueAtMs: number;
  failures: number;
  running: boolean;
}

interface FinisherOptions extends Pick<Environment, 'clock' | 'random' | 'log'> {
  readonly timeouts: VoterTimeouts;
  readonly proposer: Pick<Proposer, 'change'>;
  readonly state: (object: ObjectId) => AcceptorState | null;
}

export class Finisher {
  readonly #options: FinisherOptions;
  readonly #random: Random;
  readonly #open = new Map<ObjectId, Open>();
  #running = 0;
  #timer: Timer | null = null;
  #active = false;

  constructor(options: FinisherOptions) {
    this.#options = options;
    this.#random = options.random.stream('register-finisher');
  }

  /** A register became open (empty, or accepted but not known to be committed), or ceased to be. */
  noticed(object: ObjectId, isOpen: boolean): void {
    const { state, clock } = this.#options;
    if (!isOpen) return void this.#open.delete(object);
    const afterMs =
      state(object)?.accepted === null
        ? emptyBoundMs
        : this.#waitMs(object) * (1 + this.#random.next());
    const dueAtMs = clock.now() + afterMs;
    const entry = this.#open.get(object);
    if (entry === undefined) this.#open.set(object, { dueAtMs, failures: 0, running: false });
    // A register that others are changing is not stuck, so its wait starts again. One that is being finished keeps
    // its schedule.
    else if (entry.failures === 0 && !entry.running) entry.dueAtMs = dueAtMs;
    this.#schedule();
  }

  /** The host may have died in the middle of changes, so the registers that it wrote last are due soon. */
  lost(host: HostId): void {
    const { clock, state } = this.#options;
    const nowMs = clock.now();
    for (const [object, entry] of this.#open) {
      if (entry.failures > 0 || state(object)?.accepted?.ballot.host !== host) continue;
      entry.dueAtMs = Math.min(
        entry.dueAtMs,
        nowMs + (this.#random.next() * this.#waitMs(object)) / 5,
      );
    }
  }

  get openCount(): number {
    return this.#open.size;
  }

  start(): void {
    this.#active = true;
    this.#schedule();
  }

  stop(): void {
    this.#active = false;
    this.#timer?.cancel();
    this.#open.clear();
  }

  #schedule(): void {
    if (this.#timer !== null || !this.#active || this.#open.size === 0) return;
    this.#timer = this.#options.clock.after(sweepMs, () => {
      this.#timer = null;
      this.#sweep();
      this.#schedule();
    });
  }

  #sweep(): void {
    const nowMs = this.#options.clock.now();
    for (const [object, entry] of this.#open) {
      if (this.#running >= maxRunning) return;
      if (!entry.running && entry.dueAtMs <= nowMs) this.#finish(object, entry);
    }
  }

  #finish(object: ObjectId, entry: Open): void {
    const { state, log, proposer } = this.#options;
    const found = state(object);
    if (found === null || found.committed) return void this.#open.delete(object);
    const voting = votingIn(found);
    entry.running = true;
    this.#running += 1;
    log.debug('finishing a register', { object, empty: found.accepted === null });
    proposer.change(
      // A voter that missed the creation may be needed, because the creator may be gone permanently: so it makes an
      // empty state. A store that was only asked to join, and was away since, must not cause that: the others may have
      // removed and forgotten the object. But once a change of the voters was chosen, this store has to confirm the tombstone too.
      {
        object,
        voting,
        create: found.voter.joined === joinedAtCreation || voting.voters.some(hasJoined),
      },
      (current) => ({ write: current ?? tombstone(object, voting.voters) }),
      // This voter may have accepted a record that is newer than the committed one and was never chosen. Only a newer
      // ballot ends that.
      { renew: entry.failures > 0 },
      (outcome) => {
        this.#running -= 1;
        entry.running = false;
        this.#finished(object, entry, outcome);
      },
    );
  }

  /** After a success this voter learns the record, and `noticed` removes the entry. Otherwise the next attempt follows,
   * each time later. */
  #finished(object: ObjectId, entry: Open, outcome: Outcome): void {
    const { clock, log } = this.#options;
    if (this.#open.get(object) !== entry) return;
    entry.failures += 1;
    const bound = backoffMs(retry, entry.failures - 1);
    const waitMs = outcome.status === 'failed' ? (outcome.remainingMs ?? 0) : 0;
    entry.dueAtMs = clock.now() + Math.max(waitMs, bound) * (1 + this.#random.next() / 4);
    if (outcome.status !== 'failed') return;
    log.debug('a register could not be finished', { object, reason: outcome.error.message });
  }

  #waitMs(object: ObjectId): number {
    const { state, timeouts } = this.#options;
    const found = state(object);
    return timeouts.finishAfterMs(found === null ? [] : votersOf(votingIn(found)));
  }
}

const hasJoined = ({ joined }: Voter) => joined > joinedAtCreation;

function votingIn({ accepted, voting }: AcceptorState): Voting {
  return accepted === null ? voting : votingOf(accepted.record);
}

function tombstone(object: ObjectId, voters: readonly Voter[]): Tombstone {
  const policy = { failuresToTolerate: Math.floor((voters.length - 1) / 2), stripes: 1 };
  // The VM is unknown, because nothing was ever accepted.
  return { kind: 'tombstone', id: object, vm: vmId(''), revision: revision(1), policy, voters };
}
