// `site list` and `site set`: the sites of the cluster, and the site of each host.

import { HoldfastError } from '../../model/errors.ts';
import { action, advise } from '../../model/facts/action.ts';
import { anyVm } from '../../model/facts/subject.ts';
import type { HostId } from '../../model/ids.ts';
import { sum } from '../../model/primitives/totals.ts';
import { preferredSiteOf } from '../../model/settings/settings.ts';
import { namesText } from '../../model/text/names-text.ts';
import type { HostSiteBody, HostSiteReply, SiteReply } from '../../schema/cluster/sites.ts';
import type { HostContext } from '../context/host.ts';
import { isSiteInMaintenance } from '../maintenance/site-maintenance.ts';
import { findHost } from '../maintenance/stop-check.ts';
import { isOnline } from '../vm/views.ts';

export function listSites(context: HostContext): SiteReply[] {
  const sites = context.hostSites();
  const online = context.ha.hosts().filter(isOnline);
  return sites.names.map((name) => {
    const hosts = sites.membersOf(name);
    const up = online.filter(({ host }) => hosts.includes(host));
    return {
      name,
      hosts,
      absentHosts: hosts.filter((host) => up.every((it) => it.host !== host)),
      vms: sum(up.map(({ running }) => running.length)),
      memoryBytes: sum(up.map((it) => (context.isWitness(it.host) ? 0 : it.memoryBytes))),
      maintenance: isSiteInMaintenance(context, name),
    };
  });
}

export async function setHostSite(
  context: HostContext,
  name: string,
  { site, force = false }: HostSiteBody,
): Promise<HostSiteReply> {
  const { settings, upgrade, hostSites, emit } = context;
  const host = findHost(context, name);
  upgrade.require('siteChange');
  await settings.edit(async (set) => {
    const before = hostSites().siteOf(host);
    if (before === site) return;
    for (const one of [before, site]) assertNotInMaintenance(context, one);
    if (before !== null && !force) assertSiteMayEnd(context, host, before);
    await set('hostSite', { site }, host);
    emit('host.siteChanged', `${host} is now in ${site === null ? 'no site' : `site ${site}`}`);
  });
  return { host, site };
}

/** The maintenance of a site is that of the hosts that it had at its beginning. */
function assertNotInMaintenance(context: HostContext, site: string | null): void {
  if (site === null || !isSiteInMaintenance(context, site)) return;
  const end = action('PUT /v1/sites/:site/maintenance', { site, body: { on: false } });
  throw new HoldfastError(
    'conflict',
    `Site ${site} is in maintenance, so its hosts cannot change`,
    {
      hint: advise`End the maintenance first: ${end}.`,
    },
  );
}

/** A required affinity whose hosts are all gone no longer binds its VM, and no VM gathers at a site without hosts. */
function assertSiteMayEnd(context: HostContext, host: HostId, site: string): void {
  const { storage, settings, hostSites } = context;
  const [first, second] = hostSites().hostsIn(site);
  if (first !== host || second !== undefined) return;
  if (preferredSiteOf(settings) === site) {
    throw new HoldfastError(
      'conflict',
      `${host} is the last host for VMs in the preferred site ${site}`,
      {
        hint: 'Prefer another site first, or none: `holdfast ha preferred-site --unset`.',
      },
    );
  }
  const bound = storage
    .vms()
    .filter(({ spec: { affinity } }) => affinity?.required && affinity.sites?.includes(site));
  if (bound.length === 0) return;
  const names = namesText(bound.map(({ name }) => name).sort());
  const text = `${host} is the last host for VMs in site ${site}, which the affinity of VM ${names} requires`;
  throw new HoldfastError('conflict', text, {
    hint: 'Change that affinity first. With --force, a VM may run on any host once its affinity has none left.',
    subjects: [anyVm],
  });
}
