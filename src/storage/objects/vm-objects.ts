// Makes and removes the objects of a VM. Both take several steps under the VM's lock, in an order that leaves nothing
// half-made: the namespace object is made first, names all that is to be made, and is removed last. A host that finds a
// VM that is not `ready` and has a free lock removes what is there.

import { asHoldfastError, HoldfastError, isError } from '../../model/errors.ts';
import type { HostKind } from '../../model/host.ts';
import {
  epoch,
  type HostId,
  type ObjectId,
  objectId,
  revision,
  type StoreId,
  type VmId,
  vmId,
} from '../../model/ids.ts';
import type { JsonValue } from '../../model/json.ts';
import type { Timings } from '../../model/limits.ts';
import type { StoragePolicy } from '../../model/policy.ts';
import { protectionOf, shallRun } from '../../model/protection.ts';
import {
  type Blueprint,
  components,
  type DiskRecord,
  isQuorum,
  type NamespaceRecord,
  type ObjectRecord,
  type Voter,
  type Voting,
  votingOf,
} from '../../model/record.ts';
import { objectDisks, pathDisks, type VmSpec } from '../../model/vm/vm.ts';
import type { Peer } from '../../peer/peer.ts';
import type { Clock, Timer } from '../../ports/clock.ts';
import type { Log } from '../../ports/log.ts';
import type { Random } from '../../ports/random.ts';
import type { Creation, VmPlacement } from '../api/storage.ts';
import type { CreateComponent } from '../block/messages.ts';
import type { Directory } from '../directory/directory.ts';
import type { Records } from '../directory/records.ts';
import type { LeaseHolder } from '../lock/holder.ts';
import type { Locks } from '../lock/locks.ts';
import { namespaceFailures, namespaceName, pinsOf, placePinned } from '../placement/pins.ts';
import { blueprint, type Placed, type PlacementHost, placeObject } from '../placement/placement.ts';
import type { Sites } from '../placement/sites.ts';
import { descriptorText } from './disk-descriptor.ts';

const createTimeoutMs = 5000;
/** Pause after a failed attempt to remove a VM that was left half-made or half-removed. */
const removeAgainMs = 60_000;

export interface VmObjects {
  create(spec: VmSpec, placement: VmPlacement, creation: Creation): Promise<VmId>;
  remove(vm: VmId): Promise<void>;
  start(): void;
  stop(): void;
}

