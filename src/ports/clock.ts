// The clock port: time and timers as one host sees them. Decisions use only `now`, which never steps and keeps counting
// while the machine is suspended, so that a lease cannot outlive a suspend.

import type { PassBudget } from './pass-budget.ts';

export interface Timer {
  cancel(): void;
}

export interface Clock {
  /** Milliseconds (with fractions) of this host's monotonic clock that includes suspended time. */
  now(): number;
  /** Milliseconds since 1970, for dates, schedules and expiry. It may step, so nothing that is unsafe depends on it. */
  wallTime(): number;
  /** See `settledTime`. */
  settledTime?(): number;
  /** Whether a time daemon keeps the wall clock right. Absent: that is not known. */
  isSynchronised?(): boolean;
  /** Calls back once, not before `delayMs` have passed. */
  after(delayMs: number, callback: () => void): Timer;
  /** See `atTick`. A clock whose timers cost nothing need not have it. */
  tick?(intervalMs: number, callback: () => void): Timer;
  /** Calls back soon, after the code that runs now has returned. */
  defer(callback: () => void): void;
  /** Of this thread's event loop. A clock on which computing takes no time need not have it. */
  readonly budget?: PassBudget | undefined;
}

/** Schedules the next round of periodic work. Unlike `after` it may call back early,
 * so that all such work shares one wake-up. Repeated calls keep the interval on average. */
export function atTick(clock: Clock, intervalMs: number, callback: () => void): Timer {
  return clock.tick?.(intervalMs, callback) ?? clock.after(intervalMs, callback);
}

/** The wall time for deleting what has expired. It follows a step forward only when that has lasted. */
export function settledTime(clock: Pick<Clock, 'wallTime' | 'settledTime'>): number {
  return clock.settledTime?.() ?? clock.wallTime();
}

export function pause(clock: Clock, ms: number): Promise<void> {
  return new Promise((resolve) => void clock.after(ms, resolve));
}

/** Resolves with null if the work takes longer. */
export function within<Value>(
  clock: Clock,
  ms: number,
  work: Promise<Value>,
): Promise<Value | null> {
  return new Promise((resolve, reject) => {
    const timer = clock.after(ms, () => resolve(null));
    void work.then(resolve, reject).finally(() => timer.cancel());
  });
}

/** Settles as the work does, or rejects with the first obstacle that a poll finds. The work itself continues then.
 * An exception in a poll is an obstacle too. */
export function unlessObstacle<Value>(
  clock: Clock,
  pollMs: number,
  work: Promise<Value>,
  obstacleOf: () => Error | null,
): Promise<Value> {
  return new Promise((resolve, reject) => {
    const poll = (): void => {
      try {
        const obstacle = obstacleOf();
        if (obstacle !== null) throw obstacle;
        timer = clock.after(pollMs, poll);
      } catch (error) {
        reject(error);
      }
    };
    let timer = clock.after(pollMs, poll);
    void work.then(resolve, reject).finally(() => timer.cancel());
  });
}

/** Rejects with the error that `late` makes if the work takes longer. */
export function inTime<Value>(clock: Clock, ms: number, work: Promise<Value>, late: () => Error) {
  return unlessObstacle(clock, ms, work, late);
}

/** Whether the work settles in time. Never rejects. */
export function settlesWithin(clock: Clock, ms: number, work: Promise<unknown>): Promise<boolean> {
  return new Promise((resolve) => {
    const timer = clock.after(ms, () => resolve(false));
    const settled = () => {
      timer.cancel();
      resolve(true);
    };
    work.then(settled, settled);
  });
}
