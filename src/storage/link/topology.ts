// Where the other hosts are, as far as the member list says: at which site, and whether behind a witness's line, which may
// be long and narrow. This only orders choices and sets timeouts and sizes. No safety rule reads it.

import type { HostKind } from '../../model/host.ts';
import type { HostId } from '../../model/ids.ts';

interface Member {
  readonly host: HostId;
  readonly kind: HostKind;
  readonly site?: string | null;
}

export interface Topology {
  siteOf(host: HostId): string | null;
  /** Whether the host is at this host's site. A host without a site shares it with nobody. */
  isAtOwnSite(host: HostId): boolean;
  /** Whether this host or that other one is a witness. */
  isFar(host: HostId): boolean;
  isWitness(host: HostId): boolean;
}

/** `members` returns the same list until it changes. */
export function topologyOf(self: HostId, members: () => readonly Member[]): Topology {
  let indexed: readonly Member[] = [];
  let byHost = new Map<HostId, Member>();
  const memberOf = (host: HostId): Member | undefined => {
    const list = members();
    if (list !== indexed || list.length !== byHost.size)
      byHost = new Map(list.map((member) => [member.host, member]));
    indexed = list;
    return byHost.get(host);
  };
  const siteOf = (host: HostId) => memberOf(host)?.site ?? null;
  const isWitness = (host: HostId) => memberOf(host)?.kind === 'witness';
  return {
    siteOf,
    isWitness,
    isAtOwnSite: (host) => siteOf(host) !== null && siteOf(host) === siteOf(self),
    isFar: (host) => host !== self && (isWitness(host) || isWitness(self)),
  };
}
