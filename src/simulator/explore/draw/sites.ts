// Spreads the hosts of some plans over sites, which lose their power or their link as a whole. The link between two of
// them may have a delay, fail or flap.

import type { NetworkChoice, SitePair } from '../../../scenario/cluster.ts';
import type { Step } from '../../../scenario/scenario.ts';
import type { SeededRandom } from '../../world/random.ts';
import { extended, type Plan, withCluster, withScenario } from '../plan.ts';
import { shuffled, spans } from './choices.ts';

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
  const sites = [...new Set(hosts.map(({ site }) => site))];
  const links = drawLinks(random.stream('links'), sites, scenario.durationMs);
  return extended(withScenario(withCluster(plan, { hosts }), { vms }), [
    ...outages.flat(),
    ...links,
  ]);
}

function drawLinks(random: SeededRandom, all: readonly string[], durationMs: number): Step[] {
  const drawPair = (): SitePair => shuffled(random, all).slice(0, 2) as [string, string];
  const delayMs = random.pick([0, 0, 1, 5, 5, 20]);
  const delay: Step = { atMs: 0, kind: 'slowLink', sites: drawPair(), network: 'both', delayMs };
  const link = {
    sites: drawPair(),
    network: random.pick<NetworkChoice>(['both', 'both', 'both', 'storage', 'ha']),
  };
  const [leastMs, mostMs] = random.pick(spans);
  const steps = delayMs === 0 ? [] : [delay];
  const cuts: Step[] = [];
  let atMs = random.below(durationMs / 2);
  for (let left = random.pick([0, 1, 1, 1, 4]); left > 0; left -= 1) {
    cuts.push({ atMs, kind: 'cutLink', ...link });
    atMs += leastMs + random.below(mostMs - leastMs);
    cuts.push({ atMs, kind: 'restoreLink', ...link });
    atMs += 300 + random.below(8000);
  }
  return [...steps, ...cuts];
}
