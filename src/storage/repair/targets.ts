// Chooses where a repair puts things: the device for a rebuilt replica, and the hosts that vote. These functions only
// read this host's view of the cluster; they change no record and send nothing.

import type { HostId, StoreId } from '../../model/ids.ts';
import { hostsNeeded } from '../../model/policy.ts';
import {
  type Blueprint,
  type Component,
  components,
  type DiskRecord,
  type NamespaceRecord,
  nextJoined,
  type ObjectRecord,
  type Voter,
  votersOf,
} from '../../model/record.ts';
import type { FailingReplicas } from '../disk/failing-replicas.ts';
import type { ObjectParts } from '../objects/parts.ts';
import { devicesAt, type PlacementDevice, roomOn } from '../placement/offers.ts';
import { type PlacementHost, placeAnother } from '../placement/placement.ts';
import { sitesFor } from '../placement/sites.ts';
import type { Absence } from './absence.ts';
import type { Moves } from './moves.ts';
import type { Relocations } from './relocation/relocations.ts';
import { type ChooserView, type Place, placeSuccessor } from './successor.ts';
import { wantedVoters } from './wanted-voters.ts';

export type RepairableRecord = NamespaceRecord | DiskRecord;

/** A device of a host. A voter is always named by its host's main device. */
export type Target = Pick<Component, 'host' | 'store'>;

/** What this host believes about the cluster. */
export interface ClusterView extends ChooserView, Pick<ObjectParts, 'directory' | 'exclusions'> {
  readonly absence: Absence;
  readonly relocations: Relocations;
  readonly moves: Moves;
  readonly failingReplicas: FailingReplicas;
  readonly placementHosts: (only?: HostId) => PlacementHost[];
  readonly absentVoters: () => PlacementHost[];
  readonly isStoreReachable: (host: HostId, store: StoreId) => boolean;
}

/**
 * Chooses the device on which a lost component is rebuilt. Throws `no-capacity` if there is none.
 *
 * All stripes of a replica belong on one host. So the replica's own hosts are those where another stripe is still in place, or
 * has moved already, or else the host of the failed device. If the component goes to another host, a later layout change gathers
 * the replica. It never goes to a host that has another replica, because one failure would take both.
 */
export function rebuildTarget(
  view: ClusterView,
  hosts: readonly PlacementHost[],
  record: DiskRecord,
  lost: Component,
): Place {
  const { own, others } = splitAt(record.blueprint, lost);
  const isFree = ({ host }: Target) => others.every((one) => one.host !== host);
  const siblings = own.filter((one) => isFree(one) && !view.absence.isGone(one.host, one.store));
  const canStay = isFree(lost) && mainDeviceOf(view, lost.host) !== null;
  return placeSuccessor(view, hosts, record, {
    reason: 'rebuild',
    stripes: own,
    alone: [lost],
    homes: [...new Set(hostsOf(siblings.length > 0 || !canStay ? siblings : [lost]))],
    beside: hostsOf(others),
    // A slow device stays slow.
    mayStay: !view.failingReplicas.isLate(lost.id),
  });
}

/** Whether some device could take the lost component. It is far cheaper than `rebuildTarget`, with which a test
 * compares it. The data of a thin disk is not measured, so any device that is not full and may be overcommitted counts. */
export function canRebuild(
  hosts: readonly PlacementHost[],
  { blueprint }: DiskRecord,
  lost: Component,
  sizeBytes = lost.sizeBytes,
): boolean {
  const { deviceClass, thick } = blueprint;
  const taken = hostsOf(splitAt(blueprint, lost).others);
  const needs = { stripes: 1, mayOvercommit: thick !== true, isCopy: true };
  const hasRoom = (device: PlacementDevice): boolean =>
    (deviceClass ?? device.class) === device.class && roomOn(device, needs) >= sizeBytes;
  return hosts.some(
    (one) => one.kind === 'full' && !taken.includes(one.host) && devicesAt(one).some(hasRoom),
  );
}

/** The stripes of the component's replica, and the components of all other replicas. */
function splitAt({ mirrors }: Blueprint, part: Component) {
  const own =
    mirrors.find(({ stripes }) => stripes.some(({ id }) => id === part.id))?.stripes ?? [];
  // The two mirrors of a moving stripe are one replica.
  const others = mirrors.flatMap(({ stripes }) =>
    stripes.some(({ id }, stripe) => id === own[stripe]?.id) ? [] : stripes,
  );
  return { own, others };
}

/** Chooses the successor of a voter that is gone: the host to which its data has moved, else the same host with its new
 * store, else a host that has nothing of the object yet. Throws `no-capacity` if there is none. */
