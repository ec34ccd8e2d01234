// Delivers the events of one webhook in order, one at a time, with exponential back-off. The queue and the attempts
// are bounded, so a receiver that is down costs a fixed amount of memory.

import type { Clock, Timer } from '../../ports/clock.ts';

export const maxQueuedEvents = 1000;
/** The pauses between the attempts of one event. */
export const retryDelaysMs = [1000, 2000, 4000, 8000, 16_000, 32_000, 60_000, 60_000, 60_000];

export interface Attempt {
  /** Null: it was delivered. */
  readonly error: string | null;
  readonly isRetryable: boolean;
}

export interface DeliveryStatus {
  readonly queued: number;
  readonly delivered: number;
  /** Refused by the receiver, or out of attempts. */
  readonly failed: number;
  /** Pushed out of a full queue. */
  readonly dropped: number;
  /** Of the last attempt; null if it succeeded. */
  readonly lastError: string | null;
}

interface QueueOptions {
  readonly clock: Clock;
  /** Never rejects. */
  readonly attempt: (json: string) => Promise<Attempt>;
  readonly onFailed: (error: string) => void;
}

export class DeliveryQueue {
  readonly #options: QueueOptions;
  /** The first is being delivered. */
  readonly #queue: string[] = [];
  readonly #counts = { delivered: 0, failed: 0, dropped: 0 };
  #lastError: string | null = null;
  #timer: Timer | null = null;
  #isStopped = false;

  constructor(options: QueueOptions) {
    this.#options = options;
  }

  add(json: string): void {
    this.#queue.push(json);
    if (this.#queue.length === 1) void this.#deliver(0);
    if (this.#queue.length <= maxQueuedEvents) return;
    this.#queue.splice(1, 1);
    this.#counts.dropped += 1;
  }

  status(): DeliveryStatus {
    return { queued: this.#queue.length, ...this.#counts, lastError: this.#lastError };
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  async #deliver(retries: number): Promise<void> {
    const [json] = this.#queue;
    if (json === undefined) return;
    const { error, isRetryable } = await this.#options.attempt(json);
    if (this.#isStopped) return;
    this.#lastError = error;
    const delayMs = isRetryable ? retryDelaysMs[retries] : undefined;
    if (delayMs !== undefined) {
      this.#timer = this.#options.clock.after(delayMs, () => void this.#deliver(retries + 1));
      return;
    }
    this.#counts[error === null ? 'delivered' : 'failed'] += 1;
    if (error !== null) this.#options.onFailed(error);
    this.#queue.shift();
    void this.#deliver(0);
  }
}
