// Delivers the events of one receiver in order, singly or in batches, with back-off. The queue and the attempts are
// bounded, so a receiver that is down costs a fixed amount of memory.

import type { Clock } from '../../ports/clock.ts';
import type { Job, Jobs } from '../../ports/jobs.ts';
import type { Attempt } from '../../ports/notifications.ts';
import type { WebhookReply } from '../../schema/monitoring/webhooks.ts';

export type DeliveryStatus = Pick<
  WebhookReply,
  'queued' | 'delivered' | 'failed' | 'dropped' | 'lastError'
>;

export interface Delivery<Item> {
  readonly maxQueued: number;
  /** The pauses between the attempts of one item. */
  readonly retryDelaysMs: readonly number[];
  /** When the items collected since `sinceMs` are delivered together. It is asked again at that time. Absent: each is
   * delivered alone, at once. */
  readonly batchDueAtMs?: (sinceMs: number) => number;
  /** Never rejects. */
  readonly attempt: (items: readonly Item[]) => Promise<Attempt>;
}

export class DeliveryQueue<Item> {
  readonly #clock: Clock;
  readonly #delivery: Delivery<Item>;
  readonly #onFailed: (error: string) => void;
  /** What is being delivered. */
  #current: readonly Item[] = [];
  readonly #waiting: Item[] = [];
  readonly #counts = { delivered: 0, failed: 0, dropped: 0 };
  #retries = 0;
  #lastError: string | null = null;
  #sinceMs = 0;
  readonly #job: Job;

  constructor(jobs: Jobs, delivery: Delivery<Item>, onFailed: (error: string) => void) {
    this.#clock = jobs.clock;
    this.#delivery = delivery;
    this.#onFailed = onFailed;
    this.#job = jobs.add('notifications', { intervalMs: 0, run: () => this.#deliver() });
  }

  get isRetrying(): boolean {
    return this.#retries > 0;
  }

  get #length(): number {
    return this.#current.length + this.#waiting.length;
  }

  add(item: Item): void {
    this.#waiting.push(item);
    if (this.#length === 1) this.#next();
    if (this.#length <= this.#delivery.maxQueued) return;
    this.#waiting.shift();
    this.#counts.dropped += 1;
  }

  status(): DeliveryStatus {
    return { queued: this.#length, ...this.#counts, lastError: this.#lastError };
  }

  stop(): void {
    this.#job.stop();
  }

  #next(): void {
    this.#sinceMs = this.#clock.now();
    if (this.#waiting.length > 0) this.#job.start('now');
    else this.#job.stop();
  }

  async #deliver(): Promise<void> {
    if (this.#current.length === 0) {
      const dueAtMs = this.#delivery.batchDueAtMs?.(this.#sinceMs);
      const delayMs = dueAtMs === undefined ? 0 : Math.round(dueAtMs - this.#clock.now());
      if (delayMs > 0) return this.#job.wake(delayMs);
      this.#current = this.#waiting.splice(0, dueAtMs === undefined ? 1 : this.#length);
    }
    const { error, isRetryable } = await this.#delivery.attempt(this.#current);
    if (this.#job.isStopped) return;
    this.#lastError = error;
    const delayMs = isRetryable ? this.#delivery.retryDelaysMs[this.#retries++] : undefined;
    if (delayMs !== undefined) return this.#job.wake(delayMs);
    this.#counts[error === null ? 'delivered' : 'failed'] += this.#current.length;
    if (error !== null) this.#onFailed(error);
    this.#current = [];
    this.#retries = 0;
    this.#next();
  }
}
