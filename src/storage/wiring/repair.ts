// Wires background work: repair of running and powered-off VMs, and garbage collection of components and tombstones.

import { layoutComponents } from '../../model/disk-copies.ts';
import type { HostId, StoreId } from '../../model/ids.ts';
import type { DiskRecord } from '../../model/record.ts';
import { hasPartialReplicas, hasVoteRetreat } from '../../model/settings/settings.ts';
import { typedPeer } from '../../peer/typed-peer.ts';
import { BinLeaving } from '../bin/leaving.ts';
import { defaultThresholds } from '../devices/fullness.ts';
import { DeviceRemover } from '../devices/removal.ts';
import { devicesOf, deviceWith } from '../devices/report.ts';
import { isSupported } from '../directory/needs.ts';
import { strandedOn } from '../directory/stranded-items.ts';
import { Tombstones } from '../directory/tombstones.ts';
import { awaitingRelease } from '../directory/usage.ts';
import { availableBytesOn, devicesAt, withReplicasBuilt } from '../placement/offers.ts';
import { Audits } from '../repair/audits.ts';
import { DiskWork } from '../repair/disk-work.ts';
import { DormantMoves } from '../repair/dormant-moves.ts';
import { LayoutChange } from '../repair/layout-change.ts';
import { LayoutPlanner } from '../repair/layout-plan.ts';
import { Moves } from '../repair/moves.ts';
import { OfflineRepair } from '../repair/offline-repair.ts';
import { PartialRepair } from '../repair/partial/partial-repair.ts';
import { createPolicyChange } from '../repair/policy-change.ts';
import { Refits } from '../repair/refits.ts';
import { measureShare, measureUse } from '../repair/relocation/balance-survey.ts';
import type { RelocationMessages } from '../repair/relocation/messages.ts';
import { Relocations } from '../repair/relocation/relocations.ts';
import { createRelocation } from '../repair/relocation/requests.ts';
import { Repair } from '../repair/repair.ts';
import { ReplicaSpace } from '../repair/replica-space.ts';
import { Retirement } from '../repair/retired/retirement.ts';
import { Retreats } from '../repair/retreat/retreats.ts';
import type { Target } from '../repair/targets.ts';
import { createVoterChange } from '../repair/voter-change.ts';
import type { WithVmObjects } from './vm-objects.ts';

export type StoreParts = ReturnType<typeof addRepair>;

export function addRepair(parts: WithVmObjects) {
  const { options, peer, clock, log, timings } = parts;
  const { directory, heartbeats, hostViews, components } = parts;
  const view = clusterView(parts, (object): boolean => repair.isRunning(object));
  const policyChange = wirePolicyChange(parts, view);
  const partialRepair = wirePartials(parts, view);
  const layouts = wireLayouts(parts, view, partialRepair);
  const work: DiskWork = new DiskWork({
    ...view,
    ...layouts,
    timings,
    partialRepair,
    audits: { isDue: (record) => audits.isDue(record) },
  });
  const repair: Repair = new Repair({
    work,
    ...parts,
    ...view,
    ...layouts,
    log: log.child('repair'),
    policyChange,
    voterChange: wireVoterChange(parts),
    openDisks: () => parts.disks.openDisks(),
  });
  const relocation = createRelocation({
    ...view,
    clock,
    jobs: parts.jobs,
    timings,
    peer: typedPeer<RelocationMessages>(peer),
    log: log.child('balance'),
    members: parts.memberHosts,
    deviceOf: (device) => reportOn(parts, device),
    spaceOf: hostViews.spaceOf,
    progressOf: (disk) => parts.resyncReports.of(disk),
    measureUse: (store) => measureUse(parts.devices, parts.binFiles, store),
    workingHosts: () => hostViews.workingHosts(),
    settings: options.settings,
  });
  const { fullAtPercent } = options.thresholds ?? defaultThresholds;
  const retirement = new Retirement({ ...parts, fullAtPercent, log: log.child('repair') });
  const audits = new Audits({
    ...parts,
    retirement,
    log: log.child('audit'),
    isStoreReachable: parts.isReachable,
  });
  const offlineRepair = new OfflineRepair({
    ...parts,
    audits,
    work,
    log: log.child('repair'),
    relocations: view.relocations,
    isHostReachable: (host) => heartbeats.isReachable(host),
    isWithoutStore: (host) => heartbeats.lastFrom(host)?.store.id === null,
    isStoreReachable: parts.isReachable,
    devicesWithCapacity: () =>
      hostViews
        .placementHosts()
        .flatMap(devicesAt)
        .flatMap((device) => (availableBytesOn(device) > 0 ? device.store : [])),
    isStepRunning: (object) => repair.isRunning(object),
  });
  directory.onChange((record, previous) => {
    if (record.kind === 'disk' && isSupported(record)) components.objectChanged(record, previous);
    if (record.kind === 'tombstone' && previous?.kind !== 'namespace') {
      components.objectDeleted(record.id);
    }
  });
  const tombstones = new Tombstones({
    ...parts,
    members: parts.memberHosts,
    isReachable: (host) => heartbeats.isReachable(host),
    objectsHere: () => components.objects(),
  });
  const drains = wireDrains({ ...parts, audits, work }, view, repair);
  const { settings } = options;
  const leaving = settings ? [new BinLeaving({ ...parts, ...view, settings })] : [];
  return {
    ...parts,
    ...drains,
    binUpkeep: [...parts.binUpkeep, ...leaving],
    audits,
    retirement,
    retreats: wireRetreats(parts, view),
    policyChange,
    repair,
    relocation,
    offlineRepair,
    partialRepair,
    tombstones,
  };
}

