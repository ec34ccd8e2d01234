// Sites are failure domains: their hosts may fail together, as in one building. So an object's replicas and votes are
// spread over the sites as evenly as possible. While a site is down, or before there is a second one, they concentrate.
// This module detects when they could be spread again.

import type { HostId } from '../../model/ids.ts';
import type { ObjectRecord } from '../../model/record.ts';
import type { Clock } from '../../ports/clock.ts';
import type { PlacementHost } from './offers.ts';

type Member = Pick<PlacementHost, 'host' | 'kind' | 'site'>;

export interface Sites {
  /** All hosts without a site are at one, which has no name. */
  of(host: HostId): string;
  /** Whether these hosts would be spread better if the other one took the place of one of them. */
  isBetter(other: HostId, hosts: readonly HostId[]): boolean;
  /** Whether the cluster has such a host; for data, one that holds data. */
  couldSpread(hosts: readonly HostId[], what: 'data' | 'votes'): boolean;
  /** Whether such a host has been there for a while. The first host of a site that comes back would get everything. */
  canSpread(hosts: readonly HostId[], what: 'data' | 'votes'): boolean;
  /** Finds out which hosts are there; to be called regularly. Returns true if `canSpread` may say something else than
   * before. */
  refresh(): boolean;
}

/** The sites for one object: none if its creator has chosen to have it at fewer of them. */
export function sitesFor({ gathered }: Pick<ObjectRecord, 'gathered'>, sites: Sites): Sites {
  if (gathered !== true) return sites;
  return { ...sites, couldSpread: () => false, canSpread: () => false };
}

export function createSites(options: {
  readonly clock: Clock;
  readonly members: () => readonly Member[];
  readonly isReachable: (host: HostId) => boolean;
  /** How long the same hosts must have been there. */
  readonly settledMs: number;
}): Sites {
  const { clock } = options;
  let siteOf: ReadonlyMap<HostId, string> = new Map();
  /** By site. Empty as long as there is only one, or some hosts have none: then sites are just being introduced. */
  let all: ReadonlyMap<string, readonly Member[]> = new Map();
  let there: typeof all = new Map();
  let isSettled = false;
  let changedAtMs = clock.now();
  /** The hosts that were there at the last refresh. */
  let before = '';

  const of = (host: HostId) => siteOf.get(host) ?? '';

  function bySite(members: readonly Member[]): Map<string, Member[]> {
    const found = new Map<string, Member[]>();
    for (const one of members) found.set(of(one.host), [...(found.get(of(one.host)) ?? []), one]);
    return found;
  }

  function countsOf(hosts: readonly HostId[]): ReadonlyMap<string, number> {
    const counts = new Map<string, number>();
    for (const host of hosts) counts.set(of(host), (counts.get(of(host)) ?? 0) + 1);
    return counts;
  }

  /** This runs for every change of every record. */
  function hasBetter(among: typeof all, hosts: readonly HostId[], what: 'data' | 'votes'): boolean {
    if (among.size === 0) return false;
    const counts = countsOf(hosts);
    const most = Math.max(...counts.values());
    if (most < 2) return false;
    for (const [site, members] of among) {
      if ((counts.get(site) ?? 0) + 2 > most) continue;
      const isAble = ({ host, kind }: Member) =>
        (what === 'votes' || kind === 'full') && !hosts.includes(host);
      if (members.some(isAble)) return true;
    }
    return false;
  }

  function look(): boolean {
    const members = options.members();
    siteOf = new Map(members.map(({ host, site }) => [host, site ?? '']));
    const isIntroduced = members.every(({ site }) => site != null);
    all = bySite(isIntroduced ? members : []);
    if (all.size < 2) all = new Map();
    const reachable = [...all.values()].flat().filter(({ host }) => options.isReachable(host));
    there = bySite(reachable);
    const now = reachable.map(({ host }) => `${host}@${of(host)}`).join();
    if (now !== before) changedAtMs = clock.now();
    before = now;
    const wasSettled = isSettled;
    isSettled = clock.now() - changedAtMs >= options.settledMs;
    return isSettled && !wasSettled && there.size > 0;
  }

  look();
  return {
    of,
    isBetter(other, hosts) {
      const counts = countsOf(hosts);
      return (counts.get(of(other)) ?? 0) + 2 <= Math.max(...counts.values());
    },
    couldSpread: (hosts, what) => hasBetter(all, hosts, what),
    canSpread: (hosts, what) => isSettled && hasBetter(there, hosts, what),
    refresh: look,
  };
}
