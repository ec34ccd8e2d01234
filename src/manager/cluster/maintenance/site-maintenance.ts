// `site maintenance`: the maintenance of all hosts of a site, checked as one and written in one edit. Each host then
// empties itself as in a maintenance of its own. See docs/internals/protocols/maintenance.md.

import { FailureModel } from '../../../ha/capacity/failure-model.ts';
import { takeSnapshot } from '../../../ha/capacity/snapshot.ts';
import { HoldfastError } from '../../../model/errors.ts';
import { action, advise, type Hint, option } from '../../../model/facts/action.ts';
import { anyVm } from '../../../model/facts/subject.ts';
import { affinityText } from '../../../model/ha/affinity.ts';
import { assertKnownSite } from '../../../model/host-sites.ts';
import type { HostId } from '../../../model/ids.ts';
import type { SetSetting } from '../../../model/settings/settings.ts';
import { inSlices, type Work } from '../../../ports/slices.ts';
import type { MaintenanceReply, StuckVm } from '../../../schema/cluster/maintenance.ts';
import type { SiteMaintenanceBody, SiteMaintenanceReply } from '../../../schema/cluster/sites.ts';
import type { HostContext } from '../../context/host.ts';
import { byName } from '../../name-order.ts';
import type { Origins } from './origins.ts';
import { restartForecast } from './restart-forecast.ts';
import { absentHosts, firstReasons, stopBlockersInSlices } from './stop-check.ts';
import { stuckVms } from './stuck-vms.ts';

export function isSiteInMaintenance({ settings, hostSites }: HostContext, site: string): boolean {
  const hosts = hostSites().membersOf(site);
  return hosts.some((host) => settings.get('maintenance', host)?.isOfSite === true);
}

export function createSiteMaintenance(
  context: HostContext,
  origins: Origins,
  hostStatus: (host: HostId, leaving: readonly HostId[]) => Promise<MaintenanceReply>,
) {
  const { storage, settings, clock, hostSites } = context;

  function hostsOf(site: string): readonly HostId[] {
    assertKnownSite(site, hostSites().names);
    return hostSites().membersOf(site);
  }

  async function status(site: string): Promise<SiteMaintenanceReply> {
    const hosts = await Promise.all(hostsOf(site).map((host, _, all) => hostStatus(host, all)));
    const on = isSiteInMaintenance(context, site);
    const stuck = on ? [] : await stuckIn(site);
    return { site, on, ...(stuck.length > 0 && { stuck }), hosts };
  }

  /** The planner places one VM at a time. Only the failure model knows the rules among the VMs that leave together. */
  async function stuckIn(site: string): Promise<StuckVm[]> {
    const stuck = await stuckVms(context, origins, hostsOf(site), true);
    return stuck.length > 0
      ? stuck
      : (await inSlices(clock, withoutHost(context, site))).sort(byName);
  }

  async function turnOn(set: SetSetting, site: string, request: SiteMaintenanceBody) {
    const entries = hostsOf(site).map((host) => ({ host, was: settings.get('maintenance', host) }));
    // A host that is in a maintenance of its own stays in it after the site's, unless all are.
    const joining = entries.filter(({ was }) => was === null || was.isOfSite === true);
    const isRepeated = entries.every(({ was }) => was !== null);
    if (request.force !== true && !isRepeated) {
      await storage.caughtUp();
      await assertDataStays(context, site);
      await assertVmsCanLeave(context, site, await stuckIn(site), request.allowRestart === true);
    }
    const since = clock.wallTime();
    for (const { host, was } of joining.length > 0 ? joining : entries) {
      const allowRestart = request.allowRestart ?? was?.allowRestart;
      const order = { since, evacuateData: was?.evacuateData ?? false, isOfSite: true } as const;
      await set('maintenance', { ...order, ...(allowRestart && { allowRestart }) }, host);
    }
  }

  async function turnOff(set: SetSetting, site: string) {
    for (const host of hostsOf(site)) {
      if (settings.get('maintenance', host)?.isOfSite) await set('maintenance', null, host);
    }
  }

  return {
    status,
    /** Resolves when the change is saved for all hosts of the site; the VMs move afterwards. Unless forced, rejects with
     * `conflict` if objects or running VMs depend on the site. */
    async set(site: string, request: SiteMaintenanceBody) {
      await settings.edit((set) => (request.on ? turnOn(set, site, request) : turnOff(set, site)));
      return status(site);
    },
  };
}

async function assertDataStays(context: HostContext, site: string): Promise<void> {
  const hosts = context.hostSites().membersOf(site);
  const blockers = await stopBlockersInSlices(context, hosts);
  if (blockers.length === 0) return;
  const away = [...absentHosts(context).keys()].filter((host) => !hosts.includes(host));
  const check = action('GET /v1/cluster/ok-to-stop', { query: { hosts: hosts.join() } });
  const first = blockers.every(({ isResyncing }) => isResyncing)
    ? advise`Wait until ${check} succeeds.`
    : advise`${away.length > 0 ? `Bring back ${away.join(', ')}.` : 'The other sites need a replica and most of the votes of each object.'}`;
  const reasons = firstReasons(blockers.map(({ text }) => text));
  throw new HoldfastError('conflict', `Site ${site} cannot go into maintenance: ${reasons}`, {
    hint: advise`${first} ${option('force', '--force')} skips this check.`,
    subjects: [anyVm],
  });
}

async function assertVmsCanLeave(
  context: HostContext,
  site: string,
  stuck: readonly StuckVm[],
  allowsRestart: boolean,
): Promise<void> {
  const tied = context
    .hostSites()
    .membersOf(site)
    .flatMap((host) => restartForecast(context, host))
    .map(({ name }) => `VM ${name} has PCI or USB devices, and leaves only by a restart`);
  const refuse = (reasons: readonly string[], hint: Hint): never => {
    const text = `Site ${site} cannot go into maintenance: ${firstReasons(reasons.toSorted())}`;
    throw new HoldfastError('conflict', text, { hint, subjects: [anyVm] });
  };
  const force = advise`With ${option('force', '--force')}, the other VMs leave, and these keep running where they are.`;
  const reasons = stuck.map(({ name, reason }) => `VM ${name} cannot leave it: ${reason}`);
  if (reasons.length > 0)
    refuse(reasons, advise`Stop these VMs, or remove what keeps them. ${force}`);
  if (tied.length > 0 && !allowsRestart)
    refuse(tied, advise`Allow that with ${option('allowRestart', '--allow-restart')}. ${force}`);
}

/** The running VMs of the site for which the other sites have no host. */
function* withoutHost({ storage, ha, hostSites }: HostContext, site: string): Work<StuckVm[]> {
  const sites = hostSites();
  const hosts = sites.membersOf(site);
  const snapshot = yield* takeSnapshot({
    storage,
    hosts: ha.hosts(),
    targets: ha.targets(),
    sites,
  });
  const isHere = ({ host }: { host: string | null }): boolean => hosts.some((it) => it === host);
  // A VM that HA would not restart migrates like any other.
  const vms = snapshot.vms.map((vm) => (isHere(vm) ? { ...vm, isProtected: true } : vm));
  const model = yield* FailureModel.of({ ...snapshot, vms });
  const { lost } = yield* model.outcome(hosts, true);
  return lost.filter(isHere).map(({ vm, name, text }) => {
    const { affinity } = vms.find((it) => it.vm === vm) ?? {};
    const isBound = affinity?.required && affinity.hosts.every((host) => isHere({ host }));
    return {
      vm,
      name,
      reason: isBound ? `its affinity allows only ${affinityText(affinity)}` : text,
    };
  });
}
