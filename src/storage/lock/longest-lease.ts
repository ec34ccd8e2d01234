// The longest lease that this host, as a voter, may still have to honour. A restarted voter has forgotten its promises,
// so the duration is durable before such a lease is granted. It shrinks again once every longer promise has expired:
// otherwise one host's configuration, corrected long ago, would delay each later takeover.

import type { Clock } from '../../ports/clock.ts';
import type { Log } from '../../ports/log.ts';
import type { Superblock } from '../journal/superblock.ts';

export class LongestLease {
  /** Never more than what is durable. */
  #ms: number;
  readonly #superblock: Superblock;
  readonly #clock: Clock;
  readonly #log: Log;
  /** The longest lease that was asked for since `#sinceMs`. */
  #askedMs = 0;
  #sinceMs: number;
  #isNoting = false;

  constructor(superblock: Superblock, clock: Clock, log: Log) {
    this.#superblock = superblock;
    this.#clock = clock;
    this.#log = log;
    this.#ms = superblock.state.longestLeaseMs;
    this.#sinceMs = clock.now();
  }

  get ms(): number {
    return this.#ms;
  }

  /** To be called before a lease of this length is granted, which it must not be unless `ms` allows it. */
  asked(leaseMs: number): void {
    this.#askedMs = Math.max(this.#askedMs, leaseMs);
    if (leaseMs > this.#ms) return this.#note(leaseMs);
    const nowMs = this.#clock.now();
    const notedMs = Math.max(this.#ms, this.#superblock.state.longestLeaseMs);
    if (nowMs - this.#sinceMs < notedMs) return;
    // Whatever was promised before this time is over by now.
    if (this.#askedMs < notedMs) this.#note(this.#askedMs);
    this.#askedMs = leaseMs;
    this.#sinceMs = nowMs;
  }

  /** One at a time, so that what is durable and what is granted do not overtake each other. */
  #note(leaseMs: number): void {
    if (this.#isNoting) return; // the next heartbeat asks again
    this.#isNoting = true;
    this.#ms = Math.min(this.#ms, leaseMs);
    const over = () => {
      this.#isNoting = false;
    };
    this.#superblock
      .update({ longestLeaseMs: leaseMs })
      .then(() => {
        this.#ms = leaseMs;
        return this.#superblock.writeOther();
      })
      .catch((error: unknown) => {
        this.#log.error(`cannot save the longest lease duration: ${String(error)}`);
      })
      .finally(over);
  }
}
