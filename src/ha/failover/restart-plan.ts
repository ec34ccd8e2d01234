// The plan for the VMs under failover: those on the restart list, and those that are about to join it. The VMs of one
// failure become ready at different times, and the first must not take what the others need.
//
// A plan is kept while events follow it. It is made again when a VM joins or changes, a host comes or goes, or a host's
// free memory or network faults differ from what the plan expects, or the rules allow a VM other hosts than the plan
// assumes.

import { footprintOf, hypervisorOf, isSameRoom, sizingOf } from '../../model/ha/footprint.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import { optionalDevices, requiredDevices, sharePool } from '../../model/passthrough/counts.ts';
import type { DeviceReservation } from '../../model/passthrough/reservations.ts';
import { requiredNetworks } from '../../model/vm/capabilities.ts';
import type { Demand } from '../placement/bundles.ts';
import { hasSameFaults, lessMemory, suitedTargets, type Taken } from '../placement/placement.ts';
import { Plan } from '../placement/plan.ts';
import { planOrder } from '../placement/plan-order.ts';
import type { RuleCheck } from '../placement/rule-check.ts';
import { hasLabels } from '../placement/rule-index.ts';
import { type HostCapacity, isRuledOut } from './capacity.ts';
import type { FailoverContext } from './context.ts';
import { displacedWait, type Entry } from './entry.ts';

/** What a plan assumes about a VM, and may change while the VM waits. */
interface Premises {
  readonly rank: number;
  readonly specVersion: number | undefined;
  /** False for a VM that is only planned because another member of its group is. */
  readonly isDue: boolean;
  readonly hosts: readonly HostId[];
  /** Those of `hosts` that the hard rules between VMs allow. */
  readonly allowed: readonly HostId[];
}

type PlannedVms = ReadonlyMap<Entry, Premises>;

