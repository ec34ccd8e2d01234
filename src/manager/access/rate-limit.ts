// A fixed-window rate limiter by key, with bounded memory.

import type { Clock } from '../../ports/clock.ts';

const maxKeys = 10_000;

export class RateLimit {
  readonly #clock: Pick<Clock, 'now'>;
  readonly #limit: number;
  readonly #windowMs: number;
  readonly #counts = new Map<string, number>();
  #windowEndMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Pick<Clock, 'now'>, limit: number, windowMs = 60_000) {
    this.#clock = clock;
    this.#limit = limit;
    this.#windowMs = windowMs;
  }

  /** Counts one use of the key, and returns whether it is within the limit. */
  take(key: string): boolean {
    const now = this.#clock.now();
    if (now >= this.#windowEndMs) {
      this.#counts.clear();
      this.#windowEndMs = now + this.#windowMs;
    }
    const count = this.#counts.get(key) ?? 0;
    if (count >= this.#limit || (count === 0 && this.#counts.size >= maxKeys)) return false;
    this.#counts.set(key, count + 1);
    return true;
  }

  /** Whether the key was counted in the window of the last `take`. */
  has(key: string): boolean {
    return this.#counts.has(key);
  }
}
