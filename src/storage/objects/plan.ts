// Plans the first records of a new VM: one disk object for each of its disks, and the namespace object. It chooses
// their hosts and writes nothing.

import { isError } from '../../model/errors.ts';
import type { HostKind } from '../../model/host.ts';
import {
  epoch,
  type HostId,
  objectId,
  revision,
  type StoreId,
  type VmId,
} from '../../model/ids.ts';
import { isImageName } from '../../model/images/image.ts';
import { needsOf } from '../../model/needs.ts';
import { hostsNeeded, replicaCount, type StoragePolicy } from '../../model/policy.ts';
import {
  type Blueprint,
  components,
  type DiskRecord,
  markedVoter,
  type NamespaceRecord,
} from '../../model/record.ts';
import { withinRoom } from '../../model/storage/record-room.ts';
import { isObjectDisk, isScratch, objectDisks, type VmSpec } from '../../model/vm/vm.ts';
import type { Environment } from '../../peer/environment.ts';
import type { Creation, VmPlacement } from '../api/catalog.ts';
import { devicesAt, isNearlyFull, type ReplicaShape } from '../placement/offers.ts';
import { namespaceFailures, namespaceName, pinsOf, placePinned } from '../placement/pins.ts';
import {
  blueprint,
  type Placed,
  type PlacementHost,
  placeObject,
  voterCount,
} from '../placement/placement.ts';
import { tooFewHosts } from '../placement/shortage.ts';
import { replicaRole, type Sites, siteCost } from '../placement/sites.ts';
import { stripesFor } from '../placement/stripes.ts';
import { descriptorText } from './disk-descriptor.ts';

export interface VmPlan {
  readonly namespace: NamespaceRecord;
  readonly disks: readonly DiskRecord[];
}

/** The cluster as the creating host sees it. */
export interface PlanContext extends Pick<Environment, 'self' | 'random'> {
  /** Hosts on which objects can be placed now. */
  readonly hosts: readonly PlacementHost[];
  /** Members that can be named as voters although they are down. */
  readonly absent?: readonly PlacementHost[];
  readonly members: readonly { readonly host: HostId; readonly kind: HostKind }[];
  /** Members that are not in `hosts` for lack of encryption. Unlike hosts that are down, they are not expected back. */
  readonly excluded?: ReadonlySet<HostId> | undefined;
  readonly sites: Sites;
  /** Hosts that get the first disk if they can. */
  readonly preferred?: readonly HostId[];
  /** Disks that are being created and are not in the directory yet. Their space counts as used, so that VMs created at
   * the same time are placed elsewhere. */
  readonly pendingDisks: readonly DiskRecord[];
}

/** What disks that are being created will take of a device. */
interface Reservation {
  readonly placedBytes: number;
  /** The part that counts against the free space: that of disks that are not overcommitted. */
  readonly usedBytes: number;
}

type DiskShape = StoragePolicy & ReplicaShape;
type ObjectDisk = ReturnType<typeof objectDisks>[number];

/** Throws as `placeObject` and `placePinned` do. */
export function planVm(
  context: PlanContext,
  vm: VmId,
  spec: VmSpec,
  placement: VmPlacement,
  { mayOvercommit = [], fill, isFilled = fill !== undefined }: Creation,
): VmPlan {
  // A disk at a path is no object. Its VM still has the namespace object, and with it lock and protection.
  const wanted = objectDisks(spec.disks);
  const planner = new Planner(context, vm, wanted, placement, isFilled);
  const disks = wanted.map((disk, index) => planner.disk(disk, mayOvercommit[index] ?? true));
  return { namespace: withinRoom('user', null, planner.namespace(spec, disks)), disks };
}

/** Places the objects of one VM one after another, each in the space that the earlier ones have left. */
class Planner {
  readonly #context: PlanContext;
  readonly #vm: VmId;
  readonly #wanted: readonly ObjectDisk[];
  readonly #pinOf: ReturnType<typeof pinsOf>;
  readonly #placement: VmPlacement;
  readonly #isFilled: boolean;
  readonly #reserved = new Map<StoreId, Reservation>();
  /** The voters of the first disk, which all further objects prefer. */
  #preferred: readonly HostId[];

