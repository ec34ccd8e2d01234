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
