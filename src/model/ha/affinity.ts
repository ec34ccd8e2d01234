// A VM's affinity keeps the names of hosts that were removed since. A copy of the VM must not have them.

import type { HostAffinity } from '../vm/vm.ts';

/** Null if none of its hosts is left. */
export function withoutRemovedHosts(
  affinity: HostAffinity,
  members: readonly string[],
): HostAffinity | null {
  const hosts = affinity.hosts.filter((host) => members.includes(host));
  const ranks = Object.entries(affinity.ranks ?? {}).filter(([host]) => hosts.includes(host));
  if (hosts.length === 0) return null;
  return { ...affinity, hosts, ...(affinity.ranks && { ranks: Object.fromEntries(ranks) }) };
}
