// The bandwidth limit of one operation: a leaky bucket that all its reads and writes share.

import { setTimeout as sleep } from 'node:timers/promises';
import type { Job } from '../job.ts';

const burstMs = 100;
const stepMs = 500;

/** Waits until that many more bytes are within the limit. Without a limit, there is no promise. */
export type Throttle = (bytes: number) => Promise<void> | undefined;

export function createThrottle(bytesPerSecond: number | undefined, job: Job): Throttle {
  if (bytesPerSecond === undefined) return () => undefined;
  let freeAtMs = 0;
  return async (bytes) => {
    const dueMs = Math.max(freeAtMs, performance.now() - burstMs) + (1000 * bytes) / bytesPerSecond;
    freeAtMs = dueMs;
    while (performance.now() < dueMs) {
      await sleep(Math.min(stepMs, Math.max(1, dueMs - performance.now())));
      await job.step();
    }
  };
}
