// The end of a turn of this thread's event loop: the moment to hand what the turn has gathered to the system. A
// `setImmediate` from within a deferred callback would wait for the end of the next turn, which adds to the latency of
// each request.

import { PassBudget } from '../ports/pass-budget.ts';

/** One for the thread, which all its clocks share. */
export const budget = new PassBudget({ now: () => performance.now(), defer });

/** Deferred callbacks that wait for the next turn, and those of this turn that have not returned. */
let queued = 0;
let left = 0;
let atEnd: (() => void)[] = [];

/** As `setImmediate`. */
export function defer(callback: () => void): void {
  queued += 1;
  setImmediate(run, callback);
}

/** Calls back after the callbacks that are deferred in this turn. */
export function atEndOfTurn(callback: () => void): void {
  atEnd.push(callback);
  if (left === 0 && queued === 0) defer(() => {});
}

function run(callback: () => void): void {
  if (left === 0) {
    left = queued;
    queued = 0;
  }
  try {
    callback();
  } finally {
    left -= 1;
    if (left === 0 && atEnd.length > 0) {
      const due = atEnd;
      atEnd = [];
      for (const one of due) one();
    }
  }
}
