// Runs tasks one at a time, with a deadline that includes the wait. A task that outlives its deadline keeps its turn,
// so a hung device blocks one pool thread rather than one per request.

import type { HoldfastError } from '../../model/errors.ts';
import type { Clock } from '../../ports/clock.ts';

export class TaskQueue {
  readonly #clock: Clock;
  readonly #timeoutMs: number;
  /** The waiting tasks of each key that has a task running. */
  readonly #waiting = new Map<string, Set<() => void>>();

  constructor(clock: Clock, timeoutMs: number) {
    this.#clock = clock;
    this.#timeoutMs = timeoutMs;
  }

  /** Tasks with different keys run in parallel. At the deadline the task's signal is aborted. */
  run<T>(
    key: string,
    task: (signal: AbortSignal) => Promise<T>,
    timeoutError: () => HoldfastError,
  ): Promise<T> {
    return new Promise((resolve, reject) => {
      const deadline = new AbortController();
      const start = (): void => {
        void task(deadline.signal)
          .then(resolve, reject)
          .finally(() => {
            timer.cancel();
            this.#startNext(key);
          });
      };
      const timer = this.#clock.after(this.#timeoutMs, () => {
        this.#waiting.get(key)?.delete(start);
        reject(timeoutError());
        deadline.abort();
      });
      const waiting = this.#waiting.get(key);
      if (waiting !== undefined) return void waiting.add(start);
      this.#waiting.set(key, new Set());
      start();
    });
  }

  #startNext(key: string): void {
    const waiting = this.#waiting.get(key);
    const [next] = waiting ?? [];
    if (next === undefined) return void this.#waiting.delete(key);
    waiting?.delete(next);
    next();
  }
}
