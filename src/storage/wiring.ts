// Builds the parts of one host's object store and connects them, in stages from the bottom up: local state, consensus,
// disks, views, VM objects, repair. Parts subscribe to the directory and to peer sessions when they are constructed,
// and are notified in that order.

import { HoldfastError } from '../model/errors.ts';
import type { EventType } from '../model/events.ts';
import { incarnation as asIncarnation, type HostId, type VmId } from '../model/ids.ts';
import type { Timings } from '../model/limits.ts';
import type { ClusterSettings } from '../model/settings/settings.ts';
import { followTimingProfile } from '../model/settings/timing-profile.ts';
import type { Peer } from '../peer/peer.ts';
import { typedPeer } from '../peer/typed-peer.ts';
import type { Clock } from '../ports/clock.ts';
import type { Log } from '../ports/log.ts';
import type { Probe } from '../ports/probe.ts';
import type { Random } from '../ports/random.ts';
import type { Streams } from '../ports/streams.ts';
import type { WorkerThreads } from '../ports/workers.ts';
import type { VmImages } from './api/catalog.ts';
import { createComponentStore } from './component/store.ts';
import { defaultThresholds } from './devices/fullness.ts';
import { measured } from './devices/measured-disk.ts';
import { type DeviceOptions, openMainStore, openPool } from './devices/open.ts';
import { OperationSpace } from './devices/operation-space.ts';
import { deviceWith } from './devices/report.ts';
import { RollbackDetector } from './devices/rollback-detector.ts';
import { SlowDevices } from './devices/slow-devices.ts';
import { AccessibleVms } from './directory/accessible-vms.ts';
import { createDirectory, type DirectoryEntry } from './directory/directory.ts';
import { isSupported } from './directory/needs.ts';
import { Records } from './directory/records.ts';
import { DirectorySync } from './directory/sync.ts';
import { Tombstones } from './directory/tombstones.ts';
import { FailingReplicas } from './disk/failing-replicas.ts';
import { inThisThread } from './export/data-plane.ts';
import { hostPresence } from './export/host-presence.ts';
import { ServedDisks } from './export/served-disks.ts';
import { floorOf } from './journal/floor.ts';
import type { Journal } from './journal/journal.ts';
import { LinkMonitor } from './link/link-monitor.ts';
import { confirmationClient, serveConfirmations } from './lock/confirm.ts';
import { Heartbeats } from './lock/heartbeat.ts';
import { LeaseHolder } from './lock/holder.ts';
import { Locks } from './lock/locks.ts';
import { LongestLease } from './lock/longest-lease.ts';
import { LeaseVoter } from './lock/voter.ts';
import { VmCreator } from './objects/create.ts';
import { HostViews, type StoreMember, storeReachability } from './objects/host-views.ts';
import { Janitor } from './objects/janitor.ts';
import { createMetadata } from './objects/metadata.ts';
import { ObjectViews } from './objects/object-views.ts';
import { VmRemover } from './objects/remove.ts';
import { createResyncReports } from './objects/resync-progress.ts';
import { VmViews } from './objects/vm-views.ts';
import { Watches } from './objects/watches.ts';
import { DeviceBackoff } from './placement/device-backoff.ts';
import { availableBytesOn, devicesAt, lessAwaited, withReplicasBuilt } from './placement/offers.ts';
import { createSites } from './placement/sites.ts';
import { trackUsage } from './placement/usage.ts';
import { createRegisters } from './register/registers.ts';
import { createAbsence } from './repair/absence.ts';
import { createLayoutChange } from './repair/layout-change.ts';
import { createOfflineRepair } from './repair/offline-repair.ts';
import { createPolicyChange } from './repair/policy-change.ts';
import type { RelocationMessages } from './repair/relocation/messages.ts';
import { Relocations } from './repair/relocation/relocations.ts';
import { createRelocation } from './repair/relocation/requests.ts';
import { createRepair, type Repair } from './repair/repair.ts';
import { createVoterChange } from './repair/voter-change.ts';
import { createWorkers } from './workers/control/workers.ts';

/** A journal that commits faster than this does not report its speed. */
const minReportedCommitMs = 10;

