// A clock for tests that must sit out the driver's 10 s wait for processes to exit, which is measured with `now()`.

import type { Clock } from '../../../src/ports/clock.ts';
import { clock } from '../../support/guests.ts';
import { quick } from '../../support/stand-in.ts';

/** Like `quick`; after `speedUp`, `now()` also runs ten times as fast. Call that only once the guard has its deadline:
 * the guard compares deadlines with the real clock. */
export function fastClock(): Clock & { speedUp(): void } {
  let sinceMs = Number.POSITIVE_INFINITY;
  return {
    ...quick,
    now() {
      const nowMs = quick.now();
      return nowMs + 9 * Math.max(0, nowMs - sinceMs);
    },
    speedUp() {
      sinceMs = quick.now();
    },
  };
}

/** Like `fastClock`, but its timers are real until `speedUp`, so that a slow machine cannot make a start fail early. */
export function lateFastClock(): Clock & { speedUp(): void } {
  const fast = fastClock();
  let rearms: Set<() => void> | null = new Set();
  return {
    ...fast,
    after(ms, callback) {
      if (rearms === null) return fast.after(ms, callback);
      const rearm = () => {
        timer.cancel();
        timer = fast.after(ms, callback);
      };
      let timer = clock.after(ms, () => {
        rearms?.delete(rearm);
        callback();
      });
      rearms.add(rearm);
      return {
        cancel() {
          rearms?.delete(rearm);
          timer.cancel();
        },
      };
    },
    speedUp() {
      fast.speedUp();
      for (const rearm of rearms ?? []) rearm();
      rearms = null;
    },
  };
}
