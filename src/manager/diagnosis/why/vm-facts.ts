// All that the explanation of a VM rests on, and its collection from the modules of this host.

import type { FailoverProgress, Ha, HaHostView, RunningVm, StuckGuest } from '../../../ha/api.ts';
import type { NetworkStay } from '../../../ha/migration-api.ts';
import type { Need, Target } from '../../../ha/placement/placement.ts';
import { placeable } from '../../../ha/placement/placement.ts';
import type { GuestCpu } from '../../../model/cpu/cpu.ts';
import { mainDeviceName } from '../../../model/device.ts';
import type { Subject } from '../../../model/facts/subject.ts';
import { affinityText, excludesHost } from '../../../model/ha/affinity.ts';
import { restartFacts } from '../../../model/ha/protection.ts';
import { ruleSubjects } from '../../../model/ha/rule-subjects.ts';
import type { HostId } from '../../../model/ids.ts';
import type { Timings } from '../../../model/limits.ts';
import type { MemberFault } from '../../../model/passthrough/pool.ts';
import { isDisarmed, type SettingValues } from '../../../model/settings/settings.ts';
import { nextStartSpec } from '../../../model/snapshots/saved-memory.ts';
import { type PathWriter, unproven } from '../../../model/storage/path-writers.ts';
import { countHosts, type HostCount } from '../../../model/storage/shrinking.ts';
import { pathDisks, separateLabels } from '../../../model/vm/vm.ts';
import type { Warning } from '../../../model/warnings.ts';
import { inSlices } from '../../../ports/slices.ts';
import type { PathRefusal } from '../../../runner/api.ts';
import type { VmOutlook } from '../../../storage/api/inventory.ts';
import { pathWritersOf } from '../../../storage/api/path-writer-lists.ts';
import type { ObjectView, VmView } from '../../../storage/api/storage.ts';
import type { AdmissionPreview } from '../../cluster/capacity/admission.ts';
import type { Survivals } from '../../cluster/capacity/survival.ts';
import { hostsInService } from '../../cluster/maintenance/stop-check.ts';
import { faultsOn } from '../../cluster/pools/members.ts';
import { type PoolLack, poolLackOf } from '../../cluster/pools/supply.ts';
import type { HostContext } from '../../context/host.ts';
import { sightOf } from '../../context/sight.ts';
import { noteOf } from '../../services/export/disk-services.ts';
import { type Ownership, ownershipOf, successorOf } from '../../services/records/ownership.ts';
import type { VmInfo } from '../../services/vm/info.ts';
import { isOnline } from '../../services/vm/views.ts';
import type { ManagerContext } from '../../shared-context.ts';
import { hypervisorsOf, suggestedCpu } from '../../vms/definition/cpu.ts';
import { warningsOfVm } from '../status.ts';
import type { Survey } from './survey.ts';

/** `failure` and `downForMs` are null if the master could not be asked. */
export type Failover = Omit<FailoverProgress, 'failure' | 'downForMs'> & {
  readonly failure: string | null;
  readonly downForMs: number | null;
};

/** `failed`: in an attempt to switch the host off. */
type AgentState = 'none' | 'works' | 'faulty' | 'failed';