function wirePolicyChange(parts: WithVmObjects, view: ReturnType<typeof clusterView>) {
  const { options, peer, hostViews } = parts;
  return createPolicyChange({
    ...parts,
    placementHosts: () => hostViews.placementHosts(),
    reportedHosts: () => hostViews.reportedHosts(),
    members: () => options.members().length,
    stayingHosts: () => view.relocations.stayingHosts(),
    usedShare: async (record) => {
      const asked = hostViews.workingHosts();
      return measureShare({ peer: typedPeer<RelocationMessages>(peer) }, asked, record);
    },
    hasEvacuation: () => view.relocations.hasEvacuation(),
  });
}

function wireVoterChange(parts: WithVmObjects) {
  return createVoterChange({
    ...parts,
    isFull: (host) => parts.heartbeats.lastFrom(host)?.store.isFull === true,
  });
}

/** A host that is evacuated gives up its replicas and votes for good instead. */
function isAboutToStop({ options, heartbeats }: WithVmObjects, host: HostId): boolean {
  return (
    options.settings?.get('maintenance', host)?.evacuateData === false ||
    heartbeats.lastFrom(host)?.store.isShuttingDown === true
  );
}

function wireRetreats(parts: WithVmObjects, view: ReturnType<typeof clusterView>): Retreats {
  const { settings, members } = parts.options;
  return new Retreats({
    ...parts,
    ...view,
    members,
    log: parts.log.child('repair'),
    voterChange: wireVoterChange(parts),
    isOn: () => hasVoteRetreat(settings),
    // While the cluster shuts down, hosts leave one by one, and any majority of them may be the first to return.
    isPaused: () => settings?.get('shutdown') != null,
    isAboutToStop: (host) => isAboutToStop(parts, host),
  });
}

function wirePartials(
  parts: WithVmObjects,
  { absence }: ReturnType<typeof clusterView>,
): PartialRepair {
  const { settings } = parts.options;
  return new PartialRepair({
    ...parts,
    log: parts.log.child('repair'),
    placementHosts: (only) =>
      parts.hostViews.placementHosts(only).map((host) => parts.deviceBackoff.apply(host)),
    isOn: () => hasPartialReplicas(settings),
    isStopping: (host) => isAboutToStop(parts, host),
    isDead: ({ host, store }) => parts.heartbeats.isReachable(host) && absence.isGone(host, store),
  });
}

