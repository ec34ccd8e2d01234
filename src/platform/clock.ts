// The `Clock` port on CLOCK_BOOTTIME, which also counts time in suspend. Node lacks it, and leases allow no other
// clock: a holder whose clock missed a suspend would rely on a lease that its voters consider expired.
//
// The event loop's timers use CLOCK_MONOTONIC, which stops during suspend. A timer that is due when the machine wakes
// must not wait for the rest of its delay. So a suspend is detected from the difference between the two clocks, and all
// timers are re-armed.

import { performance } from 'node:perf_hooks';
import koffi from 'koffi';
import type { Clock, Timer } from '../ports/clock.ts';
import { isClockSynchronised } from './linux/time-sync.ts';
import { Ticks } from './ticks.ts';
import { budget, defer } from './turn.ts';

/** Where the time comes from, in milliseconds with fractions; replaced in tests. */
export interface TimeSources {
  /** CLOCK_BOOTTIME. */
  boottime(): number;
  /** CLOCK_MONOTONIC from any origin. */
  monotonic(): number;
}

/** How late a timer may be because of a sleep of the machine, in time awake. */
const lookAfterMs = 100;
/** The two clocks are read one after the other: less than this is not a sleep. */
const sleptMs = 25;
const maxTimeoutMs = 2 ** 31 - 1;

const clockBoottime = 7;
const clockGettime = koffi.load('libc.so.6').func('int clock_gettime(int clock, void *time)');
/** A `struct timespec`: seconds and nanoseconds, 64 bits each. Only their lower halves are used. */
const timespec = new Int32Array(4);

function boottime(): number {
  clockGettime(clockBoottime, timespec);
  return (timespec[0] as number) * 1000 + (timespec[2] as number) / 1e6;
}

const systemSources: TimeSources = { boottime, monotonic: () => performance.now() };

/** The clock of one run of the daemon. */
export interface RunClock extends Clock {
  /** Ends the run: no timer fires any more, and none keeps the process alive. */
  stop(): void;
}

interface ArmedTimer extends Timer {
  rearm(): void;
}

export function createClock(sources: TimeSources = systemSources): RunClock {
  const timers = new Set<ArmedTimer>();
  let isStopped = false;
  let lookedAtMs = sources.boottime();
  let aheadMs = lookedAtMs - sources.monotonic();

  function now(): number {
    const nowMs = sources.boottime();
    if (nowMs - lookedAtMs >= lookAfterMs) look(nowMs);
    return nowMs;
  }

  function look(nowMs: number): void {
    lookedAtMs = nowMs;
    const beforeMs = aheadMs;
    aheadMs = nowMs - sources.monotonic();
    if (aheadMs - beforeMs > sleptMs) for (const timer of timers) timer.rearm();
  }

  const clock: RunClock = {
    now,
    wallTime: () => Date.now(),
    isSynchronised: () => isClockSynchronised() === true,
    after(delayMs, callback): Timer {
      const due = now() + Math.max(0, delayMs);
      let handle: NodeJS.Timeout | undefined;
      const fire = () => {
        if (now() < due) return timer.rearm();
        // Reading the time may have re-armed this timer.
        timer.cancel();
        callback();
      };
      const timer: ArmedTimer = {
        rearm() {
          // The event loop counts whole milliseconds and may call a little early.
          const leftMs = Math.max(0, Math.ceil(due - now()));
          clearTimeout(handle);
          handle = setTimeout(fire, Math.min(maxTimeoutMs, leftMs));
        },
        cancel() {
          clearTimeout(handle);
          timers.delete(timer);
        },
      };
      if (isStopped) return timer;
      timer.rearm();
      timers.add(timer);
      return timer;
    },
    tick: (intervalMs, callback) => ticks.add(intervalMs, callback),
    defer,
    budget,
    stop() {
      isStopped = true;
      for (const timer of timers) timer.cancel();
    },
  };
  const ticks = new Ticks(clock);
  return clock;
}
