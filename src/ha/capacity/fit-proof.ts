// A sufficient condition for all protected VMs to find a host after any failure of some number of hosts. It takes
// milliseconds where planning every combination would take hours, and it holds in most clusters with memory to spare.
//
// The planner admits a VM of size s if one of its hosts still has s bytes free. If none has, each host with f free bytes
// has received more than f - s bytes of other VMs. That is impossible if these amounts add up to at least the memory of
// all displaced VMs. The proof assumes the worst hosts to fail, and the best of the others to be taken by rivals.

import { footprintOf, hypervisorOf } from '../../model/ha/footprint.ts';
import type { HostId } from '../../model/ids.ts';
import { requiredDevices } from '../../model/passthrough/counts.ts';
import { sum } from '../../model/primitives/totals.ts';
import { forEachOf, type Work } from '../../ports/slices.ts';
import { suitedTargets, type Target } from '../placement/placement.ts';
import type { RuleCheck } from '../placement/rule-check.ts';
import { hasLabels } from '../placement/rule-index.ts';
import type { FailureModel } from './failure-model.ts';
import type { SnapshotVm } from './snapshot.ts';

export function* provesFit(model: FailureModel, failures: number): Work<boolean> {
  if (model.inFailover.length > 0) return false;
  const vms = model.hosts.flatMap((host) => model.runningOn(host).filter((it) => it.isProtected));
  // The proof counts one kind of memory, and nothing else.
  if (vms.some(({ hugepages }) => hugepages) || requiredDevices(vms) !== undefined) return false;
  const byId = new Map(model.snapshot.vms.map((it) => [it.vm, it]));
  yield;
  const hypervisor = hypervisorOf(model.snapshot.targets);
  const suited = suitedTargets(model.snapshot.targets);
  /** By the hosts that a VM may use and the number of its rivals: the size of the largest such VM. */
  const largest = new Map<readonly Target[], Map<number, number>>();
  const note = (hosts: readonly Target[], rivals: number, bytes: number): void => {
    const byRivals = largest.get(hosts) ?? new Map<number, number>();
    largest.set(hosts, byRivals.set(rivals, Math.max(bytes, byRivals.get(rivals) ?? 0)));
  };
  yield* forEachOf(vms, (vm) => {
    if (!hasLabels(vm)) note(suited(vm), 0, footprintOf([vm], hypervisor).bytes);
  });
  for (const host of model.hosts) {
    const labelled = model.runningOn(host).filter((it) => it.isProtected && hasLabels(it));
    const rules = model.rulesAround(labelled);
    for (const vm of labelled) {
      // A rival in another site closes more than one host.
      const labels = [...(rules.unitOf(vm.vm)?.labels.keys() ?? [])];
      if (labels.some((label) => rules.isBySite(label) && rules.isRequired(label))) return false;
      const members = (rules.unitOf(vm.vm)?.members ?? []).flatMap((it) => byId.get(it.vm) ?? []);
      if (members.some((it) => it.host !== null && it.host !== host)) return false;
      const hosts = members
        .map((it) => suited(it))
        .reduce((a, b) => (a === b ? a : a.filter((target) => b.includes(target))));
      const bytes = footprintOf(members, hypervisor).bytes;
      note(hosts, rivalCount(vm, rules), bytes);
    }
    yield;
  }
  const displaced = new Map(model.hosts.map((host) => [host, protectedBytes(model, host)]));
  for (const [hosts, byRivals] of largest) {
    for (const [rivals, bytes] of byRivals) {
      const usable = new Map(
        hosts.map((it) => [it.host, Math.max(0, it.freeMemoryBytes - bytes + 1)]),
      );
      const costs = [...displaced].map(([host, lost]) => lost + (usable.get(host) ?? 0));
      const amounts = [...usable.values()];
      const total = sumOfLargest(amounts, amounts.length);
      if (total < sumOfLargest(costs, failures) + sumOfLargest(amounts, rivals)) return false;
    }
    yield;
  }
  return true;
}

/** The memory that the host's VMs need elsewhere. */
export function protectedBytes(model: FailureModel, host: HostId): number {
  const vms = model.runningOn(host).filter(({ isProtected }) => isProtected);
  return footprintOf(vms, hypervisorOf(model.snapshot.targets)).bytes;
}

/** At least the number of hosts that other VMs can close to this one. */
function rivalCount({ vm }: SnapshotVm, rules: RuleCheck): number {
  const labels = [...(rules.unitOf(vm)?.labels.keys() ?? [])];
  const counts = labels.flatMap((label) =>
    rules.isRequired(label) ? [...rules.labelCounts(label).values(), -1] : [],
  );
  return sum(counts);
}

function sumOfLargest(values: readonly number[], count: number): number {
  return sum(values.toSorted((a, b) => b - a).slice(0, count));
}
