// The plan for the VMs under failover: those on the restart list, and those that are about to join it. The VMs of one
// failure become ready at different times, and the first must not take what the others need.
//
// A plan is kept while events follow it. It is made again when a VM joins or changes, a host comes or goes, or a host's
// free memory differs from what the plan expects.

import type { HostId } from '../../model/ids.ts';
import { separateLabels } from '../../model/vm/vm.ts';
import { isSuited } from '../placement/placement.ts';
import { type Demand, type GroupCounts, Plan } from '../placement/plan.ts';
import { type HostCapacity, isRuledOut, unlistedStarts } from './capacity.ts';
import type { FailoverContext } from './context.ts';
import { displacedWait, type Entry } from './entry.ts';
import { planOrder } from './plan-order.ts';

/** What a plan assumes about a VM, and may change while the VM waits. */
interface Premises {
  readonly rank: number;
  readonly specVersion: number | undefined;
  readonly hosts: readonly HostId[];
}

type PlannedVms = ReadonlyMap<Entry, Premises>;

export class RestartPlan {
  readonly #context: FailoverContext;
  #kept: { readonly plan: Plan; readonly vms: PlannedVms; readonly hosts: number } | null = null;

  constructor(context: FailoverContext) {
    this.#context = context;
  }

  /** The plan for the present state. */
  current(capacities: readonly HostCapacity[], nowMs: number): Plan {
    const vms = this.#vmsToPlan(capacities, nowMs);
    const plan = this.#keptPlan(vms, capacities) ?? this.#newPlan(vms, capacities);
    this.#kept = { plan, vms, hosts: capacities.length };
    return plan;
  }

  discard(): void {
    this.#kept = null;
  }

  #vmsToPlan(capacities: readonly HostCapacity[], nowMs: number): PlannedVms {
    const vms = new Map<Entry, Premises>();
    // After a large failure there are thousands of VMs, and few different needs.
    const suitedByNeed = new Map<string, readonly HostCapacity[]>();
    this.#context.entries.forEachInOrder((entry) => {
      if (!this.#isDue(entry, nowMs)) return;
      const { candidate, rank } = entry;
      const { cpus, affinity, requires, specVersion } = candidate;
      const need = JSON.stringify([cpus, affinity?.required === true && affinity.hosts, requires]);
      const suited = suitedByNeed.get(need) ?? capacities.filter((it) => isSuited(candidate, it));
      suitedByNeed.set(need, suited);
      const { reach } = entry.placement;
      const hosts: HostId[] = [];
      for (const it of suited) {
        if (!isRuledOut(entry, it) && reach?.hosts.has(it.host) !== false) hosts.push(it.host);
      }
      vms.set(entry, { rank, specVersion, hosts });
    });
    return vms;
  }

  /** True if the VM is on the restart list, or will be without anything having to be repaired. */
  #isDue({ stage, lock, createdMs }: Entry, nowMs: number): boolean {
    if (lock.isHeldElsewhere || stage.name === 'starting' || stage.name === 'unsettled')
      return false;
    if (stage.name !== 'waiting') return true;
    if (stage.wait.reason === 'dependency' || displacedWait(stage) !== null) return true;
    const isRecent = nowMs - createdMs < 2 * this.#context.leaseDurationMs; // its lease must expire within this time
    return stage.wait.reason === 'lock' && isRecent;
  }

  /** The last plan, if it still holds. */
  #keptPlan(vms: PlannedVms, capacities: readonly HostCapacity[]): Plan | null {
    const kept = this.#kept;
    if (kept?.hosts !== capacities.length) return null;
    const { plan } = kept;
    const plannedBytes = new Map<HostId | null, number>();
    for (const [entry, premises] of vms) {
      if (!isSame(premises, kept.vms.get(entry))) return null;
      const host = plan.hostOf(entry.vm);
      plannedBytes.set(host, (plannedBytes.get(host) ?? 0) + entry.candidate.memoryBytes);
    }
    const isAsExpected = ({ host, freeMemoryBytes }: HostCapacity): boolean =>
      freeMemoryBytes - (plannedBytes.get(host) ?? 0) === plan.spareBytes(host);
    return capacities.every(isAsExpected) ? plan : null;
  }

  #newPlan(vms: PlannedVms, capacities: readonly HostCapacity[]): Plan {
    const { world, entries, attempts } = this.#context;
    const demands = new Map<Entry, Demand>();
    entries.forEachInOrder((entry) => {
      const hosts = vms.get(entry)?.hosts;
      if (hosts === undefined) return;
      const { vm, cpus, memoryBytes, prefer, affinity } = entry.candidate;
      const [group] = separateLabels(entry.candidate);
      const history = { failedHosts: attempts.failedHosts(vm), dataHosts: world.dataHosts(vm) };
      demands.set(entry, { vm, cpus, memoryBytes, hosts, prefer, affinity, group, ...history });
    });
    const order = planOrder(new Set(demands.keys()), entries.inOrder());
    const ordered = order.map((entry) => demands.get(entry) as Demand);
    return new Plan(ordered, capacities, this.#groupCounts(order, capacities));
  }

  /** Counts the running VMs of these VMs' groups, and those whose starts are under way. */
  #groupCounts(planned: readonly Entry[], capacities: readonly HostCapacity[]): GroupCounts {
    const { world, entries } = this.#context;
    const groups = new Map<string, Map<HostId, number>>();
    for (const { candidate } of planned) {
      const [label] = separateLabels(candidate);
      if (label === undefined || groups.has(label)) continue;
      groups.set(label, new Map(world.antiAffinityCounts(candidate)));
    }
    for (const [{ candidate }, { host }] of unlistedStarts(entries.all(), capacities)) {
      const counts = groups.get(separateLabels(candidate)[0] ?? '');
      counts?.set(host, (counts.get(host) ?? 0) + 1);
    }
    return groups;
  }
}

function isSame(now: Premises, before: Premises | undefined): boolean {
  return (
    now.rank === before?.rank &&
    now.specVersion === before.specVersion &&
    now.hosts.length === before.hosts.length &&
    now.hosts.every((host, index) => host === before.hosts[index])
  );
}
