// Waits for a cluster to reach a final state, without simulating the idle rest of a generous limit.

import type { Cluster } from './cluster.ts';
import { isLongRun } from './effort.ts';

const stepMs = 1000;
/** Longer than it takes to find a guest hung and to restart it. */
const steadyMs = 60_000;

/** Lets `limitMs` pass, and then makes the assertions. Except in a long run, it returns early once they have turned
 * from false to true and stayed so for a minute. To show that something never happens, use `cluster.run`. */
export async function settlesWithin(
  cluster: Cluster,
  limitMs: number,
  assertions: () => void,
): Promise<void> {
  const endMs = cluster.now() + limitMs;
  let failedAtMs = Number.POSITIVE_INFINITY;
  while (cluster.now() + stepMs < endMs) {
    try {
      assertions();
      if (!isLongRun && cluster.now() - failedAtMs > steadyMs) return;
    } catch {
      failedAtMs = cluster.now();
    }
    await cluster.run(stepMs);
  }
  await cluster.run(endMs - cluster.now());
  assertions();
}
