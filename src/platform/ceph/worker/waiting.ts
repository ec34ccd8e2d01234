// Waiting for calls that cannot be cancelled.

import { monotonicMs } from '../calls.ts';

export const late = Symbol('late');

/** Resolves with `late` if the work has not settled at the deadline. It goes on regardless. */
export function until<T>(deadlineMs: number, work: Promise<T>): Promise<T | typeof late> {
  let timer: NodeJS.Timeout;
  const timeout = new Promise<typeof late>((resolve) => {
    timer = setTimeout(resolve, Math.max(0, deadlineMs - monotonicMs()), late);
  });
  return Promise.race([work, timeout]).finally(() => clearTimeout(timer));
}

/** Returns a function that starts the work, or joins it if it is under way. So blocked calls do not pile up. */
export function joined<T>(work: () => Promise<T>): () => Promise<T> {
  let running: Promise<T> | null = null;
  return () => (running ??= work().finally(() => (running = null)));
}

/** Like `joined`, for callers who need a run that begins after their call. */
export function batched(work: () => Promise<void>): () => Promise<void> {
  let last: Promise<unknown> = Promise.resolve();
  let next: Promise<void> | null = null;
  return () => {
    next ??= last.then(() => {
      next = null;
      return work();
    });
    last = next.catch(() => undefined);
    return next;
  };
}

/** Runs a limited number of tasks at a time, in order. */
export class Lane {
  readonly #waiting: (() => void)[] = [];
  #free: number;

  constructor(width: number) {
    this.#free = width;
  }

  async run<T>(task: () => Promise<T>): Promise<T> {
    if (this.#free > 0) this.#free -= 1;
    else await new Promise<void>((resolve) => this.#waiting.push(resolve));
    try {
      return await task();
    } finally {
      const next = this.#waiting.shift();
      if (next === undefined) this.#free += 1;
      else next();
    }
  }
}
