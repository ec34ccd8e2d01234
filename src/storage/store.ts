// The object store of one host: implements the parts of `Storage` (api/) with the parts that wiring/ builds, and
// starts and stops them in order.

import { HoldfastError } from '../model/errors.ts';
import type { HoldRequest, LeaseStanding } from '../model/ha/keeper.ts';
import { type HostId, type VmId, vmId } from '../model/ids.ts';
import { withDetours } from '../model/link-health.ts';
import { isVmRecord } from '../model/names.ts';
import { withinRoom, withinRoomOfStep } from '../model/storage/record-room.ts';
import { assertNotBinned, isBinned } from '../model/storage/recycle-bin.ts';
import { diskName, specOf, type VmSpec } from '../model/vm/vm.ts';
import type {
  Storage,
  StorageAccess,
  StorageCatalog,
  StorageDisks,
  StorageInventory,
  StorageLocks,
  StorageLockTransfer,
  StorageMetadata,
} from './api/storage.ts';
import { storeFailure } from './devices/open.ts';
import { listedVm, listedVms, requireListedVm, requireVm } from './directory/directory.ts';
import { decodeEntries, encodeEntries } from './directory/messages.ts';
import { assertSupported } from './directory/needs.ts';
import type { Claims } from './found/claims.ts';
import type { Floor } from './journal/floor.ts';
import { leaseForRestart } from './lock/restart-lease.ts';
import { LockTransfer } from './lock/transfer.ts';
import { createDiskSizes } from './objects/disk-sizes.ts';
import { misplacedDisks } from './objects/misplaced-disks.ts';
import { changedSpec } from './objects/spec-change.ts';
import { acceptBlocks } from './repair/accept.ts';
import { dataSources, repairOutlook, vmOutlooks } from './repair/outlook.ts';
import { siteOutlook } from './repair/site-outlook.ts';
import { unpin } from './repair/unpin.ts';
import { createSalvage } from './salvage/salvage.ts';
import { serveSalvage } from './salvage/server.ts';
import { addConsensus } from './wiring/consensus.ts';
import { addDisks } from './wiring/disks.ts';
import { wireFound } from './wiring/found.ts';
import { openLocalState, type StoreOptions } from './wiring/local-state.ts';
import { wireRelearning } from './wiring/relearning.ts';
import { addRepair, type StoreParts } from './wiring/repair.ts';
import { addViews } from './wiring/views.ts';
import { addVmObjects } from './wiring/vm-objects.ts';

interface Lifecycle {
  /** Starts to send heartbeats, to answer requests and to bring the directory up to date. */
  start(): void;
  /** Starts the work that has to wait until this host's guests were adopted: releasing stale locks, garbage collection
   * and repair. Repair begins with a look at every record, which waits for `repairAfter`. */
  startBackgroundWork(repairAfter?: Promise<void>): void;
  /** The link is down on purpose, which does not count towards a quarantine. */
  excuseOutage(): void;
  stop(): Promise<void>;
}

/** The store's part in the protocol of keepers. */
interface KeptLeases {
  /** Null: this host has given the lease up. A lock that is still being adopted counts as lapsed. */
  leaseStanding(vm: VmId): LeaseStanding | null;
  /** Whether the host votes on a lease of this one. */
  isLeaseVoter(host: HostId): boolean;
  /** The keeper of that host asks this voter to hold its locks. */
  holdLocks(from: HostId, request: HoldRequest): void;
}

export type Store = Storage & Floor & Lifecycle & KeptLeases;

