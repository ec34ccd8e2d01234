// Draws the hosts' I/O workers, in 30% of the seeds: any number on each host, none included, and stalls of single threads.
// Most hosts with several workers move their disks between them all the time.

import type { Step } from '../../../scenario/scenario.ts';
import type { SeededRandom } from '../../world/random.ts';
import type { Plan } from '../plan.ts';
import { drawWorkerFaultPoints } from './faults/fault-points.ts';

export function withWorkers(random: SeededRandom, plan: Plan): Plan {
  if (!random.chance(0.3)) return plan;
  const { scenario } = plan;
  const hosts = scenario.cluster.hosts.map((host) => {
    const workers = host.kind === 'witness' ? 0 : random.pick([0, 1, 1, 2, 2, 3, 4]);
    return workers === 0 ? host : { ...host, workers };
  });
  const stalls = Array.from({ length: random.pick([0, 1, 2, 4]) }, (): Step[] => {
    const { name: host, workers } = random.pick(hosts);
    if (workers === undefined) return [];
    const thread = random.chance(0.35) ? 'control' : random.below(workers);
    const forMs = random.pick([300, 1500, 3500, 6000, 15_000]);
    return [{ atMs: random.below(scenario.durationMs), kind: 'freeze', host, forMs, thread }];
  });
  const steps = [...scenario.steps, ...stalls.flat()].sort((a, b) => a.atMs - b.atMs);
  const moving = hosts.map((host) =>
    (host.workers ?? 0) > 1 && random.chance(0.75)
      ? { ...host, workerMovesMs: random.pick([500, 1000, 4000]) }
      : host,
  );
  const strikes = drawWorkerFaultPoints(random.stream('moves'), scenario.durationMs);
  return {
    ...plan,
    scenario: { ...scenario, cluster: { ...scenario.cluster, hosts: moving }, steps },
    faultPoints: [...plan.faultPoints, ...strikes],
  };
}