export interface VmFacts {
  /** Milliseconds since 1970. */
  readonly at: number;
  readonly survey: Survey;
  readonly timings: Timings;
  readonly view: VmView;
  readonly info: VmInfo;
  /** What names the VM in a command: its id, if another VM has its name. */
  readonly ref: string;
  readonly place: { readonly host: HostId; readonly guest: RunningVm } | null;
  readonly stuck: StuckGuest | null;
  /** The warnings of the status that are about it. They call it by `ref`. */
  readonly warnings: readonly Warning[];
  readonly objects: readonly ObjectView[];
  readonly outlook: VmOutlook | null;
  /** Some reachable host has found replicas, of whichever VM. */
  readonly hasFoundReplicas: boolean;
  /** No returning host gives it a majority again. */
  readonly hasLostVotes: boolean;
  /** What the requirement of encryption excludes, and those of these hosts that have a part of the VM on such a device. */
  readonly exclusion: { readonly text: string; readonly hosts: readonly HostId[] } | null;
  /** Its former guests that may still write to its disks at paths. `agent`: what is known of the fence agent. */
  readonly writers: readonly (PathWriter & { readonly agent: AgentState })[];
  /** For a VM with disks at paths and without a guest: the hosts where it may run, and which of them cannot use a disk. */
  readonly paths: {
    readonly asked: readonly HostId[];
    readonly absent: readonly HostId[];
    readonly refusals: readonly PathRefusal[];
  };
  readonly servedBy: string | null;
  /** By `disk serve`, which unlike a backup does not give way to a start. */
  readonly isExported: boolean;
  /** How long the voters still protect the lock of a VM without a known guest; null if they could not be asked. */
  readonly leaseLeftMs: number | null;
  /** How long the voters still wait at most for the daemon of the VM's host; null if its keeper does not ask them to. */
  readonly graceLeftMs: number | null;
  /** As the master of this host's partition has it. */
  readonly failover: Failover | null;
  readonly hosts: readonly HaHostView[];
  readonly hostCount: HostCount;
  readonly inService: HostCount;
  readonly targets: readonly Target[];
  readonly need: Need;
  /** What `--cpu-model auto` would give a VM that lacks the mitigation flags. */
  readonly betterCpu: GuestCpu | null;
  /** The VMs that run, each with the host of its current guest. */
  readonly rivals: ReadonlyMap<
    string,
    VmView & { readonly host: HostId } & Pick<RunningVm, 'passedDevices'>
  >;
  readonly poolLack: PoolLack | null;
  /** The members of all pools that cannot be passed. */
  readonly poolFaults: readonly (MemberFault & { readonly host: HostId })[];
  /** Too many hosts are silent to call them down. */
  readonly lacksMajority: boolean;
  /** The VMs that a sentence of HA about its rules can name. */
  readonly bound: readonly Subject[];
  /** What a user's start would come to; null if no host would be found. */
  readonly start: AdmissionPreview | null;
  /** The handover by which another cluster has taken the VM over. */
  readonly superseded: Ownership | null;
  readonly ruleObstacle: string | null;
  /** Sentences on the soft rules about sites that do not hold where it runs. */
  readonly siteWishes: readonly string[];
  readonly networkStay: NetworkStay | null;
  readonly disarmed: SettingValues['disarmed'] | null;
  readonly shutdown: SettingValues['shutdown'] | null;
}

