// Which site's loss each VM would not survive as things are now, and why. This is for status output only.

import type { HostId, VmId } from '../../model/ids.ts';
import { isVmRecord } from '../../model/names.ts';
import { groupsOf } from '../../model/record.ts';
import type { SiteRiskReason } from '../../model/redundancy.ts';
import type { SiteOutlook } from '../api/inventory.ts';
import { objectAccessibility, type StoreReachable } from '../directory/accessibility.ts';
import type { DirectoryParts } from '../directory/parts.ts';
import { stripeMargins } from '../directory/redundancy.ts';
import type { HostViews } from '../objects/host-views.ts';
import type { PlacementHost } from '../placement/offers.ts';
import {
  fatalSites,
  type Holders,
  isBetterSite,
  noSite,
  placementOf,
  replicaRole,
  type Sites,
  siteWithAllCopies,
} from '../placement/sites.ts';
import { hasPolicyLayout } from './layout-step.ts';
import { type ChooserView, ifRoom, placeSuccessor } from './successor.ts';
import type { RepairableRecord } from './targets.ts';

interface Sources extends ChooserView, Pick<DirectoryParts, 'directory' | 'isReachable'> {
  readonly hostViews: Pick<HostViews, 'placementHosts'>;
}

interface View extends Sources {
  /** The reachable hosts that are not in maintenance. */
  readonly hosts: readonly PlacementHost[];
}

/** Null: no host has a site, or all are at one. */
export function siteOutlook(sources: Sources): SiteOutlook | null {
  const { directory, sites, hostViews } = sources;
  const map = sites.map();
  if (map.members.size < 2 && !(map.isNamed && map.withoutSite.length > 0)) return null;
  const hosts = hostViews.placementHosts().filter(({ maintenance }) => maintenance === undefined);
  const view = { ...sources, hosts };
  return {
    sites: new Map(
      [...map.members].map(([key, its]) => [
        key,
        {
          name: its.find(({ site }) => site != null)?.site ?? null,
          hosts: its.map(({ host }) => host),
        },
      ]),
    ),
    prevailing: map.prevailing,
    unnamed: map.withoutSite,
    otherOwners: () =>
      directory.namespaces().flatMap(({ vm, name }) => (isVmRecord(name) ? [] : { id: vm, name })),
    risksOf: (vm) => risksOf(view, vm),
    siteWithAllCopies: (holders) => siteWithAllCopies(map, holders),
  };
}

/** Objects that tolerate no failure, or are inaccessible already, are not judged. */
function risksOf(view: View, id: VmId): ReadonlyMap<string, SiteRiskReason> {
  const { directory, sites, isReachable } = view;
  const risks = new Map<string, SiteRiskReason>();
  const vm = directory.namespace(id);
  if (vm?.lifecycle !== 'ready') return risks;
  for (const record of [...vm.disks.flatMap((disk) => directory.disk(disk) ?? []), vm]) {
    if (record.policy.failuresToTolerate === 0) continue;
    if (!objectAccessibility(record, isReachable).accessible) continue;
    for (const holders of holdersOf(record, isReachable)) {
      for (const site of fatalSites(sites.of, holders))
        if ((risks.get(site) ?? 'noSite') === 'noSite')
          risks.set(site, reasonOf(view, record, site));
      for (const site of doubtfulSites(sites, holders))
        if (!risks.has(site)) risks.set(site, 'noSite');
    }
  }
  return risks;
}

/** Each group of voters and each stripe, without what is away or out of sync. */
function holdersOf(record: RepairableRecord, isReachable: StoreReachable): Holders[] {
  const stripes = record.kind === 'disk' ? stripeMargins(record, isReachable) : [];
  return [
    ...stripes.map(({ hosts }) => ({ replicas: hosts })),
    ...groupsOf(record).map((group) => ({
      voters: group.filter(({ host, store }) => isReachable(host, store)).map(({ host }) => host),
      votes: group.length,
    })),
  ];
}

/** The sites that would be fatal if the hosts without a site stood there. */
function doubtfulSites(sites: Sites, holders: Holders): string[] {
  const used = new Set([...(holders.replicas ?? []), ...(holders.voters ?? [])].map(sites.of));
  if (!used.delete(noSite)) return [];
  const isNamed = (site: string): boolean => sites.map().members.get(site)?.[0]?.site === site;
  return [...used].filter((site) => {
    const siteOf = (host: HostId): string => (sites.of(host) === noSite ? site : sites.of(host));
    return isNamed(site) && fatalSites(siteOf, holders).includes(site);
  });
}

function reasonOf(view: View, record: RepairableRecord, site: string): SiteRiskReason {
  const { sites, hosts } = view;
  const { prevailing, isNamed, withoutSite } = sites.map();
  const placement = placementOf(record);
  const { policy, replicas, voters } = placement;
  const isInPlace = voters.length > 2 * policy.failuresToTolerate;
  if (site === prevailing) return 'twoSites';
  if (!isInPlace || !fatalSites(sites.of, placement).includes(site)) return 'degraded';
  if (record.gathered === true) return 'pinned';
  const isAssumed = site !== noSite && withoutSite.some((host) => sites.of(host) === site);
  if (!isNamed || isAssumed) return 'noSite';
  // The votes follow a replica only when its copy is complete.
  if (record.kind === 'disk' && !hasPolicyLayout(record)) return 'moving';
  if (record.kind === 'disk' && sites.couldSpread(placement, 'replicas')) {
    const wanted = {
      reason: 'sites',
      stripes: record.blueprint.mirrors[0]?.stripes ?? [],
    } as const;
    if (ifRoom(() => placeSuccessor(view, hosts, record, wanted)) !== null) return 'moving';
    const isBetter = ({ host, kind }: PlacementHost): boolean =>
      kind === 'full' && isBetterSite(sites, replicas, replicaRole(policy), host);
    return hosts.some((one) => !replicas.includes(one.host) && isBetter(one))
      ? 'space'
      : 'degraded';
  }
  if (!sites.couldSpread(placement, 'votes')) return 'hosts';
  const takesVote = ({ host }: PlacementHost): boolean =>
    !voters.includes(host) && isBetterSite(sites, voters, 'votes', host);
  return hosts.some(takesVote) ? 'moving' : 'degraded';
}
