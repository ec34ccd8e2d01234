// Describes the cluster for a rehearsal, which runs outside the daemon. It extends the snapshot of what-if.

import type { HaHostView, RunningVm } from '../../../ha/api.ts';
import { type SnapshotVm, takeSnapshot } from '../../../ha/capacity/snapshot.ts';
import type { Target } from '../../../ha/placement/placement.ts';
import { roomOf, totalBytes } from '../../../model/ha/footprint.ts';
import { timings as defaultTimings, timingNames } from '../../../model/limits.ts';
import { networksOf } from '../../../model/network/guest-networks.ts';
import { isPrivateBridge } from '../../../model/network/private-networks.ts';
import { added, asksForDevices, type PoolCounts } from '../../../model/passthrough/counts.ts';
import { requestsOf } from '../../../model/passthrough/requests.ts';
import {
  hasPartialReplicas,
  hasSecondPath,
  hasVoteRetreat,
  isDisarmed,
  preferredSiteOf,
} from '../../../model/settings/settings.ts';
import { timingProfileOf } from '../../../model/settings/timing-profile.ts';
import { unmetRequirement } from '../../../model/vm/capabilities.ts';
import { settingValue } from '../../../model/vm/settings/values.ts';
import { objectDisks, pathDisks, rulesOf } from '../../../model/vm/vm.ts';
import { forEachOf, type Work } from '../../../ports/slices.ts';
import type { ClusterModel, ModelHost, ModelVm } from '../../../schema/cluster/model.ts';
import { diskWithoutLock } from '../../../storage/api/path-writer-lists.ts';
import { sortedByName } from '../../name-order.ts';
import type { VmContext } from '../../services/vm/context.ts';
import { isOnHaNetwork } from '../../services/vm/views.ts';
import { snapshotSource } from './snapshot-source.ts';

export function* clusterModel(context: VmContext): Work<ClusterModel> {
  const { settings, timings } = context;
  const hosts = hostsOf(context);
  const up = new Set<string | null>(hosts.filter(({ isUp }) => isUp).map(({ name }) => name));
  const snapshot = yield* takeSnapshot(snapshotSource(context));
  const vms: ModelVm[] = [];
  const guests = context.ha.hosts().flatMap(({ running }) => running.filter(asksForDevices));
  yield* forEachOf(snapshot.vms, (one) => {
    const vm = vmOf(context, one, snapshot.targets, guests);
    if (vm !== null) vms.push(up.has(vm.host) ? vm : { ...vm, host: null });
  });
  const pools = poolsOf(vms, guests);
  const preferredSite = preferredSiteOf(settings);
  const changed = timingNames.filter(
    (name) => timings[`${name}Ms`] !== defaultTimings[`${name}Ms`],
  );
  return {
    name: context.cluster,
    master: context.ha.master(),
    isDisarmed: isDisarmed(settings, context.clock.wallTime()),
    admission: settings.get('admission'),
    timingProfile: timingProfileOf(settings),
    ...((hasSecondPath(settings) || context.hasTwoNetworks()) && {
      secondPath: hasSecondPath(settings),
    }),
    ...(preferredSite !== null && { preferredSite }),
    voteRetreat: hasVoteRetreat(settings),
    partialReplicas: hasPartialReplicas(settings),
    timingsMs: Object.fromEntries(changed.map((name) => [name, timings[`${name}Ms`]])),
    ...(pools.length > 0 && { pools }),
    hosts: sortedByName(hosts),
    vms: sortedByName(vms),
  };
}

function poolsOf(
  vms: readonly ModelVm[],
  guests: readonly RunningVm[],
): NonNullable<ClusterModel['pools']> {
  const requests = vms.flatMap((vm) => [
    ...requestsOf(vm),
    ...requestsOf({ pci: vm.nextPci ?? [] }),
  ]);
  const buses = new Map(requests.map(({ pool, bus }) => [pool, bus]));
  const pools = [...buses].map(([name, bus]) => {
    const users = guests.filter(({ passedDevices = [] }) =>
      passedDevices.some(({ pool, address }) => pool === name && address !== null),
    );
    const areKilled = users.length > 0 && users.every(({ endsAtDeadline }) => endsAtDeadline);
    return { name, bus, reachesOutside: bus === 'pci' && areKilled };
  });
  return sortedByName(pools);
}

