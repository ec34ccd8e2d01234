// Lets votes retreat within a run: a short `retreatDelay`, and outages that outlast it and are followed by a second one.

import type { Step } from '../../../scenario/scenario.ts';
import type { SeededRandom } from '../../world/random.ts';
import { extended, type Plan, withCluster } from '../plan.ts';
import { drawVia } from './choices.ts';

/** Only clusters with a witness or with sites have one-sided retreats, so all of those get outages. */
export function withRetreats(random: SeededRandom, plan: Plan): Plan {
  const { cluster, durationMs } = plan.scenario;
  const { hosts } = cluster;
  const witness = hosts.find(({ kind }) => kind === 'witness');
  const isStretched = witness !== undefined || hosts.some(({ site }) => site !== null);
  if (!isStretched && !random.chance(0.4)) return plan;
  const retreatDelay = random.pick([1500, 3000, 6000]);
  const first = random.pick(hosts.filter((host) => host !== witness));
  const isOfSite = first.site !== null && random.chance(0.7);
  const side = hosts.filter((host) => (isOfSite ? host.site === first.site : host === first));
  const second = witness !== undefined && random.chance(0.7) ? witness : random.pick(hosts);
  const outage = (names: readonly string[], atMs: number, endMs: number): Step[] => {
    const others = hosts.map(({ name }) => name).filter((name) => !names.includes(name));
    if (others.length > 0 && random.chance(0.3))
      return [
        { atMs, kind: 'partition', network: 'both', groups: [names, others] },
        { atMs: endMs, kind: 'heal', network: 'both' },
      ];
    return names.flatMap((host): Step[] => [
      { atMs, kind: 'crash', host },
      { atMs: endMs, kind: 'boot', host },
    ]);
  };
  const firstMs = random.below(durationMs / 2);
  // The second outage often begins while the votes move.
  const secondMs = firstMs + retreatDelay + 2000 + random.below(8000);
  const endOf = (): number => secondMs + 500 + random.below(12_000);
  const turn = (on: boolean): Step => {
    return { atMs: endOf(), kind: 'voteRetreat', on, via: drawVia(random, hosts) };
  };
  const steps = [
    ...outage(
      side.map(({ name }) => name),
      firstMs,
      endOf(),
    ),
    ...outage([second.name], secondMs, endOf()),
    ...(random.chance(0.1) ? [turn(false), turn(true)] : []),
  ];
  return extended(withCluster(plan, { options: { ...cluster.options, retreatDelay } }), steps);
}
