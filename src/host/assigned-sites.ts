// A host's site is in its configuration and in its entry of the member list, until a user assigns it another one. That is
// a cluster setting, so it needs no restart and works while the host is down. All modules get the member list from here.

import { HostSites } from '../model/host-sites.ts';
import type { ClusterSettings } from '../model/settings/settings.ts';
import type { Member, MemberList } from './members.ts';

export function withAssignedSites(
  members: MemberList,
  settings: Pick<ClusterSettings, 'all'>,
): { readonly members: MemberList; readonly hostSites: () => HostSites } {
  let listed: { stored: readonly Member[]; by: object; list: readonly Member[] } | null = null;
  let indexed: { list: readonly Member[]; sites: HostSites } | null = null;

  /** Each heartbeat asks for the list several times. */
  function list(): readonly Member[] {
    const [stored, by] = [members.list(), settings.all('hostSite')];
    if (by.size === 0) return stored;
    if (listed?.stored !== stored || listed.by !== by) {
      const assigned = stored.map((member) => withSite(member, by.get(member.name)?.site));
      listed = { stored, by, list: assigned };
    }
    return listed.list;
  }

  function hostSites(): HostSites {
    const now = list();
    if (indexed?.list !== now) indexed = { list: now, sites: new HostSites(now) };
    return indexed.sites;
  }

  return { members: { ...members, list }, hostSites };
}

/** Undefined: the member keeps its site. */
function withSite(member: Member, site: string | null | undefined): Member {
  if (site === undefined) return member;
  const { site: _, ...rest } = member;
  return site === null ? rest : { ...rest, site };
}
