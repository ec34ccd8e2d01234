// Implements `StorageRelocation`: orders the relocations that bring a VM's replicas to its host, and reports on
// evacuations and drains.

import { layoutComponents } from '../../../model/disk-copies.ts';
import { asHoldfastError, HoldfastError } from '../../../model/errors.ts';
import type { HostId, VmId } from '../../../model/ids.ts';
import { limits } from '../../../model/limits.ts';
import { hostsNeeded, type StoragePolicy } from '../../../model/policy.ts';
import {
  type DiskRecord,
  homeVoters,
  type NamespaceRecord,
  votersOf,
} from '../../../model/record.ts';
import { inheritedPolicy } from '../../../model/snapshots/dependence.ts';
import { yieldsToShrinking } from '../../../model/storage/shrinking.ts';
import { counted } from '../../../model/text/counted.ts';
import { isScratch, objectDisks, specOf } from '../../../model/vm/vm.ts';
import type { StorageRelocation } from '../../api/relocation.ts';
import { objectAccessibility } from '../../directory/accessibility.ts';
import { listedVm, requireVm } from '../../directory/directory.ts';
import { isSupported } from '../../directory/needs.ts';
import { isStranded } from '../../directory/stranded-items.ts';
import { devicesAt, type PlacementDevice } from '../../placement/offers.ts';
import { fillableOf } from '../../placement/refit.ts';
import { objectName } from '../steps.ts';
import { placeSuccessor } from '../successor.ts';
import type { RepairableRecord } from '../targets.ts';
import { atHome } from '../targets.ts';
import { Balancer } from './balancer.ts';
import type { RelocationContext } from './context.ts';
import { isAnyHostAway } from './drain-plan.ts';
import { replicasOn } from './drain-report.ts';
import { stuckUnencrypted } from './exclusion-report.ts';
import { replicaMoves } from './move-report.ts';
import { keepsSites, replicasOf } from './rules.ts';

export function createRelocation(context: RelocationContext): {
  api: StorageRelocation;
  balancer: Balancer;
} {
  const balancer = new Balancer(context);
  context.peer.serve('storage.failedMoves', () => context.relocations.failures());
  context.peer.serve('storage.orders', () => context.relocations.orders());
  const api: StorageRelocation = {
    replicasOn: (store, isForRelief) =>
      replicasOn(isForRelief ? belowNearFull(context) : context, store),
    stuckUnencrypted: () => stuckUnencrypted(context),
    exclusionText: () => context.exclusions.text(),
    relocateReplicasTo: async (vm, host) => relocateReplicasTo(context, vm, host),
    gatherScratchDisks: (vm) => gatherScratchDisks(context, vm),
    dataOn: (host) => dataOn(context, host),
    evacuationProblem: (host) => evacuationProblem(context, host),
    replicaMoves: () => replicaMoves(context),
    balanceDisks: (request) => balancer.request(request),
  };
  return { api, balancer };
}

/** The cluster as if a device were full when it is nearly full. */
function belowNearFull(context: RelocationContext): RelocationContext {
  const lowered = (device: PlacementDevice): PlacementDevice => ({
    ...device,
    fullAtPercent: Math.min(limits.nearFullAtPercent, device.fullAtPercent ?? 100),
  });
  const placementHosts = () =>
    context.placementHosts().map((host) => ({ ...host, devices: devicesAt(host).map(lowered) }));
  return { ...context, placementHosts };
}

function relocateReplicasTo(context: RelocationContext, id: VmId, host: HostId): void {
  const { directory, peer } = context;
  const vm = requireVm(directory, id, peer.self);
  if (vm.lock.holder !== peer.self) {
    throw new HoldfastError('not-running', `VM ${vm.name} is not running on ${peer.self}`);
  }
  const problems: string[] = [];
  for (const record of vm.disks.flatMap((disk) => directory.disk(disk) ?? [])) {
    try {
      context.exclusions.explaining(() => relocateReplicaTo(context, record, host));
    } catch (error) {
      problems.push(`${objectName(record, vm)}: ${asHoldfastError(error).message}`);
    }
  }
  if (problems.length > 0) throw new HoldfastError('conflict', problems.join('; '));
}

function gatherScratchDisks(context: RelocationContext, id: VmId): boolean {
  const { directory, peer } = context;
  const vm = requireVm(directory, id, peer.self);
  const scratch = (specOf(vm).disks ?? []).filter(isScratch).map(({ name }) => name);
  const away = vm.disks
    .flatMap((disk) => directory.disk(disk) ?? [])
    .filter(({ name }) => scratch.includes(name))
    .filter((record) => replicasOf(record).some(({ host }) => host !== peer.self));
  for (const record of away) {
    try {
      relocateReplicaTo(context, record, peer.self);
    } catch (error) {
      if (!(error instanceof HoldfastError)) throw error; // it is moving, or there is no space now
    }
  }
  return away.length === 0;
}

