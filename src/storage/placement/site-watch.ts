// Replicas and votes concentrate while a site is down, or before the hosts have sites. This module detects when they can be
// spread again. Each host is judged alone, so one that keeps coming and going holds up only the moves to itself.

import type { HostId } from '../../model/ids.ts';
import type { Clock } from '../../ports/clock.ts';
import {
  gainOf,
  type Part,
  type Placement,
  replicaRole,
  type SiteMap,
  type SiteMember,
  type Sites,
  siteMapOf,
} from './sites.ts';

interface SiteWatchOptions {
  readonly clock: Clock;
  readonly members: () => readonly SiteMember[];
  /** The host could be given replicas and votes now. */
  readonly isAvailable: (host: HostId) => boolean;
  /** How long a host must have been available. */
  readonly settledMs: number;
  /** After an absence this long, repair has moved the host's replicas and votes elsewhere. */
  readonly goneMs: number;
}

export function createSites(options: SiteWatchOptions): Sites {
  const { clock, settledMs } = options;
  const listeners: (() => void)[] = [];
  const availableSinceMs = new Map<HostId, number>();
  /** When each host left that had been available for `settledMs`. */
  const leftAtMs = new Map<HostId, number>();
  let members = options.members();
  let current = siteMapOf(members);
  let steady: ReadonlySet<HostId> = new Set();
  /** What `canSpread` depended on at the last refresh, besides `steady`. */
  let seen = current;

  function map(): SiteMap {
    const now = options.members();
    if (!isSameList(now, members)) current = siteMapOf(now);
    members = now;
    return current;
  }

  function hasBetter(placement: Placement, part: Part, isAble: (host: HostId) => boolean): boolean {
    const { of, isNamed, members: bySite } = map();
    const { policy, replicas, voters } = placement;
    const hosts = part === 'votes' ? voters : replicas;
    if (!isNamed || bySite.size < 2 || new Set(hosts.map(of)).size === hosts.length) return false;
    const role = part === 'votes' ? part : replicaRole(policy);
    const movable = part === 'votes' ? voters.filter((host) => !replicas.includes(host)) : hosts;
    const isFree = ({ host, kind }: SiteMember): boolean =>
      (part === 'votes' || kind === 'full') && !hosts.includes(host) && isAble(host);
    return [...bySite.values()].some((its) => {
      const to = its.find(isFree)?.host;
      return to !== undefined && movable.some((from) => gainOf(sites, hosts, role, from, to) > 0);
    });
  }

  /** The first host of a site that returns would get everything, so it waits for the others, but not for ever. */
  function steadyOf(site: readonly SiteMember[]): HostId[] {
    const forMs = (host: HostId): number => clock.now() - (availableSinceMs.get(host) ?? 0);
    const there = site.map(({ host }) => host).filter((host) => availableSinceMs.has(host));
    const neededMs = there.every((host) => forMs(host) >= settledMs) ? settledMs : 2 * settledMs;
    return there.filter((host) => steady.has(host) || isBackSoon(host) || forMs(host) >= neededMs);
  }

  /** A host that returns from one short absence still has its replicas. It lacks only those of the objects that were made
   * meanwhile, and these should not be less safe than the others for long. */
  function isBackSoon(host: HostId): boolean {
    return (availableSinceMs.get(host) ?? 0) - (leftAtMs.get(host) ?? -Infinity) < options.goneMs;
  }

  function noteAbsent(host: HostId): void {
    const sinceMs = availableSinceMs.get(host);
    if (sinceMs === undefined) return;
    availableSinceMs.delete(host);
    if (clock.now() - sinceMs >= settledMs) leftAtMs.set(host, clock.now());
    else leftAtMs.delete(host);
  }

  function refresh(): void {
    const before = { map: seen, steady };
    seen = map();
    const all = [...before.map.members.values()].flat();
    const isRenamed = ({ host }: SiteMember): boolean =>
      members.some((one) => one.host === host) && before.map.of(host) !== seen.of(host);
    const isNewMap = before.map !== seen;
    // Hosts get their sites one by one.
    if (isNewMap && all.some(isRenamed)) {
      availableSinceMs.clear();
      leftAtMs.clear();
      steady = new Set();
    }
    if (seen.members.size < 2) return;
    for (const { host } of members) {
      if (!options.isAvailable(host)) noteAbsent(host);
      else if (!availableSinceMs.has(host)) availableSinceMs.set(host, clock.now());
    }
    steady = new Set([...seen.members.values()].flatMap(steadyOf));
    const hasMore = [...steady].some((host) => !before.steady.has(host));
    if (hasMore || isNewMap) for (const listener of listeners) listener();
  }

  const sites: Sites = {
    of: (host) => current.of(host),
    map,
    isSteady: (host) => steady.has(host),
    couldSpread: (placement, part) => hasBetter(placement, part, () => true),
    canSpread: (placement, part) => hasBetter(placement, part, sites.isSteady),
    refresh,
    onChange: (listener) => void listeners.push(listener),
  };
  return sites;
}

function isSameList(a: readonly SiteMember[], b: readonly SiteMember[]): boolean {
  const isSame = ({ host, kind, site }: SiteMember, index: number): boolean =>
    b[index]?.host === host && b[index].kind === kind && b[index].site === site;
  return a === b || (a.length === b.length && a.every(isSame));
}
