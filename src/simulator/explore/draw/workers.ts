// Draws the hosts' I/O workers, in 30% of the seeds: any number on each host, none included, and stalls of single threads.

import type { Scenario, Step } from '../../../scenario/scenario.ts';
import type { SeededRandom } from '../../world/random.ts';

export function withWorkers(random: SeededRandom, scenario: Scenario): Scenario {
  if (!random.chance(0.3)) return scenario;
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
  return { ...scenario, cluster: { ...scenario.cluster, hosts }, steps };
}