export function createVmObjects(options: {
  readonly peer: Peer;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly timings: Timings;
  readonly directory: Directory;
  /** Resolves when the directory has what other hosts know. */
  readonly caughtUp: () => Promise<void>;
  /** Resolves when the directory has what all members know of these objects; rejects if one does not answer. */
  readonly learnFromAll: (objects: readonly ObjectId[]) => Promise<void>;
  readonly records: Records;
  readonly locks: Locks;
  readonly holder: LeaseHolder;
  readonly placementHosts: () => PlacementHost[];
  readonly members: () => readonly { readonly host: HostId; readonly kind: HostKind }[];
  readonly sites: Sites;
  readonly isReachable: (host: HostId, store: StoreId) => boolean;
  /** The voter does not come back, as far as can be told. */
  readonly isGone: (voter: Voter) => boolean;
  /** The voter was removed from the cluster: nobody hears it any more, for good. */
  readonly isRemoved: (voter: Voter) => boolean;
  /** The voter's host answers with another store: nobody votes under the old name, unless the old disk is put back. */
  readonly isReplaced: (voter: Voter) => boolean;
}): VmObjects {
  const { peer, clock, random, log, directory, records, locks } = options;
  const names = new Set<string>();
  const cleaning = new Set<VmId>();
  /** VMs that some host is making or removing, and since when this host knows. */
  const unready = new Map<VmId, number>();
  /** There may be disks left of VMs that are removed. */
  let hasOrphans = true;
  let timer: Timer | null = null;

  function noticeLifecycle(record: ObjectRecord, previous: ObjectRecord | null): void {
    if (directory.isRemoved(record.vm)) hasOrphans = true;
    if (record.kind === 'namespace' && isUnfinished(record)) {
      if (!unready.has(record.vm)) unready.set(record.vm, clock.now());
    }
    // The tombstone of a disk says nothing: the VM exists until its namespace object is gone.
    else if (record.kind === 'namespace' || previous?.kind === 'namespace')
      unready.delete(record.vm);
  }

  for (const record of directory.namespaces()) noticeLifecycle(record, null);
  directory.onChange(noticeLifecycle);

  /** Disks of VMs that are being made, which the directory may not have yet. Their space counts as used, so that VMs
   * made at the same time are placed elsewhere. */
  const begun = new Map<VmId, readonly DiskRecord[]>();

  function plan(
    spec: VmSpec,
    placement: VmPlacement,
    vm: VmId,
  ): { namespace: NamespaceRecord; disks: DiskRecord[] } {
    const hosts = options.placementHosts();
    // A disk at a path is no object. Its VM still has the namespace object, and with it lock and protection.
    const wanted = objectDisks(spec.disks);
    const pinOf = pinsOf(
      placement,
      wanted.map((disk) => disk.name),
    );
    const used = new Map<StoreId, number>();
    const use = (tree: Blueprint) => {
      for (const { store, sizeBytes } of components(tree)) {
        used.set(store, (used.get(store) ?? 0) + sizeBytes);
      }
    };
    for (const disk of [...begun.values()].flat()) {
      if (directory.disk(disk.id) === null) use(disk.blueprint);
    }
    let together: readonly HostId[] = [];
    const place = (name: string, policy: StoragePolicy, sizeBytes: number): Placed => {
      const free = hosts.map((host) => withUsed(host, used));
      const pin = pinOf(name);
      if (pin === null) return placeObject(policy, sizeBytes, free, together);
      return placePinned(name, pin, policy, sizeBytes, free, options.members());
    };
    /** Notes what its maker has put at fewer sites than it could be at. */
    const chosen = (name: string, { dataHosts, voters }: Placed) => {
      const hostsOf = (places: Placed['voters' | 'dataHosts']) => places.map(({ host }) => host);
      const isGathered =
        options.sites.couldSpread(hostsOf(dataHosts), 'data') ||
        options.sites.couldSpread(hostsOf(voters), 'votes');
      return pinOf(name) !== null && isGathered ? { gathered: true as const } : {};
    };
    const disks = wanted.map((disk): DiskRecord => {
      const placed = place(disk.name, disk.policy, disk.sizeBytes);
      if (together.length === 0) together = placed.voters.map((voter) => voter.host);
      const id = objectId(random.id());
      const tree = blueprint(id, disk.policy, disk.sizeBytes, placed.dataHosts);
      use(tree);
      return {
        kind: 'disk',
        id,
        vm,
        name: disk.name,
        revision: revision(0),
        policy: disk.policy,
        voters: placed.voters,
        sizeBytes: disk.sizeBytes,
        blueprint: tree,
        inSync: components(tree).map((component) => component.id),
        fence: { epoch: epoch(0), open: 0 },
        ...chosen(disk.name, placed),
      };
    });
    // The namespace object survives whatever any of the disks survives.
    const ofDisks = Math.max(0, ...wanted.map((disk) => disk.policy.failuresToTolerate));
    const pin = pinOf(namespaceName);
    const failuresToTolerate =
      pin === null ? Math.max(ofDisks, usualFailures(spec)) : namespaceFailures(pin, ofDisks);
    const policy: StoragePolicy = { failuresToTolerate, stripes: 1 };
    // If too few hosts are within reach, repair adds the other voters once they are.
    const possible = Math.max(ofDisks, Math.floor((hosts.length - 1) / 2));
    const now = pin === null ? Math.min(failuresToTolerate, possible) : failuresToTolerate;
    const placed = place(namespaceName, { ...policy, failuresToTolerate: now }, 0);
    const optional = disks
      .filter((_, index) => wanted[index]?.required === false)
      .map((disk) => disk.id);
    const namespace: NamespaceRecord = {
      kind: 'namespace',
      id: objectId(random.id()),
      vm,
      name: spec.name,
      revision: revision(0),
      policy,
      voters: placed.voters,
      lifecycle: 'creating',
      lock: { holder: peer.self, epoch: epoch(1) },
      metadata: {},
      files: {
        'vm.json': JSON.stringify(spec),
        ...Object.fromEntries(disks.map((disk) => [`${disk.name}.json`, descriptorText(disk)])),
      },
      disks: disks.map((disk) => disk.id),
      ...(optional.length === 0 ? {} : { optional }),
      ...chosen(namespaceName, placed),
    };
    return { namespace, disks };
  }

  /** How many failures the namespace object tolerates by default: one, if the cluster has enough hosts for that. With a
   * disk at a path always one: such a disk outlives any host, and the cluster may get more hosts. */
  function usualFailures({ disks }: VmSpec): number {
    if (pathDisks(disks).length > 0) return 1;
    return Math.min(1, Math.floor((options.members().length - 1) / 2));
  }

  function assertNameFree(name: string): void {
    const [other] = directory.named(name);
    if (other === undefined && !names.has(name)) return;
    const state =
      other === undefined || other.lifecycle === 'creating' ? ' (it is being made)' : '';
    throw new HoldfastError('name-in-use', `There is a VM named ${name} already${state}`);
  }

  /** Another host may have been asked for a VM of this name at the same moment. One of the two gives up. */
  function assertNameOurs({ vm, name }: NamespaceRecord): void {
    const isAhead = (other: NamespaceRecord) => other.lifecycle === 'ready' || other.vm < vm;
    if (directory.named(name).some((other) => other.vm !== vm && isAhead(other))) {
      throw new HoldfastError('name-in-use', `Another VM named ${name} was made at the same time`);
    }
  }

  async function makeComponents(disk: DiskRecord): Promise<void> {
    await Promise.all(
      components(disk.blueprint).map((component) => {
        const request: CreateComponent = {
          component: component.id,
          object: disk.id,
          sizeBytes: component.sizeBytes,
          store: component.store,
          ...(disk.policy.thick === true ? { thick: true } : {}),
        };
        return peer.ask(
          component.host,
          'component.create',
          request as unknown as JsonValue,
          createTimeoutMs,
        );
      }),
    );
  }

  async function create(spec: VmSpec, placement: VmPlacement, creation: Creation): Promise<VmId> {
    await options.caughtUp(); // a host that has just been started knows few names
    assertNameFree(spec.name);
    const { namespace, disks } = plan(spec, placement, creation.vm ?? vmId(random.id()));
    const { vm } = namespace;
    names.add(spec.name);
    begun.set(vm, disks);
    locks.busy(vm, true);
    try {
      await records.create(namespace);
      await locks.holdNew(namespace);
      for (const disk of disks) {
        await makeComponents(disk);
        await records.create(disk);
      }
      if (creation.fill !== undefined) {
        assertNameOurs(namespace); // before the long part
        await creation.fill(vm, namespace.lock.epoch);
      }
      assertNameOurs(namespace);
      await records.changeNamespace(vm, (current) => {
        // Another host finished this very change, and somebody may have the lock by now.
        if (current.lifecycle === 'ready') return current;
        // While this host was cut off, another one found the VM half-made and began to remove it.
        if (current.lock.epoch !== namespace.lock.epoch || current.lifecycle !== 'creating') {
          throw new HoldfastError('conflict', `VM ${spec.name} was removed while it was made`);
        }
        return {
          ...current,
          lifecycle: 'ready',
          lock: { ...current.lock, holder: null },
        };
      });
      letGo(vm);
      return vm;
    } catch (error) {
      // Gives up the lease: if this host can not clean up, others must be able to.
      options.holder.drop(vm);
      const isMade = await undoCreation(namespace).catch((cleanup: unknown) => {
        log.warn(`what was made of VM ${spec.name} goes later: ${String(cleanup)}`, { vm });
        return false;
      });
      if (isMade) return vm;
      log.warn(`VM ${spec.name} could not be made: ${asHoldfastError(error).message}`, { vm });
      throw error;
    } finally {
      names.delete(spec.name);
      begun.delete(vm);
      locks.busy(vm, false);
    }
  }

  /**
   * Removes what was made. Returns true if the VM is ready after all: this host may have missed the answer, and others
   * may run the VM by now. The register decides, before any disk is touched.
   */
  async function undoCreation(namespace: NamespaceRecord): Promise<boolean> {
    const { vm, lock } = namespace;
    if (directory.namespace(vm) !== null) {
      const isOurs = (current: NamespaceRecord) =>
        current.lifecycle === 'creating' && current.lock.epoch === lock.epoch;
      const now = await records.changeNamespace(vm, (current) =>
        isOurs(current) ? { ...current, lifecycle: 'removing' } : current,
      );
      if (now.lifecycle === 'ready') return true;
      if (now.lock.epoch !== lock.epoch) return false; // others remove it
    }
    await removeObjects(namespace);
    return false;
  }

  /** Removes the disks first: as long as the namespace object exists, what remains can be found. A disk whose voters do
   * not come back does not block the removal of its VM; if they come back after all, the disk is removed then. */
  async function removeObjects(namespace: NamespaceRecord): Promise<void> {
    for (const object of namespace.disks) {
      const described = Object.values(namespace.files)
        .map((file) => JSON.parse(file) as { object?: string } & Partial<Voting>)
        .find((file) => file.object === object);
      const voting: Voting = directory.disk(object) ?? {
        voters: described?.voters ?? namespace.voters,
      };
      if (directory.isDeleted(object)) continue;
      if (!isQuorum(voting, (voter) => !options.isGone(voter))) {
        // Without a record nobody would know what the disk's components are if their host came back.
        if (directory.get(object) === null) records.abandon(object, namespace.vm, voting);
        continue;
      }
      await records.bury(object, namespace.vm, votingOf(voting));
    }
    await records.bury(namespace.id, namespace.vm, votingOf(namespace));
    letGo(namespace.vm);
  }

  /** Most of its voters were removed from the cluster or have lost their stores, so nobody can decide about the object
   * or take its lock any more. For a leftover, whose removal nobody has asked for, a lost store does not count: it may
   * be put back. */
  function isAbandoned(voting: Voting, isLeftover = false): boolean {
    const isLost = (voter: Voter) =>
      options.isRemoved(voter) || (!isLeftover && options.isReplaced(voter));
    return !isQuorum(voting, (voter) => !isLost(voter));
  }

  /** Removes a VM without a vote, and so without its lock. Disks that still have a majority are removed like those of
   * any removed VM. */
  async function removeAbandoned(
    { id, vm, name, disks }: NamespaceRecord,
    isLeftover: boolean,
  ): Promise<void> {
    // The VM may have other voters by now, and may run: one of the members knows.
    await options.learnFromAll([id, ...disks]);
    if (isLeftover) assertLeftover(directory.namespace(vm));
    for (const object of [id, ...disks]) {
      const record = directory.get(object)?.record;
      if (record === undefined || record.kind === 'tombstone') continue;
      if (isAbandoned(record, isLeftover)) records.abandon(record.id, record.vm, record);
      else if (object === id) {
        throw new HoldfastError('conflict', `VM ${name} has other voters by now: try again`);
      }
    }
    letGo(vm);
  }

  /** To be called when no record names this host as the VM's holder any more. */
  function letGo(vm: VmId): void {
    options.holder.drop(vm);
    options.holder.forget(vm);
  }

  function assertLeftover(current: NamespaceRecord | null): void {
    if (current === null || isUnfinished(current)) return;
    throw new HoldfastError('conflict', `VM ${current.name} is not half-made`);
  }

  /** The host that was asked may not have heard yet that the VM was switched on. HA starts it as soon as it can. */
  function assertNotWanted(current: NamespaceRecord): void {
    if (current.lifecycle !== 'ready' || protectionOf(current)?.protected !== true) return;
    throw shallRun(current.name);
  }

  /** `isLeftover`: as far as this host knows, somebody left the VM half-made or half-removed. The register decides,
   * because this host may have missed that the VM was completed and that others have used it since. */
  async function remove(vm: VmId, isLeftover = false): Promise<void> {
    const record = directory.namespace(vm);
    if (record === null)
      throw new HoldfastError('unknown-vm', `VM ${vm} is not known on ${peer.self}`);
    if (isAbandoned(record, isLeftover)) return removeAbandoned(record, isLeftover);
    cleaning.add(vm);
    try {
      const epochTaken = await locks.lock(vm, {}, (current) => {
        if (isLeftover) assertLeftover(current);
        else assertNotWanted(current);
      });
      let isDecided = false;
      try {
        await locks.changeLocked(vm, epochTaken, (current) => ({
          ...current,
          lifecycle: 'removing',
        }));
        isDecided = true;
        await removeObjects(directory.namespace(vm) ?? record);
      } catch (error) {
        await locks.unlock(vm, epochTaken).catch(() => undefined);
        if (!isDecided) throw error;
        const { code, message } = asHoldfastError(error);
        const text = `VM ${record.name} is being removed, and is gone as soon as that can be: ${message}`;
        throw new HoldfastError(code, text, { cause: error });
      }
    } finally {
      cleaning.delete(vm);
    }
  }

  const isFirstReachable = ({ voters }: ObjectRecord) =>
    voters.find(({ host, store }) => options.isReachable(host, store))?.host === peer.self;

  /** Removes an abandoned disk of a removed VM. */
  async function removeAbandonedDisk({ id }: ObjectRecord): Promise<void> {
    const [first] = options
      .members()
      .map(({ host }) => host)
      .sort();
    if (first !== peer.self) return;
    try {
      await options.learnFromAll([id]);
      const record = directory.get(id)?.record;
      if (record?.kind === 'disk' && isAbandoned(record))
        records.abandon(record.id, record.vm, record);
    } catch (error) {
      log.debug(`disk ${id} of a removed VM is not removed yet: ${String(error)}`);
    }
  }

  /** Removes disks that are left of removed VMs. */
  function removeOrphans(): void {
    if (!hasOrphans) return;
    hasOrphans = false;
    for (const { record } of directory.entries()) {
      if (record.kind !== 'disk' || !directory.isRemoved(record.vm)) continue;
      hasOrphans = true;
      if (isAbandoned(record)) {
        void removeAbandonedDisk(record);
        continue;
      }
      const canDecide = isQuorum(record, ({ host, store }) => options.isReachable(host, store));
      if (!canDecide || !isFirstReachable(record)) continue;
      records.bury(record.id, record.vm, votingOf(record)).catch((error: unknown) => {
        log.debug(`disk ${record.id} of a removed VM is not removed yet: ${String(error)}`);
      });
    }
  }

  /** Removes what a failed host has left half-made or half-removed. */
  function janitor(): void {
    timer = clock.after(options.timings.directorySyncMs, janitor);
    removeOrphans();
    for (const [vm, sinceMs] of unready) {
      // Voters protect the lock of a new VM only once its maker has asked them to, some milliseconds after its first
      // record. Without this pause one of 2000 new VMs was taken for a leftover.
      if (clock.now() - sinceMs < options.timings.directorySyncMs) continue;
      const record = directory.namespace(vm);
      if (record === null || cleaning.has(vm) || names.has(record.name)) continue;
      if (!isFirstReachable(record)) continue;
      remove(record.vm, true).then(
        () => log.info(`removed VM ${record.name}, which was left half-${record.lifecycle}`),
        (error: unknown) => {
          log.debug(`VM ${record.name} is not removed yet: ${String(error)}`);
          // Most attempts take the lock and write, so the next one has to wait. A lock that is held is only looked at.
          const pauseMs = isError(error, 'lock-held') ? 0 : removeAgainMs;
          if (unready.has(vm)) unready.set(vm, clock.now() + pauseMs);
        },
      );
    }
  }

  return {
    create,
    remove: (vm) => remove(vm),
    start: janitor,
    stop: () => timer?.cancel(),
  };
}

/** A lifecycle that this build does not know was written by a newer one, and is left alone. */
function isUnfinished({ lifecycle }: NamespaceRecord): boolean {
  return lifecycle === 'creating' || lifecycle === 'removing';
}

/** The host as it is when this many bytes are promised on its devices. */
function withUsed(host: PlacementHost, used: ReadonlyMap<StoreId, number>): PlacementHost {
  const less = <Space extends Pick<PlacementHost, 'store' | 'freeBytes' | 'placedBytes'>>(
    space: Space,
  ): Space => {
    const bytes = used.get(space.store) ?? 0;
    const { freeBytes, placedBytes = 0 } = space;
    return { ...space, freeBytes: freeBytes - bytes, placedBytes: placedBytes + bytes };
  };
  const { devices } = host;
  return { ...less(host), ...(devices === undefined ? {} : { devices: devices.map(less) }) };
}
