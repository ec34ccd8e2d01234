// The order in which the VMs of a plan get scarce memory: by rank, and then the largest first, because small VMs fit
// into the gaps that large ones leave. All members of a `together` group have the best rank among them. A VM comes
// directly after the VMs that it starts after, whatever their rank. Otherwise the memory that is reserved for it could
// keep them from starting.

import type { HaRules } from '../../model/vm/vm.ts';

interface Ordered extends Pick<HaRules, 'after' | 'together'> {
  readonly name: string;
  readonly memoryBytes: number;
}

/** `all` includes the VMs that are not planned, because a chain of dependencies may lead through them. The smallest
 * rank comes first. */
export function planOrder<Vm>(
  planned: ReadonlySet<Vm>,
  all: readonly Vm[],
  factsOf: (vm: Vm) => Ordered,
  ownRank: (vm: Vm) => number,
): Vm[] {
  const byName = new Map(all.map((vm) => [factsOf(vm).name, vm]));
  const groupRanks = new Map<string | undefined, number>();
  for (const vm of all) {
    const { together } = factsOf(vm);
    if (together === undefined) continue;
    groupRanks.set(together, Math.min(ownRank(vm), groupRanks.get(together) ?? ownRank(vm)));
  }
  const rankOf = (vm: Vm): number => groupRanks.get(factsOf(vm).together) ?? ownRank(vm);
  const byRank = [...planned].sort(
    (a, b) => rankOf(a) - rankOf(b) || factsOf(b).memoryBytes - factsOf(a).memoryBytes,
  );
  const order: Vm[] = [];
  const seen = new Set<Vm>();
  for (const first of byRank) {
    const path = seen.has(first) ? [] : [first];
    for (let vm = path.at(-1); vm !== undefined; vm = path.at(-1)) {
      seen.add(vm);
      const dependency = factsOf(vm)
        .after?.map((name) => byName.get(name))
        .find((other) => other !== undefined && !seen.has(other));
      if (dependency !== undefined) path.push(dependency);
      else order.push(path.pop() as Vm);
    }
  }
  return order.filter((vm) => planned.has(vm));
}
