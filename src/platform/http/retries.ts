// The pauses between the attempts of a request to a server outside the cluster.

import { setTimeout as sleep } from 'node:timers/promises';
import { backoffMs, withJitter } from '../../model/primitives/backoff.ts';

const delays = { minMs: 100, maxMs: 10_000 };

export class Retries {
  #failures = 0;
  #failingSinceMs = 0;

  /** Call it after a failure. Resolves with false at once if the next attempt would begin more than `retryForMs` after
   * the first failure. Rejects with the signal's reason. */
  async pause(retryForMs: number, signal?: AbortSignal): Promise<boolean> {
    if (this.#failures === 0) this.#failingSinceMs = performance.now();
    const delayMs = backoffMs(delays, this.#failures++);
    if (performance.now() + delayMs - this.#failingSinceMs > retryForMs) return false;
    const pauseMs = withJitter(delayMs, { next: Math.random });
    await sleep(pauseMs, null, { signal }).catch(() => signal?.throwIfAborted());
    return true;
  }

  /** An attempt has made progress. */
  reset(): void {
    this.#failures = 0;
  }
}
