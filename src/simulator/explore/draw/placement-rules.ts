// Draws placement rules for the VMs of a plan, and moves the VMs to hosts on which the hard ones hold at time 0.

import type { HostAffinity } from '../../../model/vm/vm.ts';
import type { Scenario, ScenarioVm } from '../../../scenario/scenario.ts';
import type { SeededRandom } from '../../world/random.ts';

export function drawPlacementRules(random: SeededRandom, { cluster, vms }: Scenario): ScenarioVm[] {
  const hosts = cluster.hosts.filter(({ kind }) => kind === 'full').map(({ name }) => name);
  const home = random.pick(hosts);
  const rivalHosts = [...hosts];
  const roles = ['together', 'rival', 'free'].filter(() => random.chance(0.6));
  return vms.map((vm): ScenarioVm => {
    const own = random.stream(vm.name);
    const role = own.pick([...roles, ...roles, 'free']);
    const placed = (on: string, rules: Partial<ScenarioVm>): ScenarioVm => {
      const affinity = own.chance(0.4) ? drawAffinity(own, hosts, on) : null;
      return { ...vm, on, affinity, ...rules };
    };
    // Members of one group must not share an anti-affinity group.
    if (role === 'together') return placed(home, { together: 'group', separate: null });
    const [on] = role === 'rival' ? rivalHosts.splice(own.below(rivalHosts.length || 1), 1) : [];
    if (on === undefined) return placed(vm.on ?? home, {});
    return placed(on, {
      separate: own.pick(['rivals', ['rivals', 'tier']]),
      separateRequired: true,
    });
  });
}

/** A required one includes `on`. */
function drawAffinity(random: SeededRandom, all: readonly string[], on: string): HostAffinity {
  const required = random.chance(0.5);
  const first = required ? on : random.pick(all);
  const hosts = all.filter((host) => host === first || random.chance(0.5));
  return {
    hosts,
    ...(required ? { required } : {}),
    ...(random.chance(0.4) ? { ranks: { [random.pick(hosts)]: 1 } } : {}),
    ...(random.chance(0.5) ? { failback: true } : {}),
  };
}
