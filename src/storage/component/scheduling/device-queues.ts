// One thread's queues in front of one device. Reads, writes and discards have a queue each, so that a read does not wait
// behind writes that wait for a sync, nor a write behind a guest that trims its whole disk.
//
// Repairs with a reserved share have queues of their own. While the device is congested, they divide that share of the
// depth, and the guests' queues the rest, across all threads. So the share does not shrink with the number of busy disks.

import type { Clock } from '../../../ports/clock.ts';
import { FairQueue } from './fair-queue.ts';

export type RequestKind = 'read' | 'write' | 'discard';
type Queues = Readonly<Record<RequestKind, FairQueue>>;

/** Who competes for a device. */
export interface Contention {
  /** The highest share that a repair has asked for lately; 0 if none has. */
  readonly share: number;
  /** The numbers of congested queues. */
  readonly guestQueues: number;
  readonly repairQueues: number;
  /** A guest has lately flushed small writes. */
  readonly hasCommits: boolean;
}

const none: Contention = { share: 0, guestQueues: 0, repairQueues: 0, hasCommits: false };
/** No writer can take the whole device. */
const maxShare = 0.9;
/** A share lasts this long after its last request, and so does the effect of a commit. */
const lifeMs = 1000;

export class DeviceQueues {
  readonly guests: Queues;
  /** The sum of the host's other threads. */
  others = none;
  readonly #repairs: Queues;
  readonly #clock: Clock;
  #share = 0;
  #askedAtMs = 0;
  #committedAtMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, targetMs: number) {
    const queues = (isRepair: boolean): Queues => {
      const queue = () => new FairQueue(clock, targetMs, () => this.#partOfDepth(isRepair));
      return { read: queue(), write: queue(), discard: queue() };
    };
    this.#clock = clock;
    this.guests = queues(false);
    this.#repairs = queues(true);
  }

  /** `sharePercent` is as another host has sent it. */
  queueFor(kind: RequestKind, sharePercent: unknown): FairQueue {
    if (typeof sharePercent !== 'number' || !(sharePercent > 0)) return this.guests[kind];
    const share = Math.min(maxShare, sharePercent / 100);
    if (share >= this.#ownShare()) [this.#share, this.#askedAtMs] = [share, this.#clock.now()];
    return this.#repairs[kind];
  }

  /** A guest flushes small writes. */
  committing(): void {
    this.#committedAtMs = this.#clock.now();
  }

  /** See `Contention.hasCommits`. It covers all threads. */
  get hasCommits(): boolean {
    return this.others.hasCommits || this.#hasOwnCommits;
  }

  get #hasOwnCommits(): boolean {
    return this.#clock.now() - this.#committedAtMs <= lifeMs;
  }

  contention(): Contention {
    return {
      share: this.#ownShare(),
      guestQueues: congested(this.guests),
      repairQueues: congested(this.#repairs),
      hasCommits: this.#hasOwnCommits,
    };
  }

  #ownShare(): number {
    if (this.#share > 0 && this.#clock.now() - this.#askedAtMs > lifeMs) this.#share = 0;
    return this.#share;
  }

  #partOfDepth(isRepair: boolean): number {
    if (this.#ownShare() === 0 && this.others.share === 0) return 1;
    const { share, guestQueues, repairQueues } = sumOfContention([this.contention(), this.others]);
    if (guestQueues === 0 || repairQueues === 0) return 1;
    return isRepair ? share / repairQueues : (1 - share) / guestQueues;
  }
}

export function sumOfContention(all: readonly Contention[]): Contention {
  return all.reduce(
    (sum, one) => ({
      share: Math.max(sum.share, one.share),
      guestQueues: sum.guestQueues + one.guestQueues,
      repairQueues: sum.repairQueues + one.repairQueues,
      hasCommits: sum.hasCommits || one.hasCommits,
    }),
    none,
  );
}

function congested({ read, write, discard }: Queues): number {
  return Number(read.isCongested) + Number(write.isCongested) + Number(discard.isCongested);
}