export async function vmFacts(
  context: ManagerContext,
  vm: VmView,
  survey: Survey,
  survivals: Survivals,
): Promise<VmFacts> {
  const { storage, ha, views, settings, clock, timings } = context;
  const lock = await lockStatusOf(context, vm);
  const poolLack = settings.isDamaged() ? null : poolLackOf(vm.spec, settings);
  const paths = await pathsOf(context, vm);
  const lacking = paths.refusals.map(({ host }) => host);
  const start = poolLack?.exists === false ? null : await tryStart(context, vm, lacking);
  const { survival } = await survivals.addTo(views.info(views.find(vm.vm)));
  const namesakes = storage.vmsNamed(vm.name).filter(({ name }) => name === vm.name);
  const ref = namesakes.length > 1 ? vm.vm : vm.name;
  await context.identities.owners.refresh();
  const warnings = await inSlices(
    clock,
    warningsOfVm(context, { ...views.again(vm.vm), name: ref }),
  );
  const view = views.find(vm.vm); // it may have changed meanwhile
  const place = views.running(view);
  const hosts = ha.hosts();
  const targets = ha.targets();
  const needsHost = place === null || place.guest.state === 'paused';
  const at = clock.wallTime();
  const info = views.info(view);
  return {
    at,
    survey,
    timings,
    view,
    place,
    leaseLeftMs: lock?.remainingMs ?? null,
    graceLeftMs: info.grace?.leftMs ?? lock?.graceLeftMs ?? null,
    start,
    hosts,
    hostCount: countHosts(context.members(), context.isWitness),
    inService: hostsInService(context),
    targets,
    info: { ...info, ...(survival && { survival }) },
    ref,
    warnings,
    stuck: ha.stuckGuestOf(view),
    objects: storage.objects(view.vm),
    outlook: storage.vmOutlooks()(view.vm),
    hasFoundReplicas: storage.hosts().some((it) => it.reachable && it.foundReplicas !== undefined),
    hasLostVotes: storage.lostVoters(view.vm).length > 0,
    exclusion: exclusionOf(context, view),
    writers: formerWriters(context, view),
    paths,
    servedBy: views.servedBy(view),
    isExported: noteOf(storage, view)?.disk !== undefined,
    failover: failoverOf(ha, view, survey),
    need: placeable(restartFacts(nextStartSpec(view), view.needs), context.hostSites()),
    betterCpu: suggestedCpu(view.spec, hypervisorsOf(context)),
    rivals: needsHost && start === null ? rivalsOf(context) : new Map(),
    poolLack,
    poolFaults: hosts
      .filter(isOnline)
      .flatMap(({ host }) => faultsOn(settings, host).map((it) => ({ ...it, host }))),
    lacksMajority: sightOf(context).lacksMajority,
    bound: ruleSubjects(storage)(view),
    superseded:
      view.spec.standby || !successorOf(context, view.vm) ? null : ownershipOf(context, view.vm),
    ruleObstacle: needsHost ? ha.dryRun(view.vm, () => ha.ruleObstacle(view.vm)) : null,
    siteWishes: place === null ? [] : unmetSiteWishes(context, view, place.host),
    networkStay: ha.migrations.networkStay(view.vm),
    disarmed: isDisarmed(settings, at) ? settings.get('disarmed') : null,
    shutdown: settings.get('shutdown'),
  };
}

function formerWriters(context: ManagerContext, { vm, spec }: VmView): VmFacts['writers'] {
  const { storage, fenceAgents } = context;
  return unproven(pathWritersOf(storage, vm), spec).map((writer) => {
    const { host, installation } = writer;
    const hasAgent = fenceAgents.has(host) && context.installationOf(host) === installation;
    if (!hasAgent) return { ...writer, agent: 'none' };
    if (fenceAgents.works(host)) return { ...writer, agent: 'works' };
    return { ...writer, agent: fenceAgents.faultOf(host)?.wasSwitchingOff ? 'failed' : 'faulty' };
  });
}

async function pathsOf(context: ManagerContext, view: VmView): Promise<VmFacts['paths']> {
  const { ha, views, runner, hostSites } = context;
  const disks = pathDisks(view.spec.disks);
  if (disks.length === 0 || views.running(view) !== null)
    return { asked: [], absent: [], refusals: [] };
  const sites = hostSites();
  const online = ha.hosts().flatMap((it) => (isOnline(it) ? it.host : []));
  const allowed = sites
    .fullHosts()
    .filter((host) => !excludesHost(view.spec.affinity, host, sites.siteOf(host)));
  const asked = allowed.filter((host) => online.includes(host));
  const absent = allowed.filter((host) => !online.includes(host));
  return { asked, absent, refusals: await runner.pathIdentities.refusals(disks, asked) };
}

function exclusionOf({ storage }: ManagerContext, { vm }: VmView): VmFacts['exclusion'] {
  const text = storage.exclusionText();
  if (text === null) return null;
  const parts = storage
    .objects(vm)
    .flatMap(({ components, next, voters }) => [
      ...components,
      ...next,
      ...voters.map((host) => ({ host, device: null })),
    ]);
  const hosts = storage
    .hosts()
    .filter(({ host, devices }) =>
      devices.some(
        ({ name, excluded }) =>
          excluded &&
          parts.some((it) => it.host === host && (it.device ?? mainDeviceName) === name),
      ),
    );
  return { text, hosts: hosts.map(({ host }) => host) };
}