export async function createStore(options: StoreOptions): Promise<Store> {
  const parts = await assembleStore(options);
  const { claims, found } = wireFound(parts);
  serveSalvage(parts.peer, parts.devices, (id) => parts.formerStores.holding(id));
  return {
    floor: parts.floor,
    raiseFloor: parts.raiseFloor,
    ...catalogApi(parts),
    ...metadataApi(parts),
    ...locksApi(parts),
    ...keptLeases(parts),
    ...accessApi(parts),
    ...disksApi(parts),
    ...lockTransferApi(parts),
    ...inventoryApi(parts),
    ...parts.relocation.api,
    ioWorkers: parts.ioWorkers,
    bin: parts.bin,
    removeDevice: parts.deviceRemover.removeDevice,
    foundReplicas: found.foundReplicas,
    discardFound: found.discardFound,
    ...createSalvage({ ...parts, found, openDisk: (record) => parts.disks.openDisk(record) }),
    redundancy: (vm) => parts.vmViews.redundancy(requireListedVm(parts.directory, vm, parts.self)),
    quorums: (vm) => parts.vmViews.quorums(requireListedVm(parts.directory, vm, parts.self)),
    isRetreatDue: () => parts.retreats.isRetreatDue(),
    ...lifecycle(parts, claims),
  };
}

function catalogApi(parts: StoreParts): StorageCatalog {
  const { self, random, directory, sync, records, vmViews, creator, remover } = parts;
  return {
    vms: () => vmViews.vms(),
    vmIds: () => directory.vmIds().filter((vm) => isVmRecord(directory.namespace(vm)?.name ?? '')),
    vm(vm) {
      const record = listedVm(directory, vm);
      return record === null ? null : vmViews.vm(record);
    },
    watchCatalog(listener) {
      for (const { vm } of listedVms(directory)) listener(vm);
      directory.onChange(({ kind, vm }) => kind === 'disk' || listener(vm));
    },
    wasRemoved: (vm) => directory.isRemoved(vm) || isBinned(directory.namespace(vm)),
    vmsNamed: (name) =>
      directory.named(name).flatMap((record) => (isBinned(record) ? [] : vmViews.vm(record))),
    caughtUp: () => sync.caughtUp(),
    isLearning: () => parts.firstKnowledge.isLearning(),
    doubtAbout: (nameOrId) => parts.firstKnowledge.doubtAbout(nameOrId),
    exportEntries(vm) {
      const { id, disks } = requireVm(directory, vm, self);
      return encodeEntries([id, ...disks].flatMap((object) => directory.get(object) ?? []));
    },
    importEntries(entries) {
      for (const entry of decodeEntries(entries)) directory.update(entry);
    },
    newVmId: () => vmId(random.id()),
    createVm: (spec, placement = {}, creation = {}) => creator.create(spec, placement, creation),
    resumeCreation: (vm, fill) => creator.resume(vm, fill),
    trialPlacement: () => creator.trial(),
    async changeSpec(vm, change, check, writer = 'user') {
      await records.changeNamespace(vm, (current) => {
        assertNotBinned(current);
        assertSupported(current);
        check?.(specOf(current) as VmSpec);
        const next = changedSpec(current, change);
        return writer === 'user'
          ? withinRoom(writer, current, next)
          : withinRoomOfStep(current, next);
      });
    },
    removeVm: (vm, check) =>
      remover.remove(vm, false, (current) =>
        check?.(specOf(current) as VmSpec, remover.hasLostQuorum(current)),
      ),
  };
}

function metadataApi({ metadata, watches }: StoreParts): StorageMetadata {
  return {
    setMetadata: (vm, service, key, value, condition = {}) =>
      metadata.set({ vm, service, key, value, condition }),
    setAllMetadata: metadata.setAll,
    getMetadata: metadata.get,
    watchMetadata: (service, listener) => watches.onMetadata(service, listener),
  };
}