export interface StoreOptions extends DeviceOptions {
  readonly peer: Peer;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly probe: Probe;
  readonly streams: Streams;
  /** Absent: disk I/O runs on this thread. */
  readonly workers?: WorkerThreads | undefined;
  readonly timings: Timings;
  /** Hosts of the cluster, this one included, and whether they hold data. */
  readonly members: () => readonly StoreMember[];
  /** The host was a member and has been removed permanently. */
  readonly isRemoved: (host: HostId) => boolean;
  /** Absent: nothing is set. */
  readonly settings?: Pick<ClusterSettings, 'get' | 'all' | 'onChange'>;
  /** Absent: no VM has a disk on Ceph. */
  readonly images?: VmImages;
  /** Path of the socket that serves a disk of a VM. */
  readonly socketPath: (vm: VmId, disk: string) => string;
  readonly emit: (
    type: EventType,
    text: string,
    vm?: { readonly vm: VmId; readonly name: string },
  ) => void;
}

// Each stage takes the parts of the earlier ones, and returns them with its own.
type Local = Awaited<ReturnType<typeof openLocalState>>;
type WithConsensus = ReturnType<typeof addConsensus>;
type WithDisks = ReturnType<typeof addDisks>;
type WithViews = ReturnType<typeof addViews>;
type WithVmObjects = ReturnType<typeof addVmObjects>;
export type StoreParts = ReturnType<typeof addRepair>;

/** Opens the devices and builds all parts. None of them is started. */
export async function assembleStore(options: StoreOptions): Promise<StoreParts> {
  const local = await openLocalState(options);
  return addRepair(addVmObjects(addViews(addDisks(addConsensus(local)))));
}

/** The devices, the journal and the directory. */
async function openLocalState(options: StoreOptions) {
  const { peer, clock, random, probe, timings, emit } = options;
  const self = peer.self;
  const log = options.log.child('storage');
  const memberHosts = () => options.members().map(({ host }) => host);
  const isMember = (host: HostId) => options.members().some((member) => member.host === host);

  const disk = measured(options.disk, clock);
  const rollbacks = new RollbackDetector({
    peer,
    clock,
    random,
    log,
    intervalMs: timings.agingIntervalMs,
  });
  const opening = { self, clock, random, log, disk, rollbacks, emit };
  const onRollback = [options.onRollback];
  const journal = await openMainStore(
    {
      ...options,
      onRollback(error, note) {
        for (const listener of onRollback) listener(error, note);
      },
    },
    opening,
  );
  const isDamaged = journal instanceof HoldfastError;
  if (isDamaged) emit('storage.damaged', `The store of ${self} is not used: ${journal.message}`);
  // A store that cannot be read gives no incarnation. The host then votes for nothing, but its heartbeats must still
  // not be taken for those of an earlier start.
  const incarnation = isDamaged
    ? asIncarnation(Math.floor(clock.wallTime()))
    : journal.superblock.state.incarnation;

  const directory = createDirectory();
  const usage = trackUsage(directory);
  const sync = new DirectorySync({ peer, clock, log, timings, directory, isMember });
  const longestLease = isDamaged ? null : new LongestLease(journal.superblock, clock, log);
  const { devices, mainDevice } = await openPool(options, opening, journal, usage);
  return {
    options,
    self,
    peer,
    clock,
    random,
    log,
    probe,
    timings,
    emit,
    memberHosts,
    isMember,
    rollbacks,
    onRollback,
    journal,
    incarnation,
    longestLease,
    devices,
    mainDevice,
    directory,
    usage,
    sync,
  };
}

