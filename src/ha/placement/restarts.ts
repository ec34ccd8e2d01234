// Plans the restart of a set of missing VMs, as a pure function. It takes the steps that a failover takes
// (`failover/restart-plan.ts`), for VMs without a history of failed starts.

import type { HostId, VmId } from '../../model/ids.ts';
import type { RestartFacts } from '../../model/protection.ts';
import { restartPriorities } from '../../model/vm/vm.ts';
import { noHostText } from './no-host.ts';
import { suitedTargets, type Target } from './placement.ts';
import { Plan } from './plan.ts';
import { planOrder } from './plan-order.ts';
import { RuleCheck, type RuledVm } from './rule-check.ts';
import { hasLabels } from './rule-index.ts';

/** Its affinity has passed `placeable`. */
export interface MissingVm extends RestartFacts {
  readonly vm: VmId;
  /** The hosts that reach all its objects. */
  readonly reachedBy: ReadonlySet<HostId>;
  readonly dataHosts: readonly HostId[];
}

export type Restart =
  | { readonly host: HostId }
  | {
      readonly host: null;
      readonly reason: 'storage' | 'capacity' | 'rule';
      readonly text: string;
    };

/** `others`: the other VMs that have `separate` or `together` rules, also those that are off. */
export function planRestarts(
  missing: readonly MissingVm[],
  targets: readonly Target[],
  others: Iterable<RuledVm>,
): Map<VmId, Restart> {
  const byId = missing.toSorted((a, b) => (a.vm < b.vm ? -1 : 1));
  const rankOf = ({ priority }: MissingVm): number => restartPriorities.indexOf(priority);
  const suited = suitedTargets(targets);
  const isReached = ({ reachedBy }: MissingVm): boolean =>
    targets.some(({ host }) => reachedBy.has(host));
  const dueGroups = new Set(byId.filter(isReached).flatMap(({ together }) => together ?? []));
  const demands = planOrder(new Set(byId), byId, (vm) => vm, rankOf).map((one) => {
    const { vm, cpus, memoryBytes, affinity, dataHosts, reachedBy, together } = one;
    // A member that no host reaches does not hold up its group, which keeps memory for it.
    const isAwaited = together !== undefined && dueGroups.has(together) && !isReached(one);
    const hosts = suited(one)
      .map(({ host }) => host)
      .filter((host) => isAwaited || reachedBy.has(host));
    return { vm, cpus, memoryBytes, hosts, affinity, dataHosts, prefer: null, failedHosts: [] };
  });
  const ruled = byId.filter(hasLabels);
  const rules = new RuleCheck([...others, ...ruled.map((one) => ({ ...one, hosts: [] }))]);
  const plan = new Plan(demands, targets, rules);
  const after = targets.map((it) => ({ ...it, freeMemoryBytes: plan.spareBytes(it.host) ?? 0 }));

  function restartOf(one: MissingVm): Restart {
    if (targets.length > 0 && !isReached(one)) {
      return { host: null, reason: 'storage', text: 'no host can reach all its objects' };
    }
    const host = plan.hostOf(one.vm);
    if (host !== null) return { host };
    const obstacle = plan.obstacle(one.vm, after);
    if (obstacle !== null) return { host, reason: 'rule', text: obstacle };
    const text = noHostText(one, after, (it) => !one.reachedBy.has(it));
    return { host, reason: 'capacity', text };
  }

  return new Map(missing.map((one) => [one.vm, restartOf(one)]));
}