function locksApi(parts: StoreParts): StorageLocks {
  const { journal, locks, holder, longestLease, timings } = parts;
  return {
    async lockStatus(vm) {
      const status = await locks.status(vm);
      // A lock that is held for repair is released on request, so no caller needs to wait for its lease.
      return status.use === 'repair' ? { ...status, remainingMs: 0 } : status;
    },
    prepareTakeover: (vm) => locks.prepareTakeover(vm),
    lock: (vm, wanted) => locks.lock(vm, wanted),
    adopt(vm, epoch, guardDeadlineMs) {
      if (guardDeadlineMs !== undefined) holder.guardedUntil(guardDeadlineMs);
      locks.adopt(vm, epoch);
    },
    leaseForRestart: (request) => leaseForRestart(parts, request),
    longestLeaseMs: () => Math.max(longestLease?.ms ?? 0, timings.leaseDurationMs),
    unlock: (vm, epoch, protection) => locks.unlock(vm, epoch, protection),
    failure: () => storeFailure(journal),
    hasStore: () => !(journal instanceof HoldfastError),
    withhold: (vm, forMs) => holder.withhold(vm, forMs),
    heldEpoch: (vm) => holder.heldEpoch(vm),
    leaseDeadline: (vm) => holder.deadline(vm),
    onLease: (events) => holder.onLease(events),
    onYield: (release) => locks.onYield(release),
  };
}

function keptLeases({ holder, voter, clock, inForce }: StoreParts): KeptLeases {
  return {
    leaseStanding(vm) {
      const deadlineMs = holder.deadline(vm);
      if (deadlineMs === null) return holder.isGivenUp(vm) ? null : 'lapsed';
      const { leaseDurationMs, safetyMarginMs, heartbeatIntervalMs } = inForce();
      const renewedAtMs = deadlineMs - (leaseDurationMs - safetyMarginMs);
      return clock.now() - renewedAtMs < 2 * heartbeatIntervalMs ? 'renewed' : 'valid';
    },
    isLeaseVoter: (host) => holder.isVoter(host),
    holdLocks: (from, request) => voter.onHoldRequest(from, request),
  };
}

function accessApi(parts: StoreParts): StorageAccess {
  const { vmViews, watches, heartbeats, members, link } = parts;
  return {
    accessibility: (vms, scope) => vmViews.accessibility(vms, scope),
    watchAccessibility: (listener, how) => watches.onAccessible(listener, how),
    linkHealth: () => withDetours(link.health(), parts.options.detours?.() ?? null),
    silentForMs(host) {
      const last = heartbeats.lastFrom(host);
      return last && parts.clock.now() - last.receivedAtMs;
    },
    delayEvictions: (delay) => parts.evictionDelays.set(delay),
    dropsLargeFrames: () => link.paths.isOwnLinkFaulty(),
    reachableHosts: () => members().filter((host) => heartbeats.isReachable(host)),
  };
}

function disksApi(parts: StoreParts): StorageDisks {
  const { self, directory, disks, policyChange } = parts;
  return {
    spareDisks: parts.spareDisks,
    diskSizes: createDiskSizes(parts),
    secondCopies: parts.partialRepair,
    space: parts.space,
    openDisks: async (vm, wanted) => disks.open(requireListedVm(directory, vm, self), wanted),
    setDiskPolicy: async (vm, disk, policy) =>
      policyChange.set(requireListedVm(directory, vm, self), disk, policy),
    unpin: async (vm) => unpin(parts.records, requireListedVm(directory, vm, self)),
    async acceptBlocks(vm, disk, host) {
      const record = requireListedVm(directory, vm, self);
      const object = record.disks.find((one) => diskName(record, one) === disk);
      const name = `${record.name}/${disk}`;
      if (object === undefined)
        throw new HoldfastError('unknown-object', `There is no disk ${name}`);
      const damaged = parts.objectViews.damagedDisks().filter((one) => one.vm === vm);
      const layer = damaged.find(({ inGuest }) => inGuest.disk === disk)?.disk;
      await acceptBlocks(parts.records, { object, name, layer }, host);
    },
    isGathered: (object) => directory.get(object)?.record.gathered === true,
    checkDiskPolicy: async (vm, disk, policy) =>
      policyChange.check(requireListedVm(directory, vm, self), disk, policy),
  };
}