/** Heartbeats, leases, registers and locks. They refer to each other, so the earlier ones get callbacks. */
function addConsensus(parts: Local) {
  const { options, self, peer, clock, random, log, probe, timings } = parts;
  const { journal, incarnation, longestLease, devices, directory, sync } = parts;
  const inForce =
    options.settings === undefined
      ? () => timings
      : followTimingProfile(timings, options.settings, () => heartbeats.retime());
  const voter = new LeaseVoter({
    clock,
    probe,
    incarnation,
    longestLeaseMs: () => longestLease?.ms ?? timings.leaseDurationMs,
    reachableSince: (host) => heartbeats.reachableSince(host),
    regainMs: 4 * timings.heartbeatIntervalMs,
  });
  const holder: LeaseHolder = new LeaseHolder({
    clock,
    log,
    probe,
    leaseDurationMs: timings.leaseDurationMs,
    safetyMarginMs: timings.safetyMarginMs,
    confirm: confirmationClient(peer, timings.registerTimeoutMs),
    reconfirm: (vm, epoch) => locks.reconfirm(vm, epoch),
    beatNow: (hosts) => heartbeats.beatNow(hosts),
  });
  const slowDevices = wireSlowDevices(parts, () => heartbeats);
  const space: OperationSpace = new OperationSpace({
    self: parts.self,
    clock,
    members: parts.memberHosts,
    reportOf: (host) => (heartbeats.isReachable(host) && heartbeats.lastFrom(host)?.store) || null,
    diskOf: (object) => directory.disk(object),
    announce: () => heartbeats.beatNow(parts.memberHosts()),
  });
  const heartbeats: Heartbeats = new Heartbeats({
    peer,
    clock,
    timings,
    inForce,
    incarnation,
    holder,
    members: parts.memberHosts,
    voter: () => voter,
    store: () => ({
      ...slowDevices.judge(devices.report()),
      ...commitLatency(journal),
      ...space.report(),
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
    timings,
    admission: voter,
    commitMs: (host) =>
      heartbeats.isReachable(host) ? (heartbeats.lastFrom(host)?.store.commitMs ?? 0) : null,
    onCommitted: (record, ballot, notified) => {
      const entry = { record, ballot };
      if (directory.update(entry)) sync.announce(entry, notified);
    },
    onLearned: (record, ballot) => directory.update({ record, ballot }),
    onMissed: (host, objects) => sync.want(host, objects),
  });
  for (const accepted of registers.committed()) directory.update(accepted);
  // A voter that missed a commit learns of it here, whichever hosts are down: see register.md, "Learning".
  directory.onChange(({ id }) => {
    const { record, ballot } = directory.get(id) as DirectoryEntry;
    registers.learn(record, ballot);
  });
  serveConfirmations(peer, registers, voter);

  const records = new Records({ registers, directory, self });
  const locks = new Locks({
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
    isReachable: (host) => heartbeats.isReachable(host),
    commitLatency: () => commitLatency(journal),
  });
  const isReachable = storeReachability(heartbeats);
  return { ...parts, holder, heartbeats, registers, records, locks, isReachable, inForce, space };
}

function wireSlowDevices(parts: Local, heartbeats: () => Heartbeats): SlowDevices {
  const { options, self, clock, timings } = parts;
  const reportOf = ({ host, kind }: StoreMember) =>
    kind === 'full' && heartbeats().isReachable(host) ? heartbeats().lastFrom(host)?.store : null;
  return new SlowDevices({
    self,
    clock,
    slowAfterMs: timings.slowDeviceAfterMs,
    emit: parts.emit,
    reports: () => options.members().flatMap((member) => reportOf(member) ?? []),
  });
}

/** The writer side: the disks that this host exports to its guests. */
function addDisks(parts: WithConsensus) {
  const { options, peer, clock, log, probe, timings, emit } = parts;
  const { directory, records, holder, heartbeats, isReachable, inForce } = parts;
  const deviceBackoff = new DeviceBackoff(clock);
  const failingReplicas = new FailingReplicas(clock);
  const members = parts.memberHosts;
  const link = new LinkMonitor({ peer, clock, timings, inForce, heartbeats, members, emit });
  directory.onChange((record) => failingReplicas.onRecord(record));
  const presence = hostPresence(heartbeats, clock, timings);
  const { workers: threads, streams, isRemoved } = options;
  const workers =
    threads &&
    createWorkers({
      ...parts,
      threads,
      failingReplicas,
      presence,
      members,
      isRemoved,
      ownLink: link.paths,
    });
  parts.onRollback.push(() => workers?.disconnect());
  const disks = new ServedDisks({
    peer,
    clock,
    log,
    probe,
    timings,
    emit,
    directory,
    records,
    holder,
    heartbeats,
    isReachable,
    deviceBackoff,
    failingReplicas,
    ownLink: link.paths,
    presence,
    dataPlane: workers?.disks ?? inThisThread(holder, { clock, log, streams }),
    socketPath: options.socketPath,
  });
  return { ...parts, deviceBackoff, failingReplicas, link, workers, disks };
}

/** What is derived from the directory and the heartbeats. */
function addViews(parts: WithDisks) {
  const { options, peer, clock, timings, directory, usage, heartbeats, isReachable, disks } = parts;
  const accessibleVms = new AccessibleVms(directory, isReachable);
  const resyncReports = createResyncReports({
    peer,
    clock,
    own: () => disks.resyncs(),
    ownOf(object) {
      const record = directory.disk(object);
      const resync = record === null ? null : disks.openDisk(record)?.resync();
      return resync == null ? null : { object, ...resync };
    },
  });
  const sites = createSites({
    clock,
    members: options.members,
    // Nothing is spread to a host in maintenance.
    isReachable: (host) => heartbeats.isReachable(host) && maintenanceOf(options, host) === null,
    settledMs: timings.repairDelayMs / 10,
  });
  const vmViews = new VmViews(directory, isReachable, accessibleVms);
  const hostViews = new HostViews(heartbeats, usage, () =>
    options.members().map((member) => {
      const maintenance = maintenanceOf(options, member.host);
      return maintenance === null ? member : { ...member, maintenance };
    }),
  );
  const objectViews = new ObjectViews({
    directory,
    heartbeats,
    isReachable,
    sites,
    resyncOf: (object) => resyncReports.of(object),
  });
  const absence = createAbsence({
    clock,
    timings,
    usage,
    heartbeats,
    members: parts.memberHosts,
    isExpectedBack: (host) => maintenanceOf(options, host) === 'on',
  });
  return {
    ...parts,
    accessibleVms,
    resyncReports,
    sites,
    vmViews,
    hostViews,
    objectViews,
    absence,
  };
}

/** The components on this host's devices, and the creation, removal, metadata and watches of VMs. */
function addVmObjects(parts: WithViews) {
  const { options, self, peer, clock, random, log, timings, memberHosts, isReachable } = parts;
  const { directory, sync, records, locks, holder, heartbeats } = parts;
  const { accessibleVms, sites, vmViews, hostViews, absence } = parts;
  const components = wireComponents(parts);
  const remover = new VmRemover({
    self,
    directory,
    records,
    locks,
    holder,
    images: options.images,
    fetchFromAll: (objects) => sync.fetchFrom(memberHosts(), objects),
    isGone: ({ host, store }) => absence.isGone(host, store),
    isRemoved: ({ host }) => options.isRemoved(host),
    isReplaced: ({ host, store }) => absence.isReplaced(host, store),
  });
  const creator = new VmCreator({
    peer,
    random,
    log,
    directory,
    records,
    locks,
    holder,
    remover,
    sites,
    images: options.images,
    marksPins: () => floorOf(parts.journal).floor() >= 2,
    caughtUp: () => sync.caughtUp(),
    placementHosts: () => hostViews.placementHosts(),
    members: options.members,
  });
  const janitor = new Janitor({
    self,
    clock,
    log,
    directory,
    records,
    creator,
    remover,
    isReachable,
    images: options.images,
    intervalMs: timings.directorySyncMs,
    members: memberHosts,
  });

  // Most hosts never need this second index, so it is built on first use.
  let namespaces: AccessibleVms | null = null;
  function accessibleNamespaces(): AccessibleVms {
    namespaces ??= new AccessibleVms(directory, isReachable, 'namespace');
    return namespaces;
  }
  const metadata = createMetadata({
    directory,
    records,
    accessibleVms: (scope) => (scope === 'vm' ? accessibleVms : accessibleNamespaces()),
    accessibility: (vms, scope) => vmViews.accessibilityAmong(vms, scope),
  });
  const watches = new Watches({
    clock,
    directory,
    heartbeats,
    accessibleVms,
    accessibleNamespaces,
  });
  return { ...parts, components, creator, remover, janitor, metadata, watches };
}

/** The server side: the replicas on this host's devices. */
function wireComponents({ options, peer, clock, log, timings, emit, ...parts }: WithDisks) {
  const { directory, devices, incarnation } = parts;
  return createComponentStore({
    peer,
    clock,
    log,
    incarnation,
    pool: devices,
    owner: parts.workers?.components,
    scrubIntervalMs: timings.scrubIntervalMs,
    timeoutMs: timings.componentTimeoutMs,
    onBadBlock(object, text) {
      const vm = directory.disk(object)?.vm;
      const namespace = vm === undefined ? null : directory.namespace(vm);
      emit('storage.badBlock', text, namespace ?? undefined);
    },
    isDeleted: (object) => directory.isDeleted(object),
    diskOf(object) {
      // Components that seem orphaned may be named in fields that this build does not know.
      const record = directory.disk(object);
      return record !== null && isSupported(record) ? record : null;
    },
    freeBytesForReplicas(store) {
      const report = devices.report();
      const device = store === undefined ? report : deviceWith(report, store);
      const { fullAtPercent } = options.thresholds ?? defaultThresholds;
      return device === null ? 0 : availableBytesOn({ ...lessAwaited(device), fullAtPercent });
    },
  });
}

/** Background work: repair of running and powered-off VMs, and garbage collection of components and tombstones. */
function addRepair(parts: WithVmObjects) {
  const { options, self, peer, clock, log, timings, directory, records, registers } = parts;
  const { locks, holder, heartbeats, disks, absence, hostViews, components } = parts;
  const policyChange = createPolicyChange({
    isReachable: parts.isReachable,
    directory,
    records,
    placementHosts: () => hostViews.placementHosts(),
    members: () => options.members().length,
  });
  const view = clusterView(parts, (object): boolean => repair.isStepRunning(object));
  const repair: Repair = wireRepair(parts, view, policyChange);
  const relocation = createRelocation({
    ...view,
    clock,
    timings,
    peer: typedPeer<RelocationMessages>(peer),
    log: log.child('balance'),
    members: parts.memberHosts,
    settings: options.settings,
  });
  const offlineRepair = createOfflineRepair({
    self,
    clock,
    timings,
    directory,
    locks,
    holder,
    disks,
    absence,
    log: log.child('repair'),
    relocations: view.relocations,
    isMember: parts.isMember,
    isHostReachable: (host) => heartbeats.isReachable(host),
    isWithoutStore: (host) => heartbeats.lastFrom(host)?.store.id === null,
    isStoreReachable: parts.isReachable,
    devicesWithCapacity: () =>
      hostViews
        .placementHosts()
        .flatMap(devicesAt)
        .flatMap((device) => (availableBytesOn(device) > 0 ? device.store : [])),
    isStepRunning: (object) => repair.isStepRunning(object),
  });
  directory.onChange((record, previous) => {
    if (record.kind === 'disk' && isSupported(record)) components.objectChanged(record, previous);
    if (record.kind === 'tombstone' && previous?.kind !== 'namespace') {
      components.objectDeleted(record.id);
    }
  });
  const tombstones = new Tombstones({
    peer,
    clock,
    log,
    timings,
    directory,
    registers,
    members: parts.memberHosts,
    isReachable: (host) => heartbeats.isReachable(host),
    objectsHere: () => components.objects(),
  });
  return { ...parts, policyChange, repair, relocation, offlineRepair, tombstones };
}

/** What repair and relocation believe about the cluster. */
function clusterView(parts: WithVmObjects, isStepRunning: Repair['isStepRunning']) {
  const { options, clock, directory, absence, sites, hostViews, deviceBackoff, failingReplicas } =
    parts;
  const placementHosts = () =>
    hostViews.placementHosts().map((host) => deviceBackoff.apply(withReplicasBuilt(host)));
  const view = { directory, sites, placementHosts, isStoreReachable: parts.isReachable };
  const relocations = new Relocations({
    ...view,
    clock,
    isStepRunning,
    settings: options.settings,
  });
  return { ...view, absence, failingReplicas, relocations };
}

function wireRepair(
  parts: WithVmObjects,
  view: ReturnType<typeof clusterView>,
  policyChange: ReturnType<typeof createPolicyChange>,
) {
  const { self, peer, clock, log, probe, timings, emit, directory, records, holder } = parts;
  const { heartbeats, isReachable, disks, deviceBackoff, absence, sites } = parts;
  const { placementHosts, relocations } = view;
  return createRepair({
    ...view,
    self,
    clock,
    timings,
    emit,
    holder,
    log: log.child('repair'),
    policyChange,
    voterChange: createVoterChange({
      self,
      records,
      holder,
      probe,
      isReachable,
      isFull: (host) => heartbeats.lastFrom(host)?.store.isFull === true,
    }),
    openDisks: () => disks.openDisks(),
    layoutChange: createLayoutChange({
      peer,
      clock,
      directory,
      sites,
      relocations,
      placementHosts,
      deviceBackoff,
      openDisk: (record) => disks.openDisk(record),
      deviceOf({ host, store }) {
        const report = heartbeats.isReachable(host) ? heartbeats.lastFrom(host)?.store : undefined;
        return report === undefined ? null : deviceWith(report, store);
      },
      isAway: ({ host, store }) => !isReachable(host, store),
      isLost: ({ host, store }) => absence.isGone(host, store),
    }),
  });
}

function maintenanceOf({ settings }: StoreOptions, host: HostId): 'on' | 'evacuate' | null {
  const setting = settings?.get('maintenance', host) ?? null;
  return setting === null ? null : setting.evacuateData ? 'evacuate' : 'on';
}

function commitLatency(journal: Journal | HoldfastError): { commitMs?: number } {
  const commitMs = journal instanceof HoldfastError ? 0 : Math.round(journal.commitMs);
  return commitMs < minReportedCommitMs ? {} : { commitMs };
}