export function voterTarget(
  view: ClusterView,
  record: RepairableRecord,
  vm: NamespaceRecord,
  leaving: Voter,
): Target {
  const obvious =
    mainDeviceOf(view, movedComponent(view, record)?.host) ?? mainDeviceOf(view, leaving.host);
  if (obvious !== null) return obvious;
  const preferred = votersOfSiblings(view, record, vm);
  const data = record.kind === 'disk' ? components(record.blueprint) : [];
  const used = new Set(hostsOf([...data, ...record.voters]));
  return placeAnother(view.placementHosts(), used, null, { scatterBy: vm.vm }, preferred);
}

/** The voters that the object's policy asks for. Throws `no-capacity` if there are too few hosts. */
export function targetVoters(
  view: ClusterView,
  record: RepairableRecord,
  vm: NamespaceRecord,
): Voter[] {
  return wantedVoters({
    policy: view.relocations.votingPolicy(record),
    voters: record.voters,
    joined: nextJoined(record),
    data: record.kind === 'disk' ? votingComponents(view, record) : homeOfVote(view, record),
    preferred: votersOfSiblings(view, record, vm),
    isReachable: ({ host, store }) => view.isStoreReachable(host, store),
    isLeaving: (host) => view.relocations.losesVotes(host),
    hosts: view.placementHosts(),
    absent: view.absentVoters,
    sites: sitesFor(record, view.sites),
  });
}

/** If the only voter of a namespace object is a host that no required disk needs: the voters of those disks. Otherwise
 * none. While nothing has moved, the voter is where the VM's creator wanted it. */
export function votersToJoin(view: ClusterView, vm: NamespaceRecord): Voter[] {
  const [only] = vm.voters;
  if (only === undefined || vm.voters.length > 1) return [];
  if (hostsNeeded(view.relocations.votingPolicy(vm)) > 1) return [];
  const required = vm.disks.filter((disk) => vm.optional?.includes(disk) !== true);
  const disks = required.flatMap((disk) => view.directory.disk(disk) ?? []);
  const hasMoved = [vm, ...disks].some(({ votersChanged }) => votersChanged);
  if (!hasMoved || disks.length < required.length) return [];
  const voters = disks.flatMap(votersOf);
  return voters.length > disks.length || hostsOf(voters).includes(only.host) ? [] : voters;
}

/** The one of `votersToJoin` that can take the vote now, if any. */
export function homeOfVote(view: ClusterView, vm: NamespaceRecord): Voter[] {
  const canVote = ({ host, store }: Voter) =>
    view.isStoreReachable(host, store) &&
    mainDeviceOf(view, host) !== null &&
    !view.relocations.isEvacuated(host);
  return votersToJoin(view, vm).filter(canVote).slice(0, 1);
}

/** The components whose hosts should vote. A host that is gone gets no vote for the data that it had. A host that is
 * briefly unreachable becomes a voter when it is back and reports its main device. */
export function votingComponents(view: ClusterView, record: DiskRecord): Component[] {
  return components(record.blueprint).filter(
    ({ host, store }) =>
      !view.absence.isGone(host, store) &&
      (isVoter(record, host) || mainDeviceOf(view, host) !== null),
  );
}

/** A component that has moved to a host that does not vote yet. */
export function movedComponent(view: ClusterView, record: RepairableRecord): Component | undefined {
  if (record.kind !== 'disk') return undefined;
  return components(record.blueprint).find(
    ({ host, store }) => !view.absence.isGone(host, store) && !isVoter(record, host),
  );
}

/** The host as a voter, whichever device holds its replica. Null if its main device is unavailable. */
export function mainDeviceOf(view: ClusterView, host: HostId | undefined): Target | null {
  if (host === undefined) return null;
  const found = view.placementHosts(host).find((one) => one.host === host);
  return found === undefined || view.absence.isGone(found.host, found.store) ? null : found;
}

/** The record as repair sees it: during a retreat, with the home voters. */
export function atHome<Kind extends RepairableRecord>(record: Kind): Kind {
  return record.retreat === undefined ? record : { ...record, voters: record.retreat.home };
}

export function isVoter(record: ObjectRecord, host: HostId): boolean {
  return record.voters.some((voter) => voter.host === host);
}

export function hostsOf(all: readonly { readonly host: HostId }[]): HostId[] {
  return all.map(({ host }) => host);
}

/** The voters of the VM's other objects. They are preferred, because their failure affects the VM anyway. */
function votersOfSiblings(
  view: ClusterView,
  record: ObjectRecord,
  vm: NamespaceRecord,
): ReadonlySet<HostId> {
  const objects = [vm.id, ...vm.disks].filter((object) => object !== record.id);
  const voters = objects.flatMap((object) => {
    const sibling = view.directory.get(object)?.record;
    return sibling === undefined ? [] : votersOf(sibling);
  });
  return new Set(hostsOf(voters));
}