/** A paused guest may have been superseded, and then a stop would hit the VM on another host. */
function rivalsOf({ ha, storage }: ManagerContext): VmFacts['rivals'] {
  const guests = ha.hosts().flatMap(({ host, running }) => running.map((it) => ({ ...it, host })));
  const newest = new Map(guests.sort((a, b) => a.epoch - b.epoch).map((it) => [it.vm, it]));
  return new Map(
    [...newest.values()].flatMap(({ vm, host, state, epoch, passedDevices = [] }) => {
      const view = storage.vm(vm);
      if (view === null || state === 'paused' || (epoch !== 0 && epoch < view.lock.epoch))
        return [];
      return [[vm, { ...view, host, passedDevices }] as const];
    }),
  );
}

async function lockStatusOf(
  { storage, views }: ManagerContext,
  view: VmView,
): Promise<{ readonly remainingMs: number; readonly graceLeftMs?: number } | null> {
  if (view.lock.holder === null || views.running(view) !== null) return { remainingMs: 0 };
  if (storage.accessibility([view.vm], 'namespace').get(view.vm)?.accessible !== true) return null;
  return storage.lockStatus(view.vm).catch(() => null);
}

async function tryStart(
  { ha, views, admission }: ManagerContext,
  view: VmView,
  lacking: readonly HostId[],
): Promise<AdmissionPreview | null> {
  if (view.lifecycle !== 'ready' || views.running(view) !== null) return null;
  const place = (except: readonly HostId[]) =>
    ha.dryRun(view.vm, () => ha.place(view.vm, [...lacking, ...except]));
  const best = place([]);
  return best === null ? null : admission.preview(view.vm, best, place);
}

/** If the master has not answered, this host's copy of its wait list has at least the reason. */
function failoverOf(ha: Ha, { vm, lock }: VmView, { all }: Survey): Failover | null {
  const master = all.find(({ by }) => by === ha.master());
  if (master !== undefined) return master.vm?.failover ?? null;
  const wait = ha.waiting().find((it) => it.vm === vm);
  if (wait === undefined) return null;
  const unknown = { failure: null, downForMs: null, waitEndsInMs: null, target: null };
  return { from: lock.holder, wait, ...unknown, failedAttempts: 0 };
}

/** Says why a running VM is not in the site where its soft rules would have it. The sentences name no other VM. */
function unmetSiteWishes(context: HostContext, view: VmView, host: HostId): string[] {
  return [...awayFromSites(context, view, host), ...sharedSites(context, view, host)];
}

function awayFromSites({ hostSites }: HostContext, { spec }: VmView, host: HostId): string[] {
  const { affinity } = placeable(spec, hostSites());
  if (affinity?.sites === undefined || affinity.required || affinity.hosts.includes(host))
    return [];
  if (affinity.hosts.length === 0)
    return [`Its affinity has no effect: no host for VMs is in ${affinity.sites.join(' or ')}.`];
  const next = affinity.failback
    ? 'HA migrates it there when such a host has room, and has been healthy for a minute'
    : 'HA does not migrate it there, because its affinity has no failback';
  return [`It prefers ${affinityText(affinity)}. ${next}.`];
}

function sharedSites(
  { storage, ha, hostSites }: HostContext,
  { vm, spec }: VmView,
  host: HostId,
): string[] {
  const site = hostSites().siteOf(host);
  if (site === null || spec.separate === undefined) return [];
  const siblings = hostSites().hostsIn(site);
  const near = new Set(
    ha.hosts().flatMap((it) => (siblings.includes(it.host) ? it.running.map((row) => row.vm) : [])),
  );
  const isTied = (other: VmView): boolean =>
    other.vm === vm || (spec.together !== undefined && other.spec.together === spec.together);
  return separateLabels(spec).flatMap((label) => {
    const group = storage.vms().filter((it) => separateLabels(it.spec).includes(label));
    const isBySite = group.some((it) => it.spec.separateBy === 'site');
    if (!isBySite || !group.some((it) => near.has(it.vm) && !isTied(it))) return [];
    return `It shares site ${site} with another VM of its anti-affinity group ${label}. HA migrates one of them when a site with fewer of them can take it.`;
  });
}
