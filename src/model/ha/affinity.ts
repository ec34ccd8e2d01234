// A VM's affinity names hosts and sites. It keeps the names of those that were removed since, and a copy of the VM must
// not have them.

import type { HostSites } from '../host-sites.ts';
import type { HostAffinity } from '../vm/vm.ts';

/** Adds the current hosts of the affinity's sites to its `hosts`, because placement looks only at hosts. */
export function withSiteHosts(
  affinity: HostAffinity,
  cluster: Pick<HostSites, 'hostsIn'>,
): HostAffinity {
  const { hosts, sites } = affinity;
  if (sites === undefined) return affinity;
  const all = new Set([...hosts, ...sites.flatMap((site) => cluster.hostsIn(site))]);
  return { ...affinity, hosts: [...all] };
}

/** Whether the affinity is required, and names neither the host nor its site. */
export function excludesHost(
  affinity: HostAffinity | undefined,
  host: string,
  site: string | null,
): boolean {
  if (affinity?.required !== true || affinity.hosts.includes(host)) return false;
  return site === null || affinity.sites?.includes(site) !== true;
}

/** Such as `h1, h2 (site east)`, for an affinity that has passed `withSiteHosts`. */
export function affinityText(
  { hosts, sites }: Pick<HostAffinity, 'hosts' | 'sites'>,
  listed = (names: readonly string[]): string => names.join(', '),
): string {
  if (sites === undefined) return listed(hosts);
  return `${listed(hosts)} (site${sites.length === 1 ? '' : 's'} ${sites.join(', ')})`;
}

/** Null if none of its hosts and sites is left. */
export function withoutRemovedHosts(
  { sites: named = [], ...affinity }: HostAffinity,
  cluster: Pick<HostSites, 'has' | 'hostsIn'>,
): HostAffinity | null {
  const hosts = affinity.hosts.filter((host) => cluster.has(host));
  const sites = named.filter((site) => cluster.hostsIn(site).length > 0);
  const ranks = Object.entries(affinity.ranks ?? {}).filter(([host]) => hosts.includes(host));
  if (hosts.length + sites.length === 0) return null;
  return {
    ...affinity,
    hosts,
    ...(sites.length > 0 && { sites }),
    ...(affinity.ranks && { ranks: Object.fromEntries(ranks) }),
  };
}
