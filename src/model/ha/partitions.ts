// Groups hosts into the partitions of one network, from what each of them reports to reach.

export interface Reach {
  readonly by: string;
  readonly reaches: readonly string[];
}

export interface NetworkPartitions {
  /** Hosts that are connected, directly or through others. The largest group comes first. */
  readonly partitions: readonly (readonly string[])[];
  /** Pairs within a partition that are not connected directly, or in one direction only. */
  readonly brokenLinks: readonly (readonly string[])[];
  /** Hosts that did not report, and that no reporting host reaches on this network. */
  readonly unknown: readonly string[];
}

/** Two hosts are linked if one reports so, and the other does not contradict it. All lists keep the order of `hosts`. */
export function partitionsOf(
  hosts: readonly string[],
  reports: readonly Reach[],
): NetworkPartitions {
  const reached = new Map(reports.map(({ by, reaches }) => [by, new Set(reaches)]));
  /** Undefined if neither has reported. */
  const isLinked = (a: string, b: string): boolean | undefined => {
    const [there, back] = [reached.get(a)?.has(b), reached.get(b)?.has(a)];
    return there === undefined ? back : there && back !== false;
  };
  const left = new Set(hosts);
  const partitions: string[][] = [];
  for (const first of hosts) {
    if (!reached.has(first) || !left.delete(first)) continue;
    const group = new Set([first]);
    for (const member of group) {
      for (const other of left) {
        if (isLinked(member, other) !== true) continue;
        left.delete(other);
        group.add(other);
      }
    }
    partitions.push(hosts.filter((host) => group.has(host)));
  }
  const brokenLinks = partitions.flatMap((group) =>
    group.flatMap((a, index) =>
      group.slice(index + 1).flatMap((b) => (isLinked(a, b) === false ? [[a, b]] : [])),
    ),
  );
  partitions.sort((a, b) => b.length - a.length);
  return { partitions, brokenLinks, unknown: [...left] };
}
