// The objects that lack a replica or a vote, each with the progress of its repair or with what that waits for. Any host
// can tell, from the records, the heartbeats and the reports of the disks' writers. This is for status output only.

import type { HostId, ObjectId, StoreId, VmId } from '../../model/ids.ts';
import { recordName } from '../../model/names.ts';
import { hostsNeeded, replicaCount } from '../../model/policy.ts';
import { append } from '../../model/primitives/multimap.ts';
import {
  type Component,
  components,
  type DiskRecord,
  homeVoters,
  type NamespaceRecord,
  type Seat,
} from '../../model/record.ts';
import { keptName, keptSpare, neededDisks } from '../../model/storage/kept-spares.ts';
import { namesText } from '../../model/text/names-text.ts';
import { diskName } from '../../model/vm/vm.ts';
import { flatMapOf, type Work } from '../../ports/slices.ts';
import type { DiskRepair, RepairWait, VmOutlook, VmStripe } from '../api/inventory.ts';
import { deviceWith } from '../devices/report.ts';
import { objectAccessibility, vmAccessibility } from '../directory/accessibility.ts';
import { type ExposureView, exposuresOf, stripeSourcesOf } from '../directory/exposure.ts';
import { stripeMargins } from '../directory/redundancy.ts';
import type { Heartbeats } from '../lock/heartbeat.ts';
import type { ObjectParts } from '../objects/parts.ts';
import type { RepairObstacles } from '../objects/repair-obstacles.ts';
import type { ResyncReports } from '../objects/resync-progress.ts';
import {
  availableBytesOn,
  devicesAt,
  type PlacementDevice,
  type PlacementHost,
} from '../placement/offers.ts';
import type { Absence } from './absence.ts';
import { firstReachableVoter, isProtected, mayResume } from './idle-vms.ts';
import { disksOf } from './offline-session.ts';
import type { ChooserView } from './successor.ts';
import { canRebuild, type RepairableRecord } from './targets.ts';
import { planTwin } from './twins.ts';

interface Sources
  extends ChooserView,
    Pick<ObjectParts, 'directory' | 'isReachable' | 'hostViews' | 'isMember'> {
  readonly absence: Absence;
  readonly resyncReports: ResyncReports;
  readonly obstacles: RepairObstacles;
  readonly heartbeats: Pick<Heartbeats, 'isReachable' | 'lastFrom'>;
  readonly retreats: { dueInMs(host: HostId): number };
}

interface View extends Sources {
  /** The hosts that could take a replica. */
  readonly hosts: readonly PlacementHost[];
  /** `hosts` without their full devices, which keeps the search for room short in a full cluster. */
  readonly roomy: readonly PlacementHost[];
  readonly devices: ReadonlyMap<StoreId, PlacementDevice>;
  /** The hosts that could take a vote. */
  readonly voters: readonly PlacementHost[];
  /** The names of the stopped VMs that each host is repairing. */
  readonly inRepair: ReadonlyMap<HostId | null, readonly string[]>;
}

function viewOf(sources: Sources): View {
  const voters = sources.hostViews.placementHosts();
  const hosts = voters.filter((one) => one.kind === 'full' && devicesAt(one).length > 0);
  const devices = new Map(hosts.flatMap(devicesAt).map((one) => [one.store, one]));
  const roomy = hosts
    .map((one) => ({ ...one, devices: devicesAt(one).filter((it) => availableBytesOn(it) > 0) }))
    .filter((one) => one.devices.length > 0);
  const inRepair = new Map<HostId | null, string[]>();
  for (const { lock, name } of sources.directory.namespaces())
    if (lock.use === 'repair') append(inRepair, lock.holder, name);
  return { ...sources, hosts, roomy, devices, voters, inRepair };
}

export function repairOutlook(sources: Sources): Work<DiskRepair[]> {
  const view = viewOf(sources);
  return flatMapOf([...sources.directory.namespaces()], (vm) =>
    vm.lifecycle === 'ready' ? repairsOf(view, vm) : [],
  );
}

function exposureViewOf({ isReachable, absence, heartbeats, isMember }: Sources): ExposureView {
  // A silent host may return with all its data, however long it has been away.
  const isDead = (host: HostId, store: StoreId): boolean =>
    !isMember(host) || (heartbeats.isReachable(host) && absence.isGone(host, store));
  const hasFailed = (host: HostId, store: StoreId): boolean => {
    const report = heartbeats.lastFrom(host)?.store;
    return report !== undefined && deviceWith(report, store)?.problem !== null;
  };
  return { isReachable, isDead, hasFailed };
}

