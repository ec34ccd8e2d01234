// Waits for a cluster to reach a final state, without simulating the idle rest of a generous limit.

import type { Cluster } from './cluster.ts';
import { isLongRun } from './effort.ts';

const stepMs = 1000;
/** Longer than it takes to find a guest hung and to restart it. */
const steadyMs = 60_000;
/** The guests write no more often than this during that minute. */
const steadyWriteMs = 1000;

/** Lets `limitMs` pass, and then makes the assertions. Except in a long run, it returns early once they have turned
 * from false to true and stayed so for a minute. To show that something never happens, use `cluster.run`. */
export async function settlesWithin(
  cluster: Cluster,
  limitMs: number,
  assertions: () => void,
): Promise<void> {
  const endMs = cluster.now() + limitMs;
  const { workload } = cluster;
  const { intervalMs } = workload;
  let failedAtMs = Number.POSITIVE_INFINITY;
  while (cluster.now() + stepMs < endMs) {
    try {
      assertions();
      if (!isLongRun && cluster.now() - failedAtMs > steadyMs) return;
      if (!isLongRun && failedAtMs < cluster.now())
        workload.intervalMs = Math.max(intervalMs, steadyWriteMs);
    } catch {
      failedAtMs = cluster.now();
    }
    await cluster.run(stepMs);
    workload.intervalMs = intervalMs;
  }
  await cluster.run(endMs - cluster.now());
  assertions();
}
