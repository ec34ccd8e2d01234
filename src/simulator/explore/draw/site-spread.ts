// Makes the plans that have sites lose their spread, so that the end of the run can check that it returns: VMs are pinned to
// one site and then unpinned, a site is away for longer than a short `repairDelay`, VMs are stopped, and hosts have no site.

import { hostsNeeded, replicaCount } from '../../../model/policy.ts';
import type { ScenarioHost, ScenarioVm } from '../../../scenario/cluster.ts';
import type { Step } from '../../../scenario/scenario.ts';
import type { SeededRandom } from '../../world/random.ts';
import { extended, type Plan, withCluster, withScenario } from '../plan.ts';
import { shuffled } from './choices.ts';

export function withLostSpread(random: SeededRandom, plan: Plan): Plan {
  const { cluster, durationMs } = plan.scenario;
  if (cluster.hosts.every(({ site }) => site === null) || !random.chance(0.85)) return plan;
  const repairDelay = cluster.options['repairDelay'] ?? 16_000;
  const forgotten = random.chance(0.2) ? random.pick(cluster.hosts) : null;
  const hosts = cluster.hosts.map((host) => {
    // Other steps name the sites, so each keeps its first host.
    const isFirst = cluster.hosts.find(({ site }) => site === host.site) === host;
    const hasNone = host.kind === 'witness' ? random.chance(0.5) : host === forgotten;
    return hasNone && !isFirst ? { ...host, site: null } : host;
  });
  const vms = plan.scenario.vms.map((vm) => ({
    ...vm,
    components: random.chance(0.7) ? gathered(random, vm, hosts) : vm.components,
    powered: vm.powered && random.chance(0.75),
  }));
  // The request may find no quorum, so it is repeated.
  const unpins = vms.flatMap(({ name: vm }) =>
    [0, 1, 2].map((third): Step => {
      const atMs = Math.floor((third * durationMs + random.below(durationMs)) / 3);
      return { atMs, kind: 'unpinDisks', vm, via: null };
    }),
  );
  const { site } = random.pick(hosts);
  const atMs = random.below(durationMs / 4);
  const endMs = atMs + repairDelay + 8000 + random.below(15_000);
  const outage = hosts
    .filter((host) => host.site === site)
    .flatMap(({ name: host }): Step[] => [
      { atMs, kind: 'crash', host },
      { atMs: endMs + random.below(4000), kind: 'boot', host },
    ]);
  const changed = withCluster(plan, { hosts, options: { ...cluster.options, repairDelay } });
  return extended(withScenario(changed, { vms }), [
    ...unpins,
    ...(random.chance(0.5) ? outage : []),
  ]);
}

/** Hosts for the VM's objects, of which as many as possible are at one site. */
function gathered(
  random: SeededRandom,
  vm: ScenarioVm,
  hosts: readonly ScenarioHost[],
): ScenarioVm['components'] {
  if (vm.storage !== 'object' || vm.policy.deviceClass !== undefined) return vm.components;
  const beside = ({ site }: ScenarioHost): number =>
    hosts.filter((one) => one.site === site).length;
  const sorted = shuffled(random, hosts).sort((a, b) => beside(b) - beside(a));
  const data = sorted.filter(({ kind }) => kind === 'full').slice(0, replicaCount(vm.policy));
  const all = [...data, ...sorted.filter((one) => !data.includes(one))];
  return all.slice(0, hostsNeeded(vm.policy)).map(({ name }) => name);
}
