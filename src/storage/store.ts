// Puts together the object store of one host: registers and components on its own disk, the directory, leases and
// locks, and the disks that this host's guests use.

import { type DeviceClass, usualClass } from '../model/device.ts';
import { HoldfastError } from '../model/errors.ts';
import type { EventType } from '../model/events.ts';
import { type Build, thisBuild } from '../model/feature-level.ts';
import {
  incarnation as asIncarnation,
  type HostId,
  type ObjectId,
  type VmId,
  vmId,
} from '../model/ids.ts';
import type { JsonValue } from '../model/json.ts';
import type { Timings } from '../model/limits.ts';
import type { NamespaceRecord } from '../model/record.ts';
import { noPayload } from '../peer/frame.ts';
import type { Peer } from '../peer/peer.ts';
import type { Clock } from '../ports/clock.ts';
import type { DevicePort } from '../ports/device.ts';
import type { LocalDisk } from '../ports/disk.ts';
import type { Log } from '../ports/log.ts';
import type { Probe } from '../ports/probe.ts';
import type { Random } from '../ports/random.ts';
import type { Streams } from '../ports/streams.ts';
import type { Storage } from './api/storage.ts';
import { createComponentStore } from './component/store.ts';
import { type FillThresholds, usualThresholds } from './devices/fullness.ts';
import { watchMainDevice } from './devices/main-device.ts';
import { measured } from './devices/measured-disk.ts';
import { openDevices } from './devices/pool.ts';
import { deviceWith } from './devices/report.ts';
import { type Ages, createAges, type TooOld } from './devices/rollback-detector.ts';
import { type AccessibleVms, createAccessibleVms } from './directory/accessible-vms.ts';
import { createDirectory, type DirectoryEntry } from './directory/directory.ts';
import { assertSupported, isSupported } from './directory/needs.ts';
import { createRecords } from './directory/records.ts';
import { createDirectorySync } from './directory/sync.ts';
import { createTombstones } from './directory/tombstones.ts';
import { Refusals } from './disk/failing-replicas.ts';
import { createServedDisks } from './export/served-disks.ts';
import { fromDisk } from './journal/disk-errors.ts';
import { type Floor, floorOf } from './journal/floor.ts';
import { type Journal, openJournal } from './journal/journal.ts';
import { createHeartbeats, type Heartbeats } from './lock/heartbeat.ts';
import { createLeaseHolder, votingKey } from './lock/holder.ts';
import { createLocks } from './lock/locks.ts';
import { LongestLease } from './lock/longest-lease.ts';
import type { ConfirmAnswer, ConfirmRequest } from './lock/messages.ts';
import { createLeaseVoter } from './lock/voter.ts';
import { createMetadata } from './objects/metadata.ts';
import { createResyncNews } from './objects/resync-progress.ts';
import { changedSpec } from './objects/spec-change.ts';
import { createViews, type StoreMember, storesWithinReach } from './objects/views.ts';
import { createVmObjects } from './objects/vm-objects.ts';
import { watchVms } from './objects/watches.ts';
import { UnfitDevices } from './placement/device-backoff.ts';
import { devicesAt, lessAwaited, roomOn, withCopiesMade } from './placement/offers.ts';
import { createSites } from './placement/sites.ts';
import { trackUsage } from './placement/usage.ts';
import { createRegisters } from './register/registers.ts';
import { createAbsence } from './repair/absence.ts';
import { createLayoutChange } from './repair/layout-change.ts';
import { createOffRepair } from './repair/offline-repair.ts';
import { createPolicyChange } from './repair/policy-change.ts';
import { createRepair } from './repair/repair.ts';
import { createVoterChange } from './repair/voter-change.ts';

/** A journal that commits faster than this does not report its speed. */
const leastCommitMs = 10;

