// Runs tasks one at a time, with a deadline that includes the wait. A task that outlives its deadline keeps its turn,
// so a hung device blocks one pool thread rather than one per request.

import type { HoldfastError } from '../../model/errors.ts';
import { KeyedMutex } from '../../model/primitives/mutex.ts';
import type { Clock } from '../../ports/clock.ts';

/** Tasks with different keys run in parallel. At the deadline the task's signal is aborted. */
export function taskQueue(clock: Clock, timeoutMs: number) {
  const turns = new KeyedMutex<string>();
  return <T>(
    key: string,
    task: (signal: AbortSignal) => Promise<T>,
    timeoutError: () => HoldfastError,
  ): Promise<T> => {
    return new Promise((resolve, reject) => {
      const deadline = new AbortController();
      const { signal } = deadline;
      const timer = clock.after(timeoutMs, () => {
        reject(timeoutError());
        deadline.abort();
      });
      const onCancel = (cancel: (reason: Error) => void) =>
        signal.addEventListener('abort', () => cancel(signal.reason));
      const done = turns.run(key, () => task(signal), { onCancel });
      void done.then(resolve, reject).finally(() => timer.cancel());
    });
  };
}