/** A host does not offer the devices that its guests have for optional requests. */
function poolDevicesOf({ offer, running }: HaHostView): PoolCounts | undefined {
  return running
    .flatMap(({ passedDevices = [] }) => passedDevices)
    .filter(({ isOptional, address }) => isOptional && address !== null)
    .reduce((counts, { pool }) => added(counts, { [pool]: 1 }), offer?.poolDevices);
}

function hostsOf({ ha, storage, timings, isWitness, fenceAgents }: VmContext): ModelHost[] {
  const stores = new Map(storage.hosts().map((it) => [it.host, it]));
  return ha.hosts().map((view) => {
    const { host, cpus } = view;
    const store = stores.get(host);
    const poolDevices = poolDevicesOf(view);
    return {
      name: host,
      kind: isWitness(host) ? 'witness' : 'full',
      site: store?.site ?? null,
      isUp: isOnHaNetwork(view, timings) && store?.reachable === true && store.store !== 'failed',
      isDraining: view.drain !== undefined,
      capacity: { cpus, memoryBytes: totalBytes(roomOf(view)) },
      accelerator: view.offer?.accelerator ?? null,
      ...(poolDevices && { poolDevices }),
      ...(fenceAgents.works(host) && { hasFenceAgent: true }),
    };
  });
}

/** Null if the VM has been removed since the snapshot. */
function vmOf(
  { storage }: VmContext,
  one: SnapshotVm,
  targets: readonly Target[],
  guests: readonly RunningVm[],
): ModelVm | null {
  const { vm, name, host, isProtected, quorums, requires } = one;
  const view = storage.vm(vm);
  if (view === null) return null;
  const { cpus, memoryBytes } = view.activeSpec;
  const guest = guests.find((it) => it.vm === vm);
  const { usb } = guest ?? one;
  const nextPci = one.pci ?? [];
  const pci = host === null ? nextPci : (guest?.pci ?? []);
  // A private network has no cable of its own that a rehearsal could pull.
  const networks = networksOf(view.activeSpec.nics)
    .filter(({ bridge }) => !isPrivateBridge(bridge))
    .map(({ bridge, vlan }) => ({ bridge, vlan }));
  const unlocked = host && diskWithoutLock(storage, vm, view.spec, host);
  const path = unlocked ?? pathDisks(view.spec.disks).find(({ unfenced }) => !unfenced);
  const disks = objectDisks(view.spec.disks);
  const objects = storage.objects(vm).map((object) => ({
    disk: object.kind === 'disk' ? object.name : null,
    partOf: disks.find((disk) => disk.name === object.name)?.of ?? null,
    failuresToTolerate: object.policy.failuresToTolerate,
    replicas: [...new Set(object.components.map((it) => it.host))],
    voters: object.homeVoters ?? object.voters,
    isPinned: storage.isGathered(object.object),
  }));
  return {
    // Two sides of a partition may each have created a VM of this name.
    name: storage.vmsNamed(name).length > 1 ? vm : name,
    host,
    isProtected,
    size: { cpus, memoryBytes },
    nextSize: { cpus: one.cpus, memoryBytes: one.memoryBytes },
    rules: rulesOf(one),
    unsuitableHosts: targets.flatMap((target) => {
      const lacksDisk = one.lacksDisk !== undefined && target.host !== host;
      const lacks = lacksDisk ? 'its disk at a path' : unmetRequirement(requires, target.offer);
      return lacks === null ? [] : { host: target.host, lacks };
    }),
    ...(networks.length > 0 && { networks }),
    ...(settingValue(view.spec, 'whenNetworkFails') === 'stay' && { staysWhenNetworkFails: true }),
    ...(pci.length > 0 && { pci: [...pci] }),
    ...(pci.join() !== nextPci.join() && { nextPci: [...nextPci] }),
    ...(usb && { usb: [...usb] }),
    usesCeph: requires?.images !== undefined,
    ...(path && { fencedPath: { disk: path.name, hasLock: !unlocked } }),
    objects: objects.filter(({ disk }) => quorums.some((it) => it.disk === disk)),
    quorums,
  };
}
