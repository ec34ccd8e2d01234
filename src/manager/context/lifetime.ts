// Ties the manager's background work to the daemon: its timers, loops and jobs end when the daemon stops.

import { atTick, type Clock, type Timer } from '../../ports/clock.ts';

type Stop = () => void | Promise<void>;
type Schedule = (ms: number, callback: () => void) => Timer;

export interface Lifetime {
  readonly isStopping: () => boolean;
  /** Calls back when the daemon stops. The runner and the store stay up until the result has settled. Returns a function
   * that removes the callback. */
  readonly onStop: (stop: Stop) => () => void;
  /** As those of the clock, but none calls back once the daemon is stopping. */
  readonly timers: { readonly after: Schedule; readonly atTick: Schedule };
}

export function createLifetime(clock: Clock): { lifetime: Lifetime; end(): Promise<unknown> } {
  const stops = new Set<Stop>();
  let isStopping = false;

  function onStop(stop: Stop): () => void {
    stops.add(stop);
    return () => void stops.delete(stop);
  }

  function untilStop(schedule: Schedule): Schedule {
    return (ms, callback) => {
      if (isStopping) return { cancel() {} };
      const timer = schedule(ms, () => {
        forget();
        callback();
      });
      const cancel = (): void => {
        forget();
        timer.cancel();
      };
      const forget = onStop(cancel);
      return { cancel };
    };
  }

  const timers = {
    after: untilStop((ms, callback) => clock.after(ms, callback)),
    atTick: untilStop((ms, callback) => atTick(clock, ms, callback)),
  };
  return {
    lifetime: { isStopping: () => isStopping, onStop, timers },
    end() {
      isStopping = true;
      return Promise.all([...stops].map(async (stop) => stop()));
    },
  };
}