function lockTransferApi(parts: StoreParts): StorageLockTransfer {
  const { self, directory, disks } = parts;
  const transfer = new LockTransfer(parts);
  return {
    parkDisks: async (vm, names) => disks.park(requireListedVm(directory, vm, self), names),
    requestTicket: (vm, from, epoch) => transfer.requestTicket(vm, from, epoch),
    yieldLock: (vm, epoch) => transfer.yieldLock(vm, epoch),
    takeOverLock: (...taking) => transfer.takeOver(...taking),
    revokeTicket: (vm, epoch) => transfer.revokeTicket(vm, epoch),
    wasTicketUsed: (ticket) => transfer.wasUsed(ticket),
  };
}

function inventoryApi(parts: StoreParts): StorageInventory {
  const { self, directory, hostViews, objectViews, outlooks } = parts;
  return {
    measureSpace: (store) => outlooks.measure(store),
    setOutlook: (store, outlook) => outlooks.set(store, outlook),
    siteOf: parts.topology.siteOf,
    hosts: () => hostViews.hosts(),
    graces: () => hostViews.graces(),
    expectsRestart: (host) => parts.voter.expectsRestart(host),
    objects: (vm) => objectViews.ofVm(requireListedVm(directory, vm, self)),
    storedObjects: (vm) => objectViews.storedOf(requireListedVm(directory, vm, self)),
    vmsStoredOn: (hosts, among) => objectViews.vmsStoredOn(hosts, among),
    object: (object) => objectViews.object(object),
    damagedDisks: () => objectViews.damagedDisks(),
    lostVoters: (vm) => parts.remover.lostVoters(vm),
    isLost: (vm) => parts.remover.hasLostQuorum(requireListedVm(directory, vm, self)),
    misplacedDisks: (vm) => misplacedDisks(parts, vm),
    conversion: () => objectViews.conversion(),
    repairs: () => repairOutlook(parts),
    dataSources: () => dataSources(parts),
    vmOutlooks: () => vmOutlooks(parts),
    siteOutlook: () => siteOutlook(parts),
  };
}

function lifecycle(parts: StoreParts, claims: Claims): Lifecycle {
  const relearning = wireRelearning(parts);
  let isStopped = false;
  return {
    start() {
      parts.mainDevice.start();
      parts.registers.start();
      relearning?.start();
      parts.heartbeats.start();
      parts.firstKnowledge.start();
      parts.link.start();
      parts.tombstones.start();
    },
    excuseOutage: () => parts.link.excuseOutage(),
    startBackgroundWork(repairAfter) {
      parts.locks.start();
      parts.janitor.start();
      for (const work of parts.binUpkeep) work.start();
      claims.start();
      if (repairAfter === undefined) parts.repair.start();
      else void repairAfter.then(() => isStopped || parts.repair.start());
      parts.offlineRepair.job.start('now');
      parts.dormantMoves.job.start();
      parts.dormantMoves.search.start();
      parts.audits.start();
      parts.retirement.start();
      parts.retreats.job.start();
      parts.partialRepair.job.start();
      parts.relocation.balancer.start();
      parts.resyncReports.start();
    },
    async stop() {
      isStopped = true;
      relearning?.stop();
      claims.stop();
      await parts.disks.stop();
      void parts.jobs.stop();
      await parts.offlineRepair.stop();
      parts.locks.stop();
      parts.tombstones.stop();
      parts.link.stop();
      parts.heartbeats.stop();
      parts.watches.stop();
      parts.mainDevice.stop();
      await parts.devices.stop((device) => parts.components.close(device));
      parts.workers?.stop();
      parts.rollbacks.stop();
      parts.registers.stop();
      if (!(parts.journal instanceof HoldfastError)) await parts.journal.close();
    },
  };
}

/** Opens the devices and builds all parts, from the bottom up, but starts none. Each stage takes the parts of the earlier
 * ones, and returns them with its own. Parts subscribe to the directory and to peer sessions when they are constructed,
 * and are notified in that order. */
async function assembleStore(options: StoreOptions): Promise<StoreParts> {
  const local = await openLocalState(options);
  return addRepair(addVmObjects(addViews(addDisks(addConsensus(local)))));
}