export interface StoreOptions {
  readonly peer: Peer;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly probe: Probe;
  /** The cluster's name, by which further devices are recognised as its own. */
  readonly cluster: string;
  /** The main device holds the registers, the journal and components. */
  readonly disk: LocalDisk;
  readonly diskClass?: DeviceClass;
  /** Further devices hold components only. */
  readonly devices?: readonly DevicePort[];
  readonly streams: Streams;
  readonly timings: Timings;
  /** Hosts of the cluster, this one included, and whether they hold data. */
  readonly members: () => readonly StoreMember[];
  /** The host was a member and has been removed for good. */
  readonly isRemoved: (host: HostId) => boolean;
  /** Path of the socket that serves a disk of a VM. */
  readonly socketPath: (vm: VmId, disk: string) => string;
  /** Most bytes that components may use on the main device; null: no limit. */
  readonly capacityBytes: number | null;
  /** How full a device may get before it is reported, and before it takes no new objects; absent: the defaults. */
  readonly thresholds?: FillThresholds;
  /** The store gets at least this floor when it is opened; absent: 0. */
  readonly floor?: number;
  /** The build that opens the store; absent: this one. */
  readonly build?: Build;
  /** Called when the main device is found to be in an earlier state than it was: nobody may be answered any more. */
  readonly tooOld: TooOld;
  readonly emit: (
    type: EventType,
    text: string,
    vm?: { readonly vm: VmId; readonly name: string },
  ) => void;
}

export interface Store extends Storage, Floor {
  /** Why this host's own store is not used until the next start, or null. */
  failure(): HoldfastError | null;
  /** Starts to send heartbeats, to answer requests and to bring the directory up to date. */
  start(): void;
  /** Starts the work that has to wait until this host's guests were found: releasing locks that name this host without
   * need, clean-up and repair. */
  releaseForgotten(): void;
  stop(): Promise<void>;
}