export class RestartPlan {
  readonly #context: FailoverContext;
  #kept: {
    readonly plan: Plan;
    readonly vms: PlannedVms;
    readonly hosts: number;
    readonly rules: RuleCheck;
  } | null = null;

  constructor(context: FailoverContext) {
    this.#context = context;
  }

  /** The plan for the present state. */
  current(capacities: readonly HostCapacity[], nowMs: number): Plan {
    const { world, entries } = this.#context;
    const labelled = entries
      .inOrder()
      .map(({ candidate }) => candidate)
      .filter(hasLabels);
    const rules = world.rules(labelled, (vm) => this.#locate(vm));
    const vms = this.#vmsToPlan(capacities, rules, nowMs);
    const plan = this.#keptPlan(vms, capacities) ?? this.#newPlan(vms, capacities, rules);
    this.#kept = { plan, vms, hosts: capacities.length, rules };
    return plan;
  }

  discard(): void {
    this.#kept = null;
  }

  /** Those of the hosts on which the rules allow a VM of the current plan. */
  allowedAmong(entry: Entry, hosts: ReadonlySet<HostId>): ReadonlySet<HostId> {
    const premises = this.#kept?.vms.get(entry);
    if (premises === undefined || premises.allowed === premises.hosts) return hosts;
    return new Set(premises.allowed.filter((host) => hosts.has(host)));
  }

  /** Whether a member of the VM's group was on a host when the current plan was last checked. */
  hasPlacedMember(vm: VmId): boolean {
    return (this.#kept?.rules.unitOf(vm)?.hosts.size ?? 0) > 0;
  }

  /** Where a VM under failover is, whatever the hosts' lists say; null for any other VM. */
  #locate(vm: VmId): readonly HostId[] | null {
    const { world, entries } = this.#context;
    const entry = entries.get(vm);
    if (entry === undefined) return null;
    const host = entry.target ?? (entry.lock.isHeldElsewhere ? world.lock(vm)?.holder : null);
    return host == null ? [] : [host];
  }

  #vmsToPlan(capacities: readonly HostCapacity[], rules: RuleCheck, nowMs: number): PlannedVms {
    const { entries } = this.#context;
    const vms = new Map<Entry, Premises>();
    const suited = suitedTargets(capacities);
    const dueGroups = new Set<string>();
    for (const entry of entries.all()) {
      const { together } = entry.candidate;
      if (together !== undefined && this.#isDue(entry, nowMs)) dueGroups.add(together);
    }
    entries.forEachInOrder((entry) => {
      const { candidate, rank } = entry;
      const { vm, specVersion, together } = candidate;
      const isDue = this.#isDue(entry, nowMs);
      // A member that is not ready does not hold up its group, which keeps memory for it.
      const isAwaited = together !== undefined && dueGroups.has(together) && needsHost(entry);
      if (!isDue && !isAwaited) return;
      const { reach } = entry.placement;
      const hosts: HostId[] = [];
      for (const it of suited(candidate)) {
        if (!isRuledOut(entry, it) && reach?.hosts.has(it.host) !== false) hosts.push(it.host);
      }
      vms.set(entry, { rank, specVersion, isDue, hosts, allowed: rules.allowedHosts(vm, hosts) });
    });
    return vms;
  }

  /** True if the VM is on the restart list, or will be without anything having to be repaired. */
  #isDue(entry: Entry, nowMs: number): boolean {
    const { stage, createdMs } = entry;
    if (!needsHost(entry)) return false;
    if (stage.name !== 'waiting') return true;
    if (stage.wait.reason === 'dependency' || displacedWait(stage) !== null) return true;
    const isRecent = nowMs - createdMs < 2 * this.#context.leaseDurationMs(); // its lease must expire within this time
    return stage.wait.reason === 'lock' && isRecent;
  }

  /** The last plan, if it still holds. */
  #keptPlan(vms: PlannedVms, capacities: readonly HostCapacity[]): Plan | null {
    const kept = this.#kept;
    if (kept?.hosts !== capacities.length) return null;
    const { plan } = kept;
    if (!capacities.every((it) => hasSameFaults(it, plan.after(it.host)))) return null;
    const hypervisor = hypervisorOf(capacities);
    const planned: Taken[] = [];
    for (const [entry, premises] of vms) {
      const before = kept.vms.get(entry);
      if (before === undefined || !isSame(premises, before)) return null;
      const host = plan.hostOf(entry.vm);
      if (!keepsRules(host, premises, before)) return null;
      planned.push([host, footprintOf([entry.candidate], hypervisor)]);
    }
    const after = lessMemory(capacities, planned);
    return after.every((it) => isSameRoom(it, plan.after(it.host))) ? plan : null;
  }

  #newPlan(vms: PlannedVms, capacities: readonly HostCapacity[], rules: RuleCheck): Plan {
    const { world, entries, attempts } = this.#context;
    const demands = new Map<Entry, Demand>();
    entries.forEachInOrder((entry) => {
      const hosts = vms.get(entry)?.hosts;
      if (hosts === undefined) return;
      const { vm, affinity } = entry.candidate;
      const prefer = entry.candidate.prefer ?? entry.placement.prestartedOn;
      const history = { failedHosts: attempts.failedHosts(vm), dataHosts: world.dataHosts(vm) };
      const wishes = { prefer, affinity, networks: requiredNetworks(entry.candidate.requires) };
      demands.set(entry, { vm, ...sizingOf(entry.candidate), hosts, ...wishes, ...history });
    });
    const order = planOrder(
      new Set(demands.keys()),
      entries.inOrder(),
      ({ candidate }) => candidate,
      ({ rank }) => rank,
    );
    return new Plan(
      order.map((entry) => demands.get(entry) as Demand),
      capacities,
      rules,
    );
  }
}

/** The VMs that are planned or starting on the host, and require devices that this one could take for optional requests. */
export function reservationsFor(
  { entries }: FailoverContext,
  entry: Entry,
  plan: Plan,
  host: HostId,
): DeviceReservation[] {
  const wished = optionalDevices([entry.candidate]);
  if (wished === undefined) return [];
  return entries.inOrder().flatMap(({ vm, candidate, target }) => {
    if (vm === entry.vm || (target ?? plan.hostOf(vm)) !== host) return [];
    const devices = requiredDevices([candidate]);
    return devices !== undefined && sharePool(wished, devices) ? { vm, devices } : [];
  });
}

function needsHost({ lock, target }: Entry): boolean {
  return !lock.isHeldElsewhere && target === null;
}

/** True if the rules still allow the planned host or, for a VM without one, allow no more hosts than before. */
function keepsRules(planned: HostId | null, now: Premises, before: Premises): boolean {
  if (now.allowed === now.hosts && before.allowed === before.hosts) return true;
  if (planned !== null) return now.allowed.includes(planned);
  return now.allowed.every((host) => before.allowed.includes(host));
}

function isSame(now: Premises, before: Premises): boolean {
  return (
    now.rank === before.rank &&
    now.isDue === before.isDue &&
    now.specVersion === before.specVersion &&
    now.hosts.length === before.hosts.length &&
    now.hosts.every((host, index) => host === before.hosts[index])
  );
}
