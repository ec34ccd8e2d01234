// Which objects the removal of a host would cost. These are pure functions of the objects as this host knows them. They
// return names as users see them: `web` for a VM's namespace object, `web/disk0` for a disk.

import { withSiteHosts } from '../../model/ha/affinity.ts';
import type { HostSites } from '../../model/host-sites.ts';
import type { HostId } from '../../model/ids.ts';
import type { VmSpec } from '../../model/vm/vm.ts';
import type { ObjectView } from '../../storage/api/storage.ts';
import type { ObjectInfo } from '../replies.ts';

/** The objects that could be used with `hosts` and `host`, but not without `host`. */
export function dependentOn(
  host: HostId,
  hosts: readonly HostId[],
  objects: readonly ObjectInfo[],
): string[] {
  return objects
    .filter((object) => dependsOn(host, hosts, object))
    .map(({ vmName, label }) => (label === 'namespace' ? vmName : `${vmName}/${label}`));
}

export function dependsOn(host: HostId, hosts: readonly HostId[], object: ObjectView): boolean {
  if ([...object.votes, ...object.components].every((one) => one.host !== host)) return false;
  const others = new Set(hosts.filter((one) => one !== host));
  return isUsable(object, new Set([...hosts, host]), true) && !isUsable(object, others, false);
}

/** The disks of which `host` may have the only in-sync replica by now. If a majority of their voters is unreachable,
 * those may have continued with `host` and without all other replicas. */
export function possiblyOnlyOn(
  host: HostId,
  reachable: readonly HostId[],
  objects: readonly ObjectInfo[],
): string[] {
  const reached = new Set(reachable);
  return objects
    .filter(({ components }) => components.some((one) => one.host === host))
    .filter(({ voters }) => 2 * voters.filter((one) => reached.has(one)).length <= voters.length)
    .map(({ vmName, label }) => `${vmName}/${label}`);
}

/** The VMs whose required affinity allows no other member than `host`. Without it, that rule would bind them no longer. */
export function tiedTo(
  host: HostId,
  cluster: HostSites,
  vms: readonly { readonly spec: VmSpec }[],
): string[] {
  return vms.flatMap(({ spec: { name, affinity } }) => {
    if (affinity?.required !== true) return [];
    const allowed = withSiteHosts(affinity, cluster).hosts.filter((one) => cluster.has(one));
    return allowed.length === 1 && allowed[0] === host ? name : [];
  });
}

/** Whether the object could be used if all these hosts were up: they have a majority of its voters, and an in-sync
 * replica of each stripe. A degraded vote or replica may never come back, so it counts only with `countsDegraded`. */
function isUsable(
  object: ObjectView,
  hosts: ReadonlySet<HostId>,
  countsDegraded: boolean,
): boolean {
  const { voters, nextVoters, votes, components, inSync } = object;
  const counts = ({ host, state }: { readonly host: HostId; readonly state: string }) =>
    hosts.has(host) && (countsDegraded || state !== 'degraded');
  const hasMajority = (group: readonly HostId[], all: typeof votes) => {
    const own = group.flatMap((host) => all.find((vote) => vote.host === host) ?? []);
    return 2 * own.filter(counts).length > group.length;
  };
  // A host that replaces itself with another store has two votes, the new store's last.
  const hasNextMajority = nextVoters.length === 0 || hasMajority(nextVoters, votes.toReversed());
  if (!hasNextMajority || !hasMajority(voters, votes)) return false;
  const replicas = components.filter((one) => inSync.includes(one.component) && counts(one));
  return components.every(({ stripe }) => replicas.some((one) => one.stripe === stripe));
}
