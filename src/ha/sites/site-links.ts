// Tells a lost link between two sites from the loss of a site. Every host lists the hosts that it reaches on the storage
// network. If two sites do not reach each other, and some host still reaches each of them, then both are up. That is
// advice for people and for HA; no safety rule reads it. See docs/internals/protocols/site-links.md.

import type { HostId } from '../../model/ids.ts';
import { append } from '../../model/primitives/multimap.ts';
import type { LostLink } from '../api.ts';
import type { HaContext } from '../context.ts';

/** Hosts notice the loss or the return of a site up to a heartbeat interval apart, and a list takes time to arrive. */
const confirmIntervals = 4;

interface SiteLinksOptions extends Pick<HaContext, 'self' | 'clock' | 'membership' | 'emit'> {
  readonly heartbeatIntervalMs: number;
  readonly siteOf: (host: HostId) => string | null;
  readonly reachableHosts: () => readonly HostId[];
}

type Sites = LostLink['sites'];

/** For this host and each that it hears on the HA network: the hosts that it reaches on the storage network. */
type Reports = ReadonlyMap<HostId, readonly HostId[]>;

interface Suspicion {
  readonly sites: Sites;
  readonly sinceMs: number;
  readonly isConfirmed: boolean;
}

const pairOf = (a: string, b: string): Sites => (a < b ? [a, b] : [b, a]);
const keyOf = (sites: Sites): string => sites.join('/');

export class SiteLinks {
  readonly #options: SiteLinksOptions;
  #reports: Reports = new Map();
  /** By site: the hosts that some other host reaches. */
  #alive = new Map<string, HostId[]>();
  #suspicions = new Map<string, Suspicion>();
  /** The links whose loss was announced, and that have not worked since. */
  readonly #announced = new Map<string, Sites>();
  #version = -1;

  constructor(options: SiteLinksOptions) {
    this.#options = options;
  }

  /** Reads the reports again if one has changed, or if `isDue`, which must hold once per heartbeat interval. */
  advance(nowMs: number, isDue: boolean): void {
    const { membership, heartbeatIntervalMs } = this.#options;
    if (!isDue && membership.version === this.#version) return;
    this.#version = membership.version;
    this.#read();
    const before = this.#suspicions;
    this.#suspicions = new Map(
      this.#pairsWithoutContact().map((sites) => {
        const sinceMs = before.get(keyOf(sites))?.sinceMs ?? nowMs;
        const isConfirmed = nowMs - sinceMs >= confirmIntervals * heartbeatIntervalMs;
        return [keyOf(sites), { sites, sinceMs, isConfirmed }];
      }),
    );
    this.#announce();
  }

  /** The links that have been lost for long enough to say so. */
  lost(): LostLink[] {
    const { clock } = this.#options;
    return [...this.#suspicions.values()]
      .filter(({ isConfirmed }) => isConfirmed)
      .map(({ sites, sinceMs }) => ({
        sites,
        since: Math.round(clock.wallTime() - clock.now() + sinceMs),
        inContact: [...this.#reports.keys()]
          .filter((host) => sites.every((site) => this.#reaches(host, site)))
          .sort(),
      }));
  }

  /** Whether the link from this host's site to that one has been lost for long enough to say so. */
  isLost(site: string): boolean {
    return this.#suspicionOf(site)?.isConfirmed === true;
  }

  /** Whether the host is up at a site that this host's site does not reach. That can be wrong for a moment after the site's loss. */
  seemsBeyond(host: HostId): boolean {
    const site = this.#suspicions.size === 0 ? null : this.#options.siteOf(host);
    if (site === null || this.#suspicionOf(site) === undefined) return false;
    return this.#alive.get(site)?.includes(host) === true;
  }

  /** The same, for a link that has been lost for long enough to say so. */
  isBeyond(host: HostId): boolean {
    return this.seemsBeyond(host) && this.isLost(this.#options.siteOf(host) ?? '');
  }

  /** The hosts outside this one's site that it hears, and that reach a host of that site. */
  relaysTo(site: string): HostId[] {
    const { self, siteOf } = this.#options;
    const own = siteOf(self);
    const isOutside = (host: HostId) => host !== self && (own === null || siteOf(host) !== own);
    return [...this.#reports.keys()].filter((it) => isOutside(it) && this.#reaches(it, site));
  }

  #suspicionOf(site: string): Suspicion | undefined {
    const own = this.#options.siteOf(this.#options.self);
    return own === null ? undefined : this.#suspicions.get(keyOf(pairOf(own, site)));
  }

  #read(): void {
    const { self, membership, reachableHosts, siteOf } = this.#options;
    const reports = new Map([[self, reachableHosts()]]);
    for (const { host, list } of membership.linked()) if (list) reports.set(host, list.reaches);
    this.#reports = reports;
    this.#alive = new Map();
    if ([...reports.values()].every(({ length }) => length > membership.count)) return; // each reaches all
    const reached = new Set<HostId>();
    for (const [from, hosts] of reports)
      for (const host of hosts) if (host !== from) reached.add(host);
    for (const host of reached) {
      const site = siteOf(host);
      if (site !== null) append(this.#alive, site, host);
    }
  }

  #pairsWithoutContact(): Sites[] {
    if (this.#alive.size < 2) return [];
    // This runs for each pair of hosts, in each turn of HA while one host is away.
    const siteOf = new Map(
      [...this.#alive].flatMap(([site, hosts]) => hosts.map((host) => [host, site] as const)),
    );
    const contacts = new Map<string | null, Set<string | null>>();
    for (const [from, hosts] of this.#reports) {
      const sites = contacts.getOrInsertComputed(this.#options.siteOf(from), () => new Set());
      for (const host of hosts) sites.add(siteOf.get(host) ?? null);
    }
    const all = [...this.#alive.keys()].sort();
    // A host without a report might reach the other site.
    const known = all.filter((site) => this.#alive.get(site)?.every((it) => this.#reports.has(it)));
    return all
      .flatMap((one, index) => all.slice(index + 1).map((other): Sites => [one, other]))
      .filter(([a, b]) => !contacts.get(a)?.has(b) && !contacts.get(b)?.has(a))
      .filter((sites) => sites.some((site) => known.includes(site)));
  }

  #reaches(host: HostId, site: string): boolean {
    return this.#reports.get(host)?.some((it) => this.#options.siteOf(it) === site) === true;
  }

  #announce(): void {
    const { emit, siteOf } = this.#options;
    for (const [key, sites] of this.#announced) {
      const [a, b] = sites;
      const crosses = (host: HostId): boolean =>
        (siteOf(host) === a && this.#reaches(host, b)) ||
        (siteOf(host) === b && this.#reaches(host, a));
      if (![...this.#reports.keys()].some(crosses)) continue;
      this.#announced.delete(key);
      const text = `The link between the sites ${a} and ${b} works again.`;
      emit('site.linkRestored', text, undefined, { sites: [a, b] });
    }
    for (const [key, { sites, isConfirmed }] of this.#suspicions) {
      if (!isConfirmed || this.#announced.has(key)) continue;
      this.#announced.set(key, sites);
      const text = `The link between the sites ${sites.join(' and ')} is lost. Both sites are up.`;
      emit('site.linkLost', text, undefined, { sites: [...sites] });
    }
  }
}
