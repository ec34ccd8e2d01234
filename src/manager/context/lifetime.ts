// Ties the manager's timers and longer work to the daemon: they end when the daemon stops.

import type { Timer } from '../../ports/clock.ts';
import type { Jobs } from '../../ports/jobs.ts';

type Stop = () => void | Promise<void>;

export interface Lifetime {
  readonly isStopping: () => boolean;
  /** Calls back when the daemon stops. The runner and the store stay up until the result has settled. Returns a function
   * that removes the callback. */
  readonly onStop: (stop: Stop) => () => void;
  /** For a single call, which is left out once the daemon is stopping. What repeats is a job. */
  readonly timers: { readonly after: (ms: number, callback: () => unknown) => Timer };
}

export function createLifetime(jobs: Jobs): { lifetime: Lifetime; end(): Promise<unknown> } {
  const stops = new Set<Stop>();

  function onStop(stop: Stop): () => void {
    stops.add(stop);
    return () => void stops.delete(stop);
  }

  function after(ms: number, callback: () => unknown): Timer {
    if (jobs.isStopped) return { cancel() {} };
    const timer = jobs.clock.after(ms, () => {
      forget();
      jobs.failures.contain('timer', '', callback);
    });
    const cancel = (): void => {
      forget();
      timer.cancel();
    };
    const forget = onStop(cancel);
    return { cancel };
  }

  return {
    lifetime: { isStopping: () => jobs.isStopped, onStop, timers: { after } },
    end() {
      jobs.stop();
      return Promise.all([...stops].map(async (stop) => stop()));
    },
  };
}