export function dataSources(sources: Sources): Work<VmStripe[]> {
  const { directory } = sources;
  const view = exposureViewOf(sources);
  return flatMapOf([...directory.namespaces()], (vm) => {
    if (vm.lifecycle !== 'ready') return [];
    const disks = vm.disks.flatMap((object) => directory.disk(object) ?? []);
    return stripeSourcesOf(vm, disks, view).map((it) => ({
      vm: vm.vm,
      name: recordName(vm.name),
      ...it,
    }));
  });
}

export function vmOutlooks(sources: Sources): (vm: VmId) => VmOutlook | null {
  const view = viewOf(sources);
  const exposureView = exposureViewOf(sources);
  const { directory, isReachable } = sources;
  return (id) => {
    const vm = directory.namespace(id);
    if (vm?.lifecycle !== 'ready') return null;
    const disks = vm.disks.flatMap((object) => directory.disk(object) ?? []);
    const isAccessible = vmAccessibility(directory, vm, isReachable).accessible;
    const isUnmirrored = [vm, ...disks].some(({ policy }) => policy.failuresToTolerate === 0);
    const exposures = isAccessible ? exposuresOf(vm, disks, exposureView) : [];
    return {
      isAccessible,
      isUnmirrored,
      exposures,
      allExposures:
        isAccessible && isUnmirrored ? exposuresOf(vm, disks, exposureView, true) : exposures,
      disks: repairsOf(view, vm),
      votes: [vm, ...disksOf(directory, vm)].flatMap(
        (record) => voteWaitOf(view, vm, record) ?? [],
      ),
    };
  };
}

/** Null: the object has the votes of its policy. */
function voteWaitOf(view: View, vm: NamespaceRecord, record: RepairableRecord): RepairWait | null {
  const { isReachable, absence } = view;
  const present = record.voters.filter(({ host, store }) => isReachable(host, store));
  if (present.length >= hostsNeeded(record.policy)) return null;
  if (!objectAccessibility(record, isReachable).accessible) return { reason: 'inaccessible' };
  const home = homeVoters(record);
  const away = home.filter(({ host, store }) => !isReachable(host, store));
  const staying = [...present, ...home.filter((one) => !away.includes(one))];
  const hasSpare = view.voters.some(({ host }) => staying.every((one) => one.host !== host));
  if (!hasSpare && (away.length > 0 || home.length < hostsNeeded(record.policy)))
    return { reason: 'host' };
  if (isLockedByAbsent(view, vm)) return { reason: 'lock' };
  const movesInMs = ({ host, store }: Seat): number =>
    Math.min(
      absence.goneInMs(host, store),
      record.retreat ? Infinity : view.retreats.dueInMs(host),
    );
  const delayMs = Math.max(0, ...away.map(movesInMs));
  return delayMs > 0 ? { reason: 'delay', delayMs } : { reason: 'turn' };
}

function isLockedByAbsent({ heartbeats, isMember }: View, vm: NamespaceRecord): boolean {
  const { holder } = vm.lock;
  return holder !== null && !heartbeats.isReachable(holder) && isMember(holder) && mayResume(vm);
}

function repairsOf(view: View, vm: NamespaceRecord): DiskRepair[] {
  return neededDisks(vm).flatMap((object) => repairOf(view, vm, object) ?? []);
}

function repairOf(view: View, vm: NamespaceRecord, object: ObjectId): DiskRepair | null {
  const { directory, isReachable } = view;
  const record = directory.disk(object);
  const stripes = record === null ? [] : stripeMargins(record, isReachable);
  const holders = stripes.sort((a, b) => a.spare - b.spare)[0]?.hosts ?? [];
  if (record === null ? directory.isDeleted(object) : holders.length >= replicaCount(record.policy))
    return null;
  // A repair needs the VM's lock too.
  const isUsable =
    record !== null &&
    [record, vm].every((one) => objectAccessibility(one, isReachable).accessible);
  const kept = keptSpare(vm, object);
  return {
    disk: `${recordName(vm.name)}/${kept ? keptName(kept) : (record?.name ?? diskName(vm, object))}`,
    copies: holders.length,
    writer: vm.lock.holder,
    progress: view.resyncReports.of(object),
    wait: isUsable
      ? withTwin(view, vm, record, waitOf(view, vm, record, holders))
      : { reason: 'inaccessible' },
  };
}

