// Spreads the hosts of some plans over sites, which lose their power or their link as a whole.

import type { Step } from '../../../scenario/scenario.ts';
import type { SeededRandom } from '../../world/random.ts';
import { extended, type Plan, withCluster, withScenario } from '../plan.ts';
import { spans } from './choices.ts';

export function withSites(random: SeededRandom, plan: Plan): Plan {
  if (!random.chance(0.2)) return plan;
  const { scenario } = plan;
  const count = random.pick([2, 3, 3]);
  const hosts = scenario.cluster.hosts.map((host, index) => ({
    ...host,
    site: `site${1 + (index < count ? index : random.below(count))}`,
  }));
  // Holdfast spreads only the objects that it places itself.
  const vms = scenario.vms.map((vm) => (random.chance(0.5) ? { ...vm, components: null } : vm));
  const outages = Array.from({ length: random.below(3) }, (): Step[] => {
    const { site } = random.pick(hosts);
    const inside = hosts.filter((host) => host.site === site).map(({ name }) => name);
    const outside = hosts.map(({ name }) => name).filter((name) => !inside.includes(name));
    const atMs = random.below(scenario.durationMs);
    const [leastMs, mostMs] = random.pick(spans);
    const endMs = atMs + leastMs + random.below(mostMs - leastMs);
    if (random.chance(0.5)) {
      return [
        { atMs, kind: 'partition', network: 'both', groups: [inside, outside] },
        { atMs: endMs, kind: 'heal', network: 'both' },
      ];
    }
    return inside.flatMap((host): Step[] => [
      { atMs, kind: 'crash', host },
      { atMs: endMs, kind: 'boot', host },
    ]);
  });
  return extended(withScenario(withCluster(plan, { hosts }), { vms }), outages.flat());
}
