// A clock for tests that must sit out the driver's 10 s wait for processes to exit, which is measured with `now()`.

import type { Clock } from '../../src/ports/clock.ts';
import { quick } from '../support/stand-in.ts';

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