  constructor(
    context: PlanContext,
    vm: VmId,
    wanted: readonly ObjectDisk[],
    placement: VmPlacement,
    isFilled: boolean,
  ) {
    this.#isFilled = isFilled;
    this.#context = context;
    this.#vm = vm;
    this.#preferred = context.preferred ?? [];
    this.#wanted = wanted;
    this.#placement = placement;
    const pinOf = pinsOf(
      placement,
      wanted.map((disk) => disk.name),
    );
    // A scratch disk follows its guest.
    this.#pinOf = (name) =>
      wanted.some((it) => it.name === name && isScratch(it)) ? null : pinOf(name);
    for (const disk of context.pendingDisks)
      this.#reserve(disk.blueprint, disk.overcommitted === true);
  }

  disk(disk: ObjectDisk, mayOvercommit: boolean): DiskRecord {
    const { name, policy, sizeBytes } = disk;
    const { placed, isOvercommitted } = this.#placeDisk(disk, mayOvercommit);
    if (this.#preferred.length === 0) this.#preferred = placed.voters.map((voter) => voter.host);
    const id = objectId(this.#context.random.id());
    const layout = blueprint(id, policy, sizeBytes, placed.dataHosts);
    this.#reserve(layout, isOvercommitted);
    return {
      kind: 'disk',
      id,
      vm: this.#vm,
      name,
      revision: revision(0),
      policy,
      voters: placed.voters.map(markedVoter),
      sizeBytes,
      blueprint: layout,
      inSync: components(layout).map((component) => component.id),
      fence: { epoch: epoch(0), open: 0 },
      format: 2,
      ...(isOvercommitted ? { overcommitted: true } : {}),
      ...(this.#pinOf(name) !== null ? { pinned: true } : {}),
      ...this.#gathered(name, policy, placed),
    };
  }

  namespace(spec: VmSpec, disks: readonly DiskRecord[]): NamespaceRecord {
    const { self, random, hosts, absent = [] } = this.#context;
    // The namespace object survives whatever any of the disks survives.
    const ofDisks = Math.max(0, ...disks.map((disk) => disk.policy.failuresToTolerate));
    const pin = this.#pinOf(namespaceName);
    const failuresToTolerate =
      pin === null
        ? Math.max(ofDisks, defaultFailures(spec, this.#usableMembers().length))
        : namespaceFailures(pin, ofDisks);
    const policy: StoragePolicy = { failuresToTolerate, stripes: 1 };
    // If too few hosts are reachable, repair adds the other voters once they are.
    const voters = voterCount(hostsNeeded(policy), hosts.length, absent.length);
    const possible = Math.max(ofDisks, Math.floor((voters - 1) / 2));
    const now = pin === null ? Math.min(failuresToTolerate, possible) : failuresToTolerate;
    const label = isImageName(spec.name) ? 'the image' : 'the VM';
    const placed = this.#place(namespaceName, { ...policy, failuresToTolerate: now }, 0, label);
    const optional = disks
      .filter((_, index) => this.#wanted[index]?.required === false)
      .map((disk) => disk.id);
    const needs = needsOf(spec);
    return {
      kind: 'namespace',
      id: objectId(random.id()),
      vm: this.#vm,
      name: spec.name,
      revision: revision(0),
      policy,
      voters: placed.voters.map(markedVoter),
      ...(needs.length === 0 ? {} : { needs }),
      lifecycle: 'creating',
      lock: { holder: self, epoch: epoch(1) },
      metadata: {},
      files: {
        'vm.json': JSON.stringify(spec),
        ...Object.fromEntries(disks.map((disk) => [`${disk.name}.json`, descriptorText(disk)])),
      },
      disks: disks.map((disk) => disk.id),
      ...(optional.length === 0 ? {} : { optional }),
      ...this.#gathered(namespaceName, policy, { ...placed, dataHosts: [] }),
    };
  }

  /** Overcommits only a thin disk that fits nowhere else, or an empty one that would go to a system drive or to too few sites. */
  #placeDisk(
    { name, policy, sizeBytes, media }: ObjectDisk,
    mayOvercommit: boolean,
  ): { placed: Placed; isOvercommitted: boolean } {
    const { isCopy = false } = this.#placement;
    const isThin = mayOvercommit && policy.thick !== true;
    const isEmpty = !this.#isFilled || media === 'layer';
    const whole = { ...policy, isNew: true };
    const thin = { ...whole, mayOvercommit: true, isCopy };
    const place = (shape: DiskShape, stripes = this.#stripes(name, shape, sizeBytes)) =>
      this.#place(name, { ...shape, stripes }, sizeBytes);
    try {
      // A copy gets the stripes with which it is sure to fit. An empty disk only needs devices that are large enough.
      const placed = place(whole, this.#stripes(name, isThin && isEmpty ? thin : whole, sizeBytes));
      const hasSites = this.#context.sites.map().members.size > 1;
      if (isThin && isEmpty && (hasSites || onSystemDrives(placed) > 0)) {
        const other = place(thin);
        if (this.#isBetter(other, placed, policy)) return { placed: other, isOvercommitted: true };
      }
      return { placed, isOvercommitted: false };
    } catch (error) {
      if (!isThin || !isError(error, 'no-capacity')) throw error;
      return { placed: place(thin), isOvercommitted: true };
    }
  }

  #stripes(name: string, shape: DiskShape, sizeBytes: number): number {
    const chosen = this.#pinOf(name)?.hosts.slice(0, replicaCount(shape));
    const hosts = this.#hosts().filter(({ host }) => chosen?.includes(host) ?? true);
    return stripesFor(shape, sizeBytes, hosts);
  }

  /** Whether the first placement is spread better over the sites than the second, on devices on which the disk could be
   * filled, or uses fewer system drives. It must use no device that is nearly full. */
  #isBetter(placed: Placed, other: Placed, policy: StoragePolicy): boolean {
    const costOf = ({ dataHosts }: Placed): number =>
      siteCost(
        this.#context.sites,
        dataHosts.map(({ host }) => host),
        replicaRole(policy),
      );
    const isSpreadBetter =
      costOf(placed) < costOf(other) && placed.dataHosts.every(({ isTooSmall }) => !isTooSmall);
    const stores = placed.dataHosts.flatMap((offer) => offer.stores ?? []);
    const devices = this.#context.hosts.flatMap(devicesAt);
    return (
      (isSpreadBetter || onSystemDrives(placed) < onSystemDrives(other)) &&
      !devices.some((device) => stores.includes(device.store) && isNearlyFull(device))
    );
  }

  #hosts(): PlacementHost[] {
    return this.#context.hosts.map((host) => withReserved(host, this.#reserved));
  }

  #place(name: string, policy: DiskShape, sizeBytes: number, label = name): Placed {
    const hosts = this.#hosts();
    const { members, excluded, absent } = this.#context;
    const pin = this.#pinOf(name);
    if (pin === null) {
      const { allowDegraded, toleratesOutage, offersDegraded = true } = this.#placement;
      const isOutage = lacksHosts(policy, hosts, this.#usableMembers());
      const isTolerated = isOutage && hosts.length > policy.failuresToTolerate;
      // An outage is a reason to refuse only a disk. The namespace object is placed after the disks.
      const mayLack = toleratesOutage === true || name === namespaceName;
      const isDegraded = allowDegraded === true || (mayLack && isTolerated);
      if (isOutage && !isDegraded) {
        const option =
          ', or use `--allow-degraded`: the VM then gets the rest of its replicas and votes when they return';
        throw tooFewHosts(
          label,
          policy,
          hosts,
          `Bring back the missing hosts${offersDegraded ? option : ''}.`,
        );
      }
      const feasible = allowDegraded || toleratesOutage ? withinDevices(policy, hosts) : policy;
      const shape = { ...feasible, scatterBy: this.#vm };
      return placeObject(shape, sizeBytes, hosts, this.#preferred, label, isDegraded, absent);
    }
    return placePinned(name, pin, policy, sizeBytes, hosts, members, excluded);
  }

  #usableMembers(): PlanContext['members'] {
    const { members, excluded } = this.#context;
    return members.filter(({ host }) => excluded?.has(host) !== true);
  }

  #reserve(layout: Blueprint, isOvercommitted: boolean): void {
    for (const { store, sizeBytes } of components(layout)) {
      const { placedBytes = 0, usedBytes = 0 } = this.#reserved.get(store) ?? {};
      this.#reserved.set(store, {
        placedBytes: placedBytes + sizeBytes,
        usedBytes: usedBytes + (isOvercommitted ? 0 : sizeBytes),
      });
    }
  }

  /** Marks an object that its creator has pinned to worse sites than it could have, so that repair leaves it there. */
  #gathered(
    name: string,
    policy: StoragePolicy,
    { dataHosts, voters }: Placed,
  ): { gathered?: true } {
    const { sites } = this.#context;
    const hostsOf = (places: Placed['voters' | 'dataHosts']) => places.map(({ host }) => host);
    const placement = { policy, replicas: hostsOf(dataHosts), voters: hostsOf(voters) };
    const couldSpread =
      sites.couldSpread(placement, 'replicas') || sites.couldSpread(placement, 'votes');
    return this.#pinOf(name) !== null && couldSpread ? { gathered: true } : {};
  }
}

const onSystemDrives = ({ dataHosts }: Placed) => dataHosts.filter((it) => it.isLastChoice).length;

/** Whether the policy needs members that are down: as voters, or for extra replicas, which a witness cannot hold. */
function lacksHosts(
  policy: StoragePolicy,
  up: PlanContext['members'],
  members: PlanContext['members'],
): boolean {
  const { replicas = 0 } = policy;
  const full = (hosts: typeof up) => hosts.filter(({ kind }) => kind === 'full').length;
  if (members.length < hostsNeeded(policy)) return false;
  return up.length < hostsNeeded(policy) || (full(up) < replicas && full(members) >= replicas);
}

/** Leaves out the extra replicas of hosts that have no working device of the policy's class. Repair adds them later. */
function withinDevices(policy: StoragePolicy, hosts: PlanContext['hosts']): StoragePolicy {
  const { replicas, deviceClass, failuresToTolerate } = policy;
  if (replicas === undefined || deviceClass === undefined) return policy;
  const able = hosts.filter(
    (host) => host.kind === 'full' && devicesAt(host).some((it) => it.class === deviceClass),
  ).length;
  return able > failuresToTolerate && able < replicas ? { ...policy, replicas: able } : policy;
}

/** How many failures the namespace object tolerates by default: one, if the cluster has enough hosts for that. With a
 * disk at a path or on Ceph always one: such a disk outlives any host, and the cluster may get more hosts. The same goes
 * for the cluster address. */
function defaultFailures({ disks, clusterAddress }: VmSpec, memberCount: number): number {
  if (!disks.every(isObjectDisk) || clusterAddress !== undefined) return 1;
  return Math.min(1, Math.floor((memberCount - 1) / 2));
}

/** The host as it is when this many bytes are reserved on its devices. */
function withReserved(
  host: PlacementHost,
  reserved: ReadonlyMap<StoreId, Reservation>,
): PlacementHost {
  const less = <Space extends Pick<PlacementHost, 'store' | 'freeBytes' | 'placedBytes'>>(
    space: Space,
  ): Space => {
    const taken = reserved.get(space.store);
    if (taken === undefined) return space;
    const { freeBytes, placedBytes = 0 } = space;
    return {
      ...space,
      freeBytes: freeBytes - taken.usedBytes,
      placedBytes: placedBytes + taken.placedBytes,
    };
  };
  const { devices } = host;
  return { ...less(host), ...(devices === undefined ? {} : { devices: devices.map(less) }) };
}
