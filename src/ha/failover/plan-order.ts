// The order in which the VMs of a plan get scarce memory: by rank, and then the largest first, because small VMs fit
// into the gaps that large ones leave. A VM comes directly after the VMs that it starts after, whatever their rank.
// Otherwise the memory that is reserved for it could keep them from starting.

import type { Entry } from './entry.ts';

/** `all` includes the VMs that are not planned, because a chain of dependencies may lead through them. */
export function planOrder(planned: ReadonlySet<Entry>, all: readonly Entry[]): Entry[] {
  const byName = new Map(all.map((entry) => [entry.name, entry]));
  const byRank = [...planned].sort(
    (a, b) => a.rank - b.rank || b.candidate.memoryBytes - a.candidate.memoryBytes,
  );
  const order: Entry[] = [];
  const seen = new Set<Entry>();
  for (const first of byRank) {
    const path = seen.has(first) ? [] : [first];
    for (let entry = path.at(-1); entry !== undefined; entry = path.at(-1)) {
      seen.add(entry);
      const dependency = entry.candidate.after
        ?.map((name) => byName.get(name))
        .find((other) => other !== undefined && !seen.has(other));
      if (dependency !== undefined) path.push(dependency);
      else order.push(path.pop() as Entry);
    }
  }
  return order.filter((entry) => planned.has(entry));
}
