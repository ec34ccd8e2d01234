// Which hosts are in which site, for the rules, reserves and commands that name sites.

import { HoldfastError } from './errors.ts';
import type { HostId } from './ids.ts';
import { append } from './primitives/multimap.ts';

interface SitedHost {
  readonly name: string;
  readonly kind: string;
  readonly site?: string | null | undefined;
}

export class HostSites {
  /** The names of the sites, sorted. */
  readonly names: readonly string[];
  readonly #hosts: readonly SitedHost[];
  readonly #siteOf = new Map<string, string | null>();
  readonly #members = new Map<string, HostId[]>();
  readonly #runners = new Map<string, HostId[]>();

  constructor(hosts: readonly SitedHost[]) {
    this.#hosts = hosts;
    for (const { name, kind, site = null } of hosts) {
      this.#siteOf.set(name, site);
      if (site === null) continue;
      append(this.#members, site, name as HostId);
      if (kind === 'full') append(this.#runners, site, name as HostId);
    }
    this.names = [...this.#members.keys()].sort();
  }

  /** The sites as they would be with the hosts at this one. */
  with(hosts: readonly string[], site: string | null): HostSites {
    return new HostSites(
      this.#hosts.map((one) => (hosts.includes(one.name) ? { ...one, site } : one)),
    );
  }

  /** Whether the host is a member of the cluster. */
  has(host: string): boolean {
    return this.#siteOf.has(host);
  }

  siteOf(host: string): string | null {
    return this.#siteOf.get(host) ?? null;
  }

  /** All hosts of the site, with its witnesses. */
  membersOf(site: string): readonly HostId[] {
    return this.#members.get(site) ?? [];
  }

  /** The hosts of the site that run VMs. */
  hostsIn(site: string): readonly HostId[] {
    return this.#runners.get(site) ?? [];
  }

  /** The hosts that run VMs, at any site or none. */
  fullHosts(): HostId[] {
    return this.#hosts.flatMap(({ name, kind }) => (kind === 'full' ? (name as HostId) : []));
  }

  /** The names of the sites that have a host that runs VMs. */
  withVmHosts(): string[] {
    return this.names.filter((site) => this.#runners.has(site));
  }
}

export const noSites = new HostSites([]);

/** Throws `bad-request` if the site is not among the `known` ones. */
export function assertKnownSite(site: string, known: readonly string[]): void {
  if (known.includes(site)) return;
  const hint = known.length === 0 ? 'No host has a site.' : `The sites are ${known.join(', ')}.`;
  throw new HoldfastError('bad-request', `There is no site ${site}`, { hint });
}