/** The replica on the host with the largest provisioned share leaves. */
function relocateReplicaTo(context: RelocationContext, record: DiskRecord, to: HostId): void {
  const { sites, relocations, spaceOf } = context;
  const replicas = replicasOf(record);
  if (replicas.some(({ host }) => host === to)) return;
  const hosts = context.placementHosts();
  const shareOf = (name: HostId) => {
    const { placedBytes = 0, totalBytes = 0 } = hosts.find(({ host }) => host === name) ?? {};
    return placedBytes / Math.max(1, totalBytes);
  };
  const [leaving] = replicas
    .filter(({ host }) => keepsSites(sites, record, host, to))
    .sort((a, b) => shareOf(b.host) - shareOf(a.host));
  if (leaving === undefined) {
    throw new HoldfastError('conflict', `it is pinned to other sites than that of ${to}`);
  }
  const target = hosts.filter(({ host }) => host === to);
  const place = placeSuccessor(context, target, record, { ...leaving, reason: 'locality' });
  const stripes = leaving.stripes.map((one, at) => ({
    ...one,
    host: to,
    store: place.stores[at] ?? place.store,
  }));
  const presentBytes = Math.min(record.sizeBytes, fillableOf(record.blueprint, spaceOf));
  // A refit would move the replica back.
  if (fillableOf({ ...record.blueprint, mirrors: [{ stripes }] }, spaceOf) < presentBytes)
    throw new HoldfastError('no-capacity', `the devices of ${to} are too small for it`);
  relocations.order({
    disk: record.id,
    from: leaving.stripes.map(({ id }) => id),
    to: { host: to, stores: place.stores },
    why: 'locality',
    ...(place.record.overcommitted && { isOvercommitted: true }),
  });
}

function* recordsOn({ directory, isStoreReachable }: RelocationContext, name: HostId) {
  for (const { record } of directory.entries()) {
    if (record.kind === 'tombstone') continue;
    const hasVote = [...votersOf(record), ...homeVoters(record)].some(({ host }) => host === name);
    const hasReplica =
      record.kind === 'disk' && layoutComponents(record).some(({ host }) => host === name);
    if ((hasVote || hasReplica) && !isStranded(directory, record, isStoreReachable))
      yield { record, hasVote, hasReplica };
  }
}

function dataOn(context: RelocationContext, host: HostId): ReturnType<StorageRelocation['dataOn']> {
  const count = { replicas: 0, votes: 0 };
  for (const { hasReplica, hasVote } of recordsOn(context, host)) {
    count.replicas += Number(hasReplica);
    count.votes += Number(hasVote);
  }
  return count;
}

function evacuationProblem(context: RelocationContext, host: HostId): string | null {
  if (!context.relocations.isEvacuated(host)) return null;
  const { directory } = context;
  // A removed VM that cannot leave gives way, unless a host is away.
  const isAnyAway = isAnyHostAway(context.members(), context.workingHosts());
  for (const { record } of recordsOn(context, host)) {
    const vm = isAnyAway ? directory.namespace(record.vm) : listedVm(directory, record.vm);
    const problem = vm === null ? null : obstacleOf(context, record, vm);
    if (vm !== null && problem !== null) return `${objectName(record, vm)}: ${problem}`;
  }
  return null;
}

function obstacleOf(
  context: RelocationContext,
  record: RepairableRecord,
  vm: NamespaceRecord,
): string | null {
  const { relocations, isStoreReachable, peer } = context;
  const { holder } = vm.lock;
  if (!isSupported(record)) return 'it needs a newer release';
  if (!objectAccessibility(record, isStoreReachable).accessible) return 'it is inaccessible';
  if (holder !== null && !peer.isConnected(holder)) {
    return `${holder}, which holds its lock, is unreachable`;
  }
  const staying = context.placementHosts().filter(({ host }) => !relocations.isEvacuated(host));
  const hasSuccessor = staying.some(({ host }) =>
    homeVoters(record).every((one) => one.host !== host),
  );
  const needed = hostsNeeded(comingPolicy(context, record, vm));
  const isStuck = record.nextVoters === undefined && !hasSuccessor && staying.length < needed;
  if (relocations.hasLeavingVoter(atHome(record)) && isStuck) {
    const text = `it needs ${counted(needed, 'host')}, and no other host is reachable`;
    return [text, context.exclusions.text() ?? []].flat().join('; ');
  }
  try {
    const isLowered = needed < hostsNeeded(record.policy);
    const plan = record.kind === 'disk' && !isLowered ? context.moves.planRequired(record) : null;
    // Only the disk's writer measures its data, and so knows whether that fits.
    const obstacle = plan && context.obstacles.of(record.id);
    return obstacle?.isSpace === true ? obstacle.text : null;
  } catch (error) {
    return asHoldfastError(context.exclusions.explained(error)).message;
  }
}

/** The policy that the object is to meet once repair has passed on those of the disks and the namespace object. */
function comingPolicy(
  { relocations }: RelocationContext,
  record: RepairableRecord,
  vm: NamespaceRecord,
): StoragePolicy {
  const voting = relocations.votingPolicy(vm);
  if (record.kind === 'namespace') return voting;
  const spec = specOf(vm);
  const disk = objectDisks(spec.disks ?? []).find(({ name }) => name === record.name);
  const namespace = yieldsToShrinking(spec, vm.policy) ? voting : vm.policy;
  return (disk && inheritedPolicy(spec, disk, namespace)) ?? record.policy;
}