function withTwin(
  view: View,
  vm: NamespaceRecord,
  record: DiskRecord,
  wait: RepairWait | null,
): RepairWait | null {
  const { isReachable, absence, roomy } = view;
  if (wait?.reason !== 'host' && wait?.reason !== 'space') return wait;
  if (isLockedByAbsent(view, vm)) return wait;
  const isAway = ({ host, store }: Component): boolean => !isReachable(host, store);
  const away = components(record.blueprint).filter(isAway);
  const inSync = record.inSync.filter((id) => away.every((one) => one.id !== id));
  // Only the disk's writer knows its data, so a twin is promised only if the whole size fits.
  const room = { hosts: () => roomy, dataBytes: record.sizeBytes };
  const later = { ...view, ...room, isAway, isLost: isAway, isLeaving: () => false };
  if (planTwin(later, { ...record, inSync }) === null) return wait;
  const twinInMs = Math.max(...away.map(({ host, store }) => absence.goneInMs(host, store)));
  return { ...wait, twinInMs };
}

/** Null: all that the disk lacks is being copied. */
function waitOf(
  view: View,
  vm: NamespaceRecord,
  record: DiskRecord,
  holders: readonly HostId[],
): RepairWait | null {
  const { isReachable, hosts, absence } = view;
  const wanted = replicaCount(record.policy);
  const filled = view.resyncReports.of(record.id)?.components ?? [];
  const isAway = ({ host, store }: Component): boolean => !isReachable(host, store);
  const isCovered = (one: Component): boolean =>
    !isAway(one) && (record.inSync.includes(one.id) || filled.includes(one.id));
  // Twins count as one replica.
  const covered = [record.blueprint, record.next].map((layout) => {
    const whole = layout?.mirrors.filter(({ stripes }) => stripes.every(isCovered)) ?? [];
    return new Set(whole.map(({ stripes }) => stripes.map(({ host }) => host).join())).size;
  });
  if (filled.length > 0 && Math.max(...covered) >= wanted) return null;

  const all = components(record.blueprint);
  const able = [...hosts.slice(0, wanted), ...all.filter((one) => !isAway(one))].map(
    ({ host }) => host,
  );
  if (new Set([...holders, ...able]).size < wanted) return { reason: 'host' };
  const lacking = all.filter((one) => !isCovered(one));
  const homeless = lacking.filter((one) => isAway(one) && !canRebuild(view.roomy, record, one));
  if (homeless.some((one) => !canRebuild(hosts, record, one, -Infinity))) return { reason: 'host' };
  for (const { host, store } of lacking) {
    const device = view.devices.get(store);
    if (device === undefined || availableBytesOn(device) > 0) continue;
    const detail = `the device ${device.name} of ${host} is full`;
    return view.hostViews.reliefOf({ host, store }) === 'moving'
      ? { reason: 'turn', detail: `${detail}, and replicas leave it by themselves` }
      : { reason: 'space', detail };
  }
  const obstacle = view.obstacles.of(record.id);
  if (obstacle !== null)
    return { reason: obstacle.isSpace ? 'space' : 'fault', detail: obstacle.text };
  if (homeless.length > 0) return { reason: 'space', detail: 'no device has room for it' };
  if (isLockedByAbsent(view, vm))
    return {
      reason: 'lock',
      detail: `start VM ${vm.name}, or bring ${vm.lock.holder} back`,
    };
  const delayMs = Math.max(
    0,
    ...lacking.filter(isAway).map(({ host, store }) => absence.goneInMs(host, store)),
  );
  return delayMs > 0
    ? { reason: 'delay', delayMs }
    : { reason: 'turn', detail: turnText(view, vm) };
}

function turnText({ isReachable, inRepair }: View, vm: NamespaceRecord): string {
  const { holder } = vm.lock;
  if (holder !== null) return `${holder} has the VM's lock, and has not begun the copy`;
  if (isProtected(vm)) return 'the VM is left to HA until it starts or the repair delay is over';
  const host = firstReachableVoter(vm, isReachable);
  if (host === null) return 'no voter of the VM is reachable';
  const others = inRepair.get(host);
  return others === undefined
    ? `${host} has yet to begin its next attempt`
    : `${host} is repairing ${namesText(others, 3)}`;
}
