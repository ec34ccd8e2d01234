// `site list` and `site set`: the sites of the cluster, and the site of each host.

import { placeable } from '../../ha/placement/placement.ts';
import { RuleCheck } from '../../ha/placement/rule-check.ts';
import { hasLabels } from '../../ha/placement/rule-index.ts';
import { HoldfastError } from '../../model/errors.ts';
import { action, advise, option } from '../../model/facts/action.ts';
import { anyVm } from '../../model/facts/subject.ts';
import type { HostSites } from '../../model/host-sites.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import { sum } from '../../model/primitives/totals.ts';
import { namesText } from '../../model/text/names-text.ts';
import { inSlices } from '../../ports/slices.ts';
import type { HostSiteBody, HostSiteReply, SiteReply } from '../../schema/cluster/sites.ts';
import { isSiteInMaintenance } from '../cluster/maintenance/site-maintenance.ts';
import { findHost } from '../cluster/maintenance/stop-check.ts';
import type { HostContext } from '../context/host.ts';
import {
  type EmptySite,
  emptySitesInUse,
  emptySiteText,
  hasVmHosts,
  usesText,
} from '../diagnosis/warnings/empty-sites.ts';
import { byName } from '../name-order.ts';
import { isOnline } from '../services/vm/views.ts';
import { contradictionFrom } from '../vms/definition/contradictions.ts';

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
  { site, otherHosts = [], force = false }: HostSiteBody,
): Promise<HostSiteReply> {
  const { settings, storage, clock, hostSites, emit } = context;
  const host = findHost(context, name);
  const hosts = new Set([host, ...otherHosts.map((other) => findHost(context, other))]);
  await storage.caughtUp();
  const warnings: string[] = [];
  await settings.edit(async (set) => {
    const before = hostSites();
    const moved = [...hosts].filter((one) => before.siteOf(one) !== site);
    if (moved.length === 0) return;
    for (const one of [site, ...moved.map((it) => before.siteOf(it))])
      assertNotInMaintenance(context, one);
    const after = before.with(moved, site);
    const emptied = emptySitesInUse(context, after).filter((it) => hasVmHosts(before, it.site));
    if (emptied.length > 0 && !force) throw emptiedError(emptied);
    warnings.push(...emptied.map(emptySiteText));
    const contradiction = await inSlices(clock, contradictionFrom(context, after));
    if (contradiction !== null && !force) throw contradictionError(moved, site, contradiction);
    if (contradiction !== null)
      warnings.push(`The rules now contradict each other: ${contradiction}`);
    warnings.push(...brokenRules(context, after));
    for (const one of moved) {
      await set('hostSite', { site }, one);
      emit('host.siteChanged', `${one} is now in ${placeText(site)}`);
    }
  });
  return { host, site, ...(warnings.length > 0 && { warnings }) };
}

const placeText = (site: string | null): string => (site === null ? 'no site' : `site ${site}`);

function emptiedError(emptied: readonly EmptySite[]): HoldfastError {
  const texts = emptied.map((one) => `site ${one.site}, which ${usesText(one)}`);
  return new HoldfastError(
    'conflict',
    `No host for VMs would be left in ${texts.join(', or in ')}`,
    {
      hint: advise`Change those settings first. To rename the site, give ${option('force', '--force')}, and then set them to the new name.`,
      subjects: [anyVm],
    },
  );
}

function contradictionError(
  hosts: readonly HostId[],
  site: string | null,
  text: string,
): HoldfastError {
  const message = `With ${namesText(hosts)} in ${placeText(site)}, the rules would contradict each other: ${text}`;
  return new HoldfastError('rule-violation', message, {
    hint: advise`Change those rules first. With ${option('force', '--force')}, HA cannot restart all of these VMs after a failure.`,
    subjects: [anyVm],
  });
}

/** The running VMs that would break a required rule with these sites, and break none now. */
function brokenRules({ storage, ha, hostSites }: HostContext, after: HostSites): string[] {
  const hostOf = new Map(
    ha
      .hosts()
      .filter(isOnline)
      .flatMap(({ host, running }) => running.map(({ vm }) => [vm, host] as const)),
  );
  const vms = storage
    .vms()
    .filter(({ spec }) => hasLabels(spec) || spec.affinity !== undefined)
    .map(({ vm, spec }) => ({ ...spec, vm, hosts: [hostOf.get(vm) ?? []].flat() }))
    .sort(byName);
  const brokenWith = (sites: HostSites) => {
    const rules = new RuleCheck(
      vms.map((vm) => placeable(vm, sites)),
      sites,
    );
    return (vm: VmId) => rules.broken(vm).find(({ isHard }) => isHard)?.text;
  };
  const [now, then] = [brokenWith(hostSites()), brokenWith(after)];
  return vms.flatMap(({ vm, name }) => {
    const text = then(vm);
    const isNew = text !== undefined && now(vm) === undefined;
    return isNew ? `VM ${name} now breaks a required rule: ${text}` : [];
  });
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
