// Wires background work: repair of running and powered-off VMs, and garbage collection of components and tombstones.

import { layoutComponents } from '../../model/disk-copies.ts';
import type { HostId, StoreId } from '../../model/ids.ts';
import type { DiskRecord } from '../../model/record.ts';
import { hasPartialReplicas, hasVoteRetreat } from '../../model/settings/settings.ts';
import { typedPeer } from '../../peer/typed-peer.ts';
import { BinLeaving } from '../bin/leaving.ts';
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
type WithView = ReturnType<typeof addClusterView>;

export function addRepair(earlier: WithVmObjects) {
  const parts = addClusterView(earlier, (object): boolean => repair.isRunning(object));
  const { peer, log, directory, heartbeats, hostViews, components } = parts;
  const policyChange = wirePolicyChange(parts);
  const partialRepair = wirePartials(parts);
  const layouts = wireLayouts(parts, partialRepair);
  const work: DiskWork = new DiskWork({
    ...parts,
    ...layouts,
    partialRepair,
    audits: { isDue: (record) => audits.isDue(record) },
  });
  const repair: Repair = new Repair({
    work,
    ...parts,
    ...layouts,
    log: log.child('repair'),
    policyChange,
    voterChange: wireVoterChange(parts),
    openDisks: () => parts.disks.openDisks(),
  });
  const relocation = createRelocation({
    ...parts,
    peer: typedPeer<RelocationMessages>(peer),
    log: log.child('balance'),
    progressOf: (disk) => parts.resyncReports.of(disk),
    measureUse: (store) => measureUse(parts.devices, parts.binFiles, store),
    workingHosts: () => hostViews.workingHosts(),
  });
  const retirement = new Retirement({ ...parts, log: log.child('repair') });
  const audits = new Audits({ ...parts, retirement, log: log.child('audit') });
  const offlineRepair = new OfflineRepair({
    ...parts,
    audits,
    work,
    log: log.child('repair'),
    isHostReachable: (host) => heartbeats.isReachable(host),
    isWithoutStore: (host) => heartbeats.lastFrom(host)?.store.id === null,
    devicesWithCapacity: () =>
      hostViews
        .placementHosts()
        .flatMap(devicesAt)
        .flatMap((device) => (availableBytesOn(device) > 0 ? device.store : [])),
  });
  directory.onChange((record, previous) => {
    if (record.kind === 'disk' && isSupported(record)) components.objectChanged(record, previous);
    if (record.kind === 'tombstone' && previous?.kind !== 'namespace') {
      components.objectDeleted(record.id);
    }
  });
  const tombstones = new Tombstones({
    ...parts,
    isReachable: (host) => heartbeats.isReachable(host),
    objectsHere: () => components.objects(),
  });
  const drains = wireDrains({ ...parts, audits, work });
  const { settings } = parts;
  const leaving = settings ? [new BinLeaving({ ...parts, settings })] : [];
  return {
    ...parts,
    ...drains,
    binUpkeep: [...parts.binUpkeep, ...leaving],
    audits,
    retirement,
    retreats: wireRetreats(parts),
    policyChange,
    repair,
    relocation,
    offlineRepair,
    partialRepair,
    tombstones,
  };
}

function wirePolicyChange(parts: WithView) {
  const { options, peer, hostViews } = parts;
  return createPolicyChange({
    ...parts,
    placementHosts: () => hostViews.placementHosts(),
    reportedHosts: () => hostViews.reportedHosts(),
    members: () => options.members().length,
    stayingHosts: () => parts.relocations.stayingHosts(),
    usedShare: async (record) => {
      const asked = hostViews.workingHosts();
      return measureShare({ peer: typedPeer<RelocationMessages>(peer) }, asked, record);
    },
    hasEvacuation: () => parts.relocations.hasEvacuation(),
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

function wireRetreats(parts: WithView): Retreats {
  const { settings, members } = parts.options;
  return new Retreats({
    ...parts,
    witnesses: () => members().flatMap(({ host, kind }) => (kind === 'full' ? [] : host)),
    log: parts.log.child('repair'),
    voterChange: wireVoterChange(parts),
    isOn: () => hasVoteRetreat(settings),
    // While the cluster shuts down, hosts leave one by one, and any majority of them may be the first to return.
    isPaused: () => settings?.get('shutdown') != null,
    isAboutToStop: (host) => isAboutToStop(parts, host),
  });
}

function wirePartials(parts: WithView): PartialRepair {
  const { settings, absence } = parts;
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

function wireDrains(parts: WithView & { readonly audits: Audits; readonly work: DiskWork }) {
  const { directory, devices, usage, heartbeats, self, emit } = parts;
  const stranded = (store: StoreId): number => strandedOn(directory, store, parts.isReachable);
  directory.onChange((_record, previous) => {
    if (previous?.kind !== 'disk') return;
    const isWorking = ({ store }: { store: StoreId }): boolean => parts.isReachable(self, store);
    const kept = [...awaitingRelease(previous), ...(previous.partials ?? [])].filter(isWorking);
    if (kept.length === 0 && !parts.relocations.hasDrainedReplica(previous)) return;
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
    dormantMoves: new DormantMoves(parts),
    deviceRemover: new DeviceRemover({
      ...parts,
      strandedOn: stranded,
      foundOn: (id) =>
        parts.formerStores
          .replicas()
          .filter(({ store }) => id !== null && store.device === parts.devices.named(id)).length,
      caughtUp: () => parts.sync.caughtUp(),
      announce: () => heartbeats.beatNow(parts.members()),
    }),
  };
}

/** Null: the device's host is unreachable, or does not report it. */
function reportOn({ heartbeats }: WithVmObjects, { host, store }: Target) {
  const report = heartbeats.isReachable(host) ? heartbeats.lastFrom(host)?.store : undefined;
  return report === undefined ? null : deviceWith(report, store);
}

function slowStores({ heartbeats, members }: WithVmObjects): StoreId[] {
  return members().flatMap((host) => {
    const report = heartbeats.isReachable(host) ? heartbeats.lastFrom(host)?.store : undefined;
    const slow = report ? devicesOf(report).filter((one) => one.slow === 'evacuate') : [];
    return slow.flatMap(({ id }) => id ?? []);
  });
}

/** What repair and relocation believe about the cluster. */
function addClusterView(parts: WithVmObjects, isStepRunning: Repair['isRunning']) {
  const { hostViews, deviceBackoff } = parts;
  const placementHosts = (only?: HostId) =>
    hostViews.placementHosts(only).map((host) => deviceBackoff.apply(withReplicasBuilt(host)));
  const view = {
    ...parts,
    placementHosts,
    isStepRunning,
    isStoreReachable: parts.isReachable,
    spaceOf: hostViews.spaceOf,
    deviceOf: (device: Target) => reportOn(parts, device),
  };
  const relocations = new Relocations({ ...view, slowStores: () => slowStores(parts) });
  const refits = new Refits({ ...view, relocations });
  const moves = new Moves({ ...view, relocations });
  return { ...view, moves, refits, relocations };
}

/** What changes the layouts of the disks that are open here. */
function wireLayouts(parts: WithView, partialRepair: PartialRepair) {
  const shared = { ...parts, openDisk: (record: DiskRecord) => parts.disks.openDisk(record) };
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