export async function createStore(options: StoreOptions): Promise<Store> {
  const { peer, clock, random, probe, timings, emit } = options;
  const self = peer.self;
  const log = options.log.child('storage');
  const disk = measured(options.disk, clock);
  const ages = createAges({ peer, clock, random, log, intervalMs: timings.agingIntervalMs });
  const journal = await openStore(options, disk, ages, log);
  const failed = journal instanceof HoldfastError ? journal : null;
  if (failed !== null)
    emit('storage.damaged', `The store of ${self} is not used: ${failed.message}`);
  // A store that can not be read gives no incarnation. The host then votes for nothing, but its heartbeats must still
  // not be taken for those of an earlier start.
  const incarnation =
    journal instanceof HoldfastError
      ? asIncarnation(Math.floor(clock.wallTime()))
      : journal.superblock.state.incarnation;

  const directory = createDirectory();
  const usage = trackUsage(directory);
  const sync = createDirectorySync({
    peer,
    clock,
    log,
    timings,
    directory,
    isMember: (host) => options.members().some((member) => member.host === host),
  });
  const longestLease =
    journal instanceof HoldfastError ? null : new LongestLease(journal.superblock, clock, log);

  const failure = () => (journal instanceof HoldfastError ? journal : journal.failure);
  const problem = () => failure()?.message ?? null;

  const mainDevice = watchMainDevice({
    clock,
    disk: options.disk,
    journal: journal instanceof HoldfastError ? null : journal,
    onChange(trouble) {
      const isBack = trouble === null;
      const text = `The main device of ${self} takes ${isBack ? 'writes again' : `no writes: ${trouble}`}`;
      log[isBack ? 'info' : 'error'](text);
      emit(isBack ? 'storage.deviceBack' : 'storage.deviceFailed', text);
    },
  });
  const devices = await openDevices({
    self,
    cluster: options.cluster,
    clock,
    log,
    main: {
      disk,
      class: options.diskClass ?? usualClass,
      capacityBytes: options.capacityBytes,
      id: () => (journal instanceof HoldfastError ? null : journal.superblock.state.store),
      problem,
      trouble: mainDevice.trouble,
    },
    ports: options.devices ?? [],
    thresholds: options.thresholds ?? usualThresholds,
    ages,
    usage: usage.of,
    emit,
  });

  const voter = createLeaseVoter({
    clock,
    probe,
    incarnation,
    longestLeaseMs: () => longestLease?.ms ?? timings.leaseDurationMs,
    heardSince: (host) => heartbeats.heardSince(host),
    regainMs: 4 * timings.heartbeatIntervalMs,
  });
  const holder = createLeaseHolder({
    clock,
    log,
    probe,
    leaseDurationMs: timings.leaseDurationMs,
    safetyMarginMs: timings.safetyMarginMs,
    confirm: askToConfirm,
    reconfirm: (vm, epoch) => locks.reconfirm(vm, epoch),
    beatNow: (hosts) => heartbeats.beatNow(hosts),
  });
  const heartbeats: Heartbeats = createHeartbeats({
    peer,
    clock,
    timings,
    incarnation,
    members: () => options.members().map((member) => member.host),
    holder,
    voter: () => voter,
    store: () => ({
      ...devices.report(),
      ...slowness(journal),
      ...(options.thresholds === undefined ? {} : { thresholds: options.thresholds }),
    }),
    digest: () => directory.digest(),
    allowLease: (leaseMs) => longestLease?.asked(leaseMs),
    onDigest: (host, digest) => sync.onDigest(host, digest),
  });

  const registers = createRegisters({
    peer,
    clock,
    random,
    log,
    probe,
    journal,
    admission: voter,
    timings,
    commitMs: (host) =>
      heartbeats.isReachable(host) ? (heartbeats.heard(host)?.store.commitMs ?? 0) : null,
    onCommitted: (record, ballot, told) => {
      const entry = { record, ballot };
      if (directory.update(entry)) sync.announce(entry, told);
    },
    onLearned: (record, ballot) => directory.update({ record, ballot }),
    onMissed: (host, objects) => sync.want(host, objects),
  });
  for (const accepted of registers.committed()) directory.update(accepted);
  // A voter that missed a commit learns of it here, whichever hosts are away: see register.md, "Learning".
  directory.onChange(({ id }) => {
    const { record, ballot } = directory.get(id) as DirectoryEntry;
    registers.learn(record, ballot);
  });

  const records = createRecords({ registers, directory, self });
  const locks = createLocks({
    peer,
    clock,
    log,
    probe,
    timings,
    directory,
    records,
    holder,
    voter,
    accepted: (object) => registers.accepted(object)?.record ?? null,
  });
  const isReachable = storesWithinReach(heartbeats);
  const unfit = new UnfitDevices(clock);
  const refusals = new Refusals(clock);
  directory.onChange((record) => refusals.notice(record));
  const disks = createServedDisks({
    unfit,
    refusals,
    peer,
    clock,
    log,
    probe,
    timings,
    streams: options.streams,
    directory,
    records,
    holder,
    heartbeats,
    isReachable,
    socketPath: options.socketPath,
    emit,
  });
  const accessibleVms = createAccessibleVms(directory, isReachable);
  let namespaces: AccessibleVms | null = null;
  function accessibleNamespaces(): AccessibleVms {
    namespaces ??= createAccessibleVms(directory, isReachable, 'namespace');
    return namespaces;
  }
  const resyncNews = createResyncNews({
    ...{ peer, clock, own: disks.resyncs },
    ownOf(object) {
      const record = directory.disk(object);
      const resync = record === null ? null : disks.openDisk(record)?.resync();
      return resync == null ? null : { object, ...resync };
    },
  });
  const sites = createSites({
    clock,
    members: options.members,
    isReachable: (host) => heartbeats.isReachable(host),
    settledMs: timings.repairDelayMs / 10,
  });
  const views = createViews({
    sites,
    self,
    directory,
    heartbeats,
    reachable: isReachable,
    accessibleVms,
    members: options.members,
    usage: usage.of,
    resyncOf: (object) => resyncNews.of(object),
  });
  const componentStore = createComponentStore({
    peer,
    clock,
    scrubIntervalMs: timings.scrubIntervalMs,
    timeoutMs: timings.componentTimeoutMs,
    onBadBlock(object, text) {
      const vm = directory.disk(object)?.vm;
      const namespace = vm === undefined ? null : directory.namespace(vm);
      emit('storage.badBlock', text, namespace ?? undefined);
    },
    pool: devices,
    log,
    incarnation,
    isDeleted: (object) => directory.isDeleted(object),
    diskOf(object) {
      // Components that seem left over may be named in fields that this build does not know.
      const record = directory.disk(object);
      return record !== null && isSupported(record) ? record : null;
    },
    roomForCopies(store) {
      const report = devices.report();
      const device = store === undefined ? report : deviceWith(report, store);
      const { fullAtPercent } = options.thresholds ?? usualThresholds;
      return device === null ? 0 : roomOn({ ...lessAwaited(device), fullAtPercent });
    },
  });
  const vmObjects = createVmObjects({
    peer,
    clock,
    random,
    log,
    timings,
    directory,
    caughtUp: sync.caughtUp,
    learnFromAll: (objects) =>
      sync.learnFrom(
        options.members().map(({ host }) => host),
        objects,
      ),
    records,
    locks,
    holder,
    placementHosts: views.placementHosts,
    members: options.members,
    sites,
    isReachable,
    isGone: ({ host, store }) => absence.isGone(host, store),
    isRemoved: ({ host }) => options.isRemoved(host),
    isReplaced: ({ host, store }) => absence.isReplaced(host, store),
  });
  const metadata = createMetadata({
    directory,
    records,
    accessibleVms: (scope) => (scope === 'vm' ? accessibleVms : accessibleNamespaces()),
    accessibility: views.accessibilityAmong,
  });
  const watches = watchVms({
    clock,
    directory,
    heartbeats,
    accessibleVms,
    accessibleNamespaces,
  });
  const absence = createAbsence({
    clock,
    timings,
    usage,
    heartbeats,
    members: () => options.members().map(({ host }) => host),
  });
  const policyChange = createPolicyChange({
    directory,
    records,
    placementHosts: views.placementHosts,
    members: () => options.members().length,
  });
  const placesForCopies = () =>
    views.placementHosts().map((host) => unfit.fitOf(withCopiesMade(host)));
  const repair = createRepair({
    self,
    clock,
    log: log.child('repair'),
    timings,
    directory,
    holder,
    absence,
    voterChange: createVoterChange({
      ...{ self, records, holder, probe, isReachable },
      isFull: (host) => heartbeats.heard(host)?.store.isFull === true,
    }),
    isStoreReachable: isReachable,
    refusals,
    openDisks: disks.openDisks,
    placementHosts: placesForCopies,
    sites,
    layoutChange: createLayoutChange({
      peer,
      clock,
      unfit,
      directory,
      openDisk: disks.openDisk,
      placementHosts: placesForCopies,
      isAway: ({ host, store }) => !isReachable(host, store),
      isLost: ({ host, store }) => absence.isGone(host, store),
      sites,
      emit,
    }),
    policyChange,
    emit,
  });
  const offRepair = createOffRepair({
    self,
    clock,
    log: log.child('repair'),
    timings,
    directory,
    locks,
    holder,
    disks,
    absence,
    isMember: (host) => options.members().some((member) => member.host === host),
    isHostReachable: (host) => heartbeats.isReachable(host),
    isWithoutStore: (host) => heartbeats.heard(host)?.store.id === null,
    isStoreReachable: isReachable,
    placesWithRoom: () =>
      views
        .placementHosts()
        .flatMap(devicesAt)
        .flatMap((device) => (roomOn(device) > 0 ? device.store : [])),
    isStepUnderWay: repair.isStepUnderWay,
  });
  directory.onChange((record, previous) => {
    if (record.kind === 'disk' && isSupported(record))
      componentStore.objectChanged(record, previous);
    if (record.kind === 'tombstone' && previous?.kind !== 'namespace') {
      componentStore.objectDeleted(record.id);
    }
  });

  const tombstones = createTombstones({
    peer,
    clock,
    log,
    timings,
    directory,
    registers,
    members: () => options.members().map(({ host }) => host),
    isReachable: heartbeats.isReachable,
    objectsHere: () => componentStore.objects(),
  });

  peer.on('lease.confirm', (from, body, _payload, reply) => {
    const { locks: asked } = body as unknown as ConfirmRequest;
    const confirmed: ObjectId[] = [];
    const notYet: ObjectId[] = [];
    for (const { object, epoch, voting } of asked) {
      const accepted = registers.accepted(object);
      const record = accepted?.record;
      const isCarried =
        record?.kind === 'namespace' &&
        record.lock.holder === from &&
        record.lock.epoch === epoch &&
        votingKey(record) === voting;
      if (!isCarried) continue;
      if (accepted?.isLockDurable) {
        voter.confirmed(record);
        confirmed.push(object);
      } else {
        notYet.push(object);
        registers.saveAgain(object);
      }
    }
    const number = voter.number(from);
    const answer: ConfirmAnswer = { number, confirmed, ...(notYet.length > 0 ? { notYet } : {}) };
    reply.ok(answer as unknown as JsonValue);
  });

  function askToConfirm(
    host: HostId,
    request: ConfirmRequest,
    done: (answer: ConfirmAnswer | null) => void,
  ): void {
    const body = request as unknown as JsonValue;
    peer.request(
      host,
      'lease.confirm',
      body,
      noPayload,
      timings.registerTimeoutMs,
      (error, answer) => {
        done(error === null ? (answer as unknown as ConfirmAnswer) : null);
      },
    );
  }

  async function changeDefinition(
    vm: VmId,
    change: (current: NamespaceRecord) => NamespaceRecord,
  ): Promise<void> {
    await records.changeNamespace(vm, (current) => {
      assertSupported(current);
      return change(current);
    });
  }

  return {
    failure,
    ...floorOf(journal),
    setMetadata: (vm, service, key, value, condition = {}) =>
      metadata.set({ vm, service, key, value, condition }),
    setAllMetadata: metadata.setAll,
    getMetadata: metadata.get,
    accessibility: views.accessibility,
    watchAccessibility: watches.onAccessible,
    watchMetadata: watches.onMetadata,
    reachableHosts: () =>
      options
        .members()
        .map((member) => member.host)
        .filter((host) => heartbeats.isReachable(host)),
    hosts: views.hosts,
    vms: views.vms,
    vm(vm) {
      const record = directory.namespace(vm);
      return record === null ? null : views.vm(record);
    },
    vmsNamed: (name) => directory.named(name).map(views.vm),
    objects: (vm) => views.objects(views.known(vm)),
    caughtUp: sync.caughtUp,
    object: views.object,
    knowledge(vm) {
      const record = views.known(vm);
      const entries = [record.id, ...record.disks].flatMap((object) => directory.get(object) ?? []);
      return entries as unknown as JsonValue;
    },
    learn(knowledge) {
      for (const entry of knowledge as unknown as DirectoryEntry[]) directory.update(entry);
    },
    newVmId: () => vmId(random.id()),
    createVm: (spec, placement = {}, creation = {}) => vmObjects.create(spec, placement, creation),
    async changeSpec(vm, change) {
      await changeDefinition(vm, (current) => changedSpec(current, change));
    },
    setDiskPolicy: async (vm, disk, policy) => policyChange.set(views.known(vm), disk, policy),
    removeVm: (vm) => vmObjects.remove(vm),
    async lockStatus(vm) {
      const status = await locks.status(vm);
      // A lock that is held for repair is given up on request, so nobody needs to wait for its lease.
      return status.use === 'repair' ? { ...status, remainingMs: 0 } : status;
    },
    lock: (vm, wanted) => locks.lock(vm, wanted),
    adopt: (vm, epoch) => locks.adopt(vm, epoch),
    unlock: (vm, epoch, protection) => locks.unlock(vm, epoch, protection),
    hasStore: () => failed === null,
    withhold: (vm) => holder.withhold(vm),
    leaseDeadline: (vm) => holder.deadline(vm),
    onLease: (events) => holder.onLease(events),
    openDisks: async (vm, wanted) => disks.open(views.known(vm), wanted),
    start() {
      mainDevice.start();
      registers.start();
      heartbeats.start();
      tombstones.start();
    },
    releaseForgotten() {
      locks.start();
      vmObjects.start();
      repair.start();
      offRepair.start();
      resyncNews.start();
    },
    async stop() {
      await disks.stop();
      repair.stop();
      resyncNews.stop();
      await offRepair.stop();
      vmObjects.stop();
      locks.stop();
      tombstones.stop();
      heartbeats.stop();
      watches.stop();
      mainDevice.stop();
      await devices.stop((device) => componentStore.close(device));
      ages.stop();
      registers.stop();
      if (!(journal instanceof HoldfastError)) await journal.close();
    },
  };
}

function slowness(journal: Journal | HoldfastError): { commitMs?: number } {
  const commitMs = journal instanceof HoldfastError ? 0 : Math.round(journal.commitMs);
  return commitMs < leastCommitMs ? {} : { commitMs };
}

/** Folder on the main device that holds the host's votes. */
export const storeFolder = 'registers';

/** Returns the journal of this host's store, or the reason why the store must not be used. */
async function openStore(
  options: StoreOptions,
  disk: LocalDisk,
  ages: Ages,
  log: Log,
): Promise<Journal | HoldfastError> {
  let journal: Journal | null = null;
  try {
    journal = await openJournal({
      disk,
      folder: storeFolder,
      host: options.peer.self,
      random: options.random,
      clock: options.clock,
      log,
      floor: options.floor ?? 0,
      build: options.build ?? thisBuild,
    });
    const { store } = journal.superblock.state;
    await ages.opened(disk, store, options.tooOld).catch((error: unknown) => {
      throw fromDisk(error, 'looking at the age of the store');
    });
    return journal;
  } catch (error) {
    await journal?.close();
    if (error instanceof HoldfastError && error.code !== 'bad-request') {
      log.error(error.message);
      return error;
    }
    throw error;
  }
}
