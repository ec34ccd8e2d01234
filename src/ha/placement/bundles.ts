// Turns the VMs that need a host into what the planner places. The members of a `together` group become one bundle,
// with the sum of their needs and the rules of all. If a member runs already, the others follow it one by one.

import {
  type Footprint,
  footprintOf,
  hypervisorOf,
  type Sizing,
} from '../../model/ha/footprint.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import { networksOf } from '../../model/network/guest-networks.ts';
import { optionalDevices, type PoolCounts } from '../../model/passthrough/counts.ts';
import { type Labels, noLabels } from './label-counts.ts';
import type { Preferences, Target } from './placement.ts';
import type { RuleCheck, Unit } from './rule-check.ts';

/** A VM that needs a host. */
export interface Demand extends Omit<Preferences, 'antiAffinityCounts' | keyof Sizing>, Sizing {
  readonly vm: VmId;
  /** The targets that could run it if they had the memory, and no rule involved other VMs. */
  readonly hosts: readonly HostId[];
}

/** VMs that get one host. `vm` is the first of them, and `hosts` obey the hard rules towards the running VMs. Its
 * `memoryBytes` are those of its footprint. */
export interface Bundle extends Demand {
  readonly members: readonly Demand[];
  readonly footprint: Footprint;
  /** The devices that it can do without. */
  readonly wishes: PoolCounts | undefined;
  readonly labels: Labels;
  /** Those of `labels` that some VM requires. */
  readonly hardLabels: Labels;
}

/** A bundle takes the place of its first member in the order. */
export function bundlesOf(
  demands: readonly Demand[],
  targets: readonly Target[],
  rules: RuleCheck,
): Bundle[] {
  const hypervisor = hypervisorOf(targets);
  const lists = Map.groupBy(demands, (demand) => unplacedUnit(demand, rules) ?? demand);
  return [...lists.values()].map((members) => {
    const joint = members.reduce(joined);
    const unit = unplacedUnit(joint, rules);
    // A running member already keeps the group's rivals away.
    const labels = unit?.labels ?? noLabels;
    const hard = [...labels].filter(([label]) => rules.isRequired(label));
    const { vm, cpus, prefer, failedHosts, dataHosts, networks = [] } = joint;
    const footprint = footprintOf(members, hypervisor);
    return {
      vm,
      cpus,
      memoryBytes: footprint.bytes,
      footprint,
      wishes: optionalDevices(members),
      prefer,
      failedHosts,
      dataHosts,
      networks,
      hosts: rules.allowedHosts(vm, joint.hosts),
      affinity: unit === undefined ? joint.affinity : unit.affinity,
      members,
      labels,
      hardLabels: hard.length === 0 ? noLabels : new Map(hard),
    };
  });
}

/** The VM's unit, if none of its members is on a host. */
function unplacedUnit({ vm }: Demand, rules: RuleCheck): Unit | undefined {
  const unit = rules.unitOf(vm);
  return unit?.hosts.size === 0 ? unit : undefined;
}

function joined(a: Demand, b: Demand): Demand {
  return {
    ...a,
    cpus: a.cpus + b.cpus,
    hosts: a.hosts.filter((host) => b.hosts.includes(host)),
    prefer: a.prefer ?? b.prefer,
    failedHosts: [...new Set([...a.failedHosts, ...b.failedHosts])],
    dataHosts: [...new Set([...a.dataHosts, ...b.dataHosts])],
    networks: networksOf([...(a.networks ?? []), ...(b.networks ?? [])]),
  };
}