function wireDrains(
  parts: WithVmObjects & { readonly audits: Audits; readonly work: DiskWork },
  view: ReturnType<typeof clusterView>,
  repair: Repair,
) {
  const { directory, devices, usage, heartbeats, self, emit } = parts;
  const stranded = (store: StoreId): number => strandedOn(directory, store, parts.isReachable);
  directory.onChange((_record, previous) => {
    if (previous?.kind !== 'disk') return;
    const isWorking = ({ store }: { store: StoreId }): boolean => parts.isReachable(self, store);
    const kept = [...awaitingRelease(previous), ...(previous.partials ?? [])].filter(isWorking);
    if (kept.length === 0 && !view.relocations.hasDrainedReplica(previous)) return;
    for (const store of new Set([...layoutComponents(previous), ...kept].map((one) => one.store))) {
      if (isWorking({ store }) && usage.retiredOn(store) + usage.partialsOn(store) > 0) continue;
      const name = devices.named(store)?.name;
      const isAsked = parts.options.settings?.get('deviceDrain', store) != null;
      const { components, binnedComponents } = usage.of(store);
      const isDone = isAsked && components === binnedComponents && components === stranded(store);
      if (isDone && name) emit('storage.deviceDrained', `The device ${name} of ${self} is drained`);
    }
  });
  return {
    dormantMoves: new DormantMoves({
      ...parts,
      ...view,
      isStepRunning: (object) => repair.isRunning(object),
    }),
    deviceRemover: new DeviceRemover({
      ...parts,
      strandedOn: stranded,
      foundOn: (id) =>
        parts.formerStores
          .replicas()
          .filter(({ store }) => id !== null && store.device === parts.devices.named(id)).length,
      caughtUp: () => parts.sync.caughtUp(),
      announce: () => heartbeats.beatNow(parts.memberHosts()),
    }),
  };
}

/** Null: the device's host is unreachable, or does not report it. */
function reportOn({ heartbeats }: WithVmObjects, { host, store }: Target) {
  const report = heartbeats.isReachable(host) ? heartbeats.lastFrom(host)?.store : undefined;
  return report === undefined ? null : deviceWith(report, store);
}

function slowStores({ heartbeats, memberHosts }: WithVmObjects): StoreId[] {
  return memberHosts().flatMap((host) => {
    const report = heartbeats.isReachable(host) ? heartbeats.lastFrom(host)?.store : undefined;
    const slow = report ? devicesOf(report).filter((one) => one.slow === 'evacuate') : [];
    return slow.flatMap(({ id }) => id ?? []);
  });
}

/** What repair and relocation believe about the cluster. */
function clusterView(parts: WithVmObjects, isStepRunning: Repair['isRunning']) {
  const { options, clock, directory, absence, sites, hostViews, deviceBackoff, failingReplicas } =
    parts;
  const placementHosts = (only?: HostId) =>
    hostViews.placementHosts(only).map((host) => deviceBackoff.apply(withReplicasBuilt(host)));
  const { exclusions } = parts;
  const view = {
    directory,
    sites,
    exclusions,
    placementHosts,
    obstacles: parts.obstacles,
    absentVoters: parts.absentVoters,
    isStoreReachable: parts.isReachable,
  };
  const relocations = new Relocations({
    ...view,
    clock,
    isStepRunning,
    slowStores: () => slowStores(parts),
    members: parts.memberHosts,
    settings: options.settings,
  });
  const refits = new Refits({ ...parts, ...view, relocations, spaceOf: hostViews.spaceOf });
  const moves = new Moves({
    ...parts,
    ...view,
    relocations,
    deviceOf: (device) => reportOn(parts, device),
  });
  return { ...view, moves, refits, absence, failingReplicas, relocations };
}

/** What changes the layouts of the disks that are open here. */
function wireLayouts(
  parts: WithVmObjects,
  view: ReturnType<typeof clusterView>,
  partialRepair: PartialRepair,
) {
  const shared = {
    ...parts,
    ...view,
    openDisk: (record: DiskRecord) => parts.disks.openDisk(record),
  };
  const replicaSpace = new ReplicaSpace(shared);
  const layoutChange = new LayoutChange({ ...shared, replicaSpace });
  const planner = new LayoutPlanner({
    ...shared,
    replicaSpace,
    layoutChange,
    hostsAsTheyAre: (only) => parts.hostViews.placementHosts(only),
    onBlocked: (rebuild) => partialRepair.giveWayTo(rebuild),
  });
  const isOpen = (record: DiskRecord): boolean => shared.openDisk(record) !== null;
  return { replicaSpace, layoutChange, planner, isOpen };
}
