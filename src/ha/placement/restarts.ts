// Predicts which of a set of missing VMs HA cannot restart. It takes the steps that a failover takes
// (`failover/restart-plan.ts`), for VMs without a history of failed starts, and yields wherever it may be interrupted.

import { sizingOf } from '../../model/ha/footprint.ts';
import type { RestartFacts } from '../../model/ha/protection.ts';
import { type HostSites, noSites } from '../../model/host-sites.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import { missingCount, requiredDevices } from '../../model/passthrough/counts.ts';
import { restartPriorities } from '../../model/vm/vm.ts';
import type { Demand } from './bundles.ts';
import { noHostText } from './no-host.ts';
import { suitedTargets, type Target } from './placement.ts';
import { Plan } from './plan.ts';
import { planOrder } from './plan-order.ts';
import { RuleCheck, type RuledVm } from './rule-check.ts';
import { hasLabels } from './rule-index.ts';

/** Its affinity has passed `placeable`. */
export interface MissingVm extends RestartFacts {
  readonly vm: VmId;
  readonly dataHosts: readonly HostId[];
}

export interface Refusal {
  /** Rules between VMs would keep it waiting even if there were more memory. */
  readonly isByRules: boolean;
  /** No host that suits it has its devices left. */
  readonly lacksDevices: boolean;
  readonly text: string;
}

/** Returns those of `missing` that get no host. All targets reach their objects, and none those of `stranded`. `others`:
 * the other VMs that have `separate` or `together` rules, also those that are off. */
export function* refusedRestarts(
  missing: readonly MissingVm[],
  stranded: readonly MissingVm[],
  targets: readonly Target[],
  others: Iterable<RuledVm>,
  sites: HostSites = noSites,
): Generator<void, Map<VmId, Refusal>, void> {
  const all = [...missing, ...stranded].sort((a, b) => (a.vm < b.vm ? -1 : 1));
  // A stranded member does not hold up its group, which keeps memory for it.
  const dueGroups = new Set(missing.flatMap(({ together }) => together ?? []));
  const idle = new Set(stranded.filter(({ together }) => !dueGroups.has(together ?? '')));
  const rankOf = ({ priority }: MissingVm): number => restartPriorities.indexOf(priority);
  yield;
  const order = planOrder(new Set(all.filter((one) => !idle.has(one))), all, (vm) => vm, rankOf);
  const suited = suitedTargets(targets);
  const names = new Map<readonly Target[], readonly HostId[]>();
  const demands: Demand[] = [];
  for (const one of order) {
    if (demands.length % 128 === 0) yield;
    const { vm, affinity, dataHosts } = one;
    const able = suited(one);
    const hosts = names.getOrInsertComputed(able, () => able.map(({ host }) => host));
    demands.push({
      vm,
      ...sizingOf(one),
      hosts,
      affinity,
      dataHosts,
      prefer: null,
      failedHosts: [],
    });
  }
  const ruled = all.filter(hasLabels).map((one) => ({ ...one, hosts: [] }));
  const plan = yield* Plan.admitting(demands, targets, new RuleCheck([...others, ...ruled], sites));
  const after = targets.map((it) => plan.after(it.host) ?? it);
  const refused = new Map<VmId, Refusal>();
  for (const one of missing) {
    if (plan.hostOf(one.vm) !== null) continue;
    if (refused.size % 16 === 0) yield;
    const text = plan.obstacle(one.vm, after) ?? noHostText(one, after, () => false);
    // A group is placed whole, so one member's lack is that of all.
    const group =
      one.together === undefined ? [one] : all.filter((it) => it.together === one.together);
    const wanted = requiredDevices(group);
    const lacksDevices =
      wanted !== undefined &&
      suited(one).every(({ host }) => missingCount(plan.after(host)?.freeDevices, wanted) > 0);
    refused.set(one.vm, { isByRules: plan.isExcluded(one.vm), lacksDevices, text });
  }
  return refused;
}
