// Gives some plans a preferred site, and cuts its link to another site. A second fault often comes while the VMs gather:
// the link returns for a moment, or one of the sites loses its power.

import type { NetworkChoice } from '../../../scenario/cluster.ts';
import type { Step } from '../../../scenario/scenario.ts';
import type { SeededRandom } from '../../world/random.ts';
import { calmed, extended, type Plan, withCluster, withScenario } from '../plan.ts';
import { shuffled } from './choices.ts';

export function withPreferredSite(random: SeededRandom, plan: Plan): Plan {
  const { cluster, durationMs } = plan.scenario;
  const { hosts } = cluster;
  const all = [...new Set(hosts.flatMap(({ site }) => site ?? []))];
  const withVms = all.filter((site) => hosts.some((it) => it.site === site && it.kind === 'full'));
  const [preferredSite, other] = shuffled(random, withVms);
  if (preferredSite === undefined || other === undefined || !random.chance(0.6)) return plan;
  const network = random.pick<NetworkChoice>(['both', 'both', 'both', 'storage']);
  const link = { sites: [preferredSite, other], network } as const;
  const cutMs = 1000 + random.below(durationMs / 8);
  const secondMs = cutMs + 1000 + random.below(10_000);
  const endMs = secondMs + 500 + random.below(20_000);
  const outage = (site: string): Step[] =>
    hosts.flatMap(({ name: host, site: at }): Step[] =>
      at === site
        ? [
            { atMs: secondMs, kind: 'crash', host },
            { atMs: endMs, kind: 'boot', host },
          ]
        : [],
    );
  const flap: Step[] = [
    { atMs: secondMs, kind: 'restoreLink', ...link },
    { atMs: secondMs + 200 + random.below(3000), kind: 'cutLink', ...link },
  ];
  const steps: Step[] = [
    { atMs: cutMs, kind: 'cutLink', ...link },
    ...random.pick([[], flap, outage(preferredSite), outage(random.pick(all))]),
    { atMs: endMs + 4000, kind: 'restoreLink', ...link },
  ];
  // Only a VM that runs at the other site, and whose objects are spread, has anywhere to go.
  const away = hosts.filter(({ site, kind }) => site === other && kind === 'full');
  const vms = plan.scenario.vms.map((vm) => {
    const isFree = vm.affinity === null && vm.together === undefined && vm.separate === null;
    const isRoomy = away.every(({ memoryBytes }) => memoryBytes > 8 * vm.memoryBytes);
    const mayMove = isFree && isRoomy && vm.pci === undefined && vm.suitableHosts === undefined;
    return mayMove && random.chance(0.6)
      ? { ...vm, on: random.pick(away).name, components: null }
      : vm;
  });
  const quiet = random.chance(0.7) ? calmed(plan, 0.3) : plan;
  return extended(withScenario(withCluster(quiet, { preferredSite }), { vms }), steps);
}
