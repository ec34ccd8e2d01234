// Assembles one host from its modules, bottom up: networks, store, runner, HA, manager. All I/O goes through the ports,
// so the same code runs on real machines and on virtual time.

import { createHa } from '../ha/ha.ts';
import type { Manager } from '../manager/api.ts';
import type { ScheduleBackend } from '../manager/backup/schedules/context.ts';
import { createDiskExporter } from '../manager/ceph/image-exports.ts';
import type { HostContext } from '../manager/context/host.ts';
import { loggingAs } from '../manager/context/host.ts';
import { createManagerContext } from '../manager/context/manager.ts';
import { withChains } from '../manager/disk/chain-export.ts';
import type { DiskServices } from '../manager/disk/export.ts';
import { createEventLog, type EventLog } from '../manager/history/event-log.ts';
import { ClusterHistory } from '../manager/history/history.ts';
import { PlannedDowntime } from '../manager/maintenance/planned-downtime.ts';
import { createManager } from '../manager/manager.ts';
import { createPolicies } from '../manager/policy/policies.ts';
import { loadLevels } from '../manager/settings/level-setting.ts';
import { ClusterUpgrade } from '../manager/settings/upgrade.ts';
import type { DeviceClass } from '../model/device.ts';
import { HoldfastError } from '../model/errors.ts';
import type { ClusterEvent } from '../model/events.ts';
import { type Build, type Levels, thisBuild } from '../model/feature-level.ts';
import type { HostKind } from '../model/host.ts';
import type { HostId, VmId } from '../model/ids.ts';
import type { Timings } from '../model/limits.ts';
import type { ClusterSettings } from '../model/settings/settings.ts';
import { timingProfileOf } from '../model/settings/timing-profile.ts';
import type { Log } from '../ports/log.ts';
import type { HostPorts } from '../ports/ports.ts';
import type { SmallFile } from '../ports/small-file.ts';
import type { Runner } from '../runner/api.ts';
import { ImageIndex } from '../runner/ceph/image-index.ts';
import { Storages } from '../runner/ceph/storages.ts';
import { createVmImages } from '../runner/ceph/vm-images.ts';
import { createRunner } from '../runner/runner.ts';
import type { FullnessThresholds } from '../storage/devices/fullness.ts';
import { serveImage } from '../storage/export/image-export.ts';
import { createLocalNbd } from '../storage/export/local-nbd.ts';
import { createExportCopier } from '../storage/export/nbd/sparse-copy.ts';
import { createStore, type Store } from '../storage/store.ts';
import { type CaKeyShare, CaKeySharing, type CaKeyStore } from './ca-key-sharing.ts';
import {
  CertificateRotation,
  type CertificateStore,
  type RotatedCertificate,
} from './certificate-rotation.ts';
import { watchFailedStore } from './failed-store.ts';
import { gossipMembers, type MemberGossip, type MemberList } from './members.ts';
import { type ClaimName, createNameClaims } from './name-claims.ts';
import { NameReuse } from './name-reuse.ts';
import { Networks } from './networks.ts';
import { loadSettings } from './settings/local-copy.ts';
import { GossipedSettings } from './settings/settings.ts';

export interface HostOptions {
  readonly cluster: string;
  readonly name: HostId;
  readonly kind: HostKind;
  readonly members: MemberList;
  /** Absent: the hosts have no certificates. */
  readonly caKey?: CaKeyStore;
  readonly certificates?: CertificateStore;
  /** Where this host keeps the named storage policies. */
  readonly policyFile: SmallFile;
  /** Where this host keeps the cluster's feature level. It must not be in the store, which may be emptied. */
  readonly levelFile: SmallFile;
  /** Where this host keeps the cluster settings. Like the level, they are outside the store. */
  readonly settingsFile: SmallFile;
  /** The release that this host runs; absent: this one. */
  readonly build?: Build;
  readonly timings: Timings;
  readonly socketPath: (vm: VmId, disk: string) => string;
  /** Class of the main device; absent: the default class. */
  readonly diskClass?: DeviceClass;
  /** Bytes of the main device that components may use; null: all. */
  readonly capacityBytes: number | null;
  /** The utilisation at which a device is reported, and at which it takes no new objects; absent: the defaults. */
  readonly thresholds?: FullnessThresholds;
  /** When the journal reserves its space on the main device. Absent: late, which spares short-lived hosts the writes. */
  readonly spareAfterMs?: number;
}

export interface Host {
  readonly manager: Manager;
  readonly settings: ClusterSettings;
  /** For events that the daemon observes outside the host's modules. */
  addEvent(event: ClusterEvent): void;
  /** The cluster's feature level and floor, for hosts that join here. */
  levels(): Levels;
  /** Call this when a host has joined through this one. Changes that arrive by gossip need no call. */
  membersChanged(): void;
  /** See `CaKeySharing.share`. */
  shareCaKey(hosts: readonly string[]): Promise<CaKeyShare>;
  rotateCertificate(host: string): Promise<RotatedCertificate>;
  /** See `NameReuse.agree`. */
  agreeOnReuse(name: HostId): Promise<void>;
  readonly claimName: ClaimName;
  /** Stops the daemon's modules. Guests keep running under their guards until their deadlines. */
  stop(): Promise<void>;
}

/** Parts that can be replaced, to compare other HA strategies or to do without real backups. A daemon passes none. */
export interface HostParts {
  readonly createHa?: typeof createHa;
  readonly scheduleBackend?: ScheduleBackend;
}

/** Creates and starts a host. Rejects if the store belongs to another host or cannot be read, and if this build is below
 * the cluster's floor. */
export async function createHost(
  ports: HostPorts,
  options: HostOptions,
  parts: HostParts = {},
): Promise<Host> {
  const { name: self, members, build = thisBuild } = options;
  const log = ports.log.child(self);
  const events = createEventLog(self, ports.clock, log.child('events'));
  const loaded = await loadLevels(options.levelFile, build, log);
  const networks = new Networks(self, ports, members, log);
  const settings = new GossipedSettings({
    self,
    members,
    peers: networks.peers,
    file: options.settingsFile,
    loaded: await loadSettings(options.settingsFile, log),
    clock: ports.clock,
    timings: options.timings,
    log: log.child('settings'),
    requireLevel: (): void => host.requireLevel(2, 'This setting'),
  });
  const storages = new Storages({
    self,
    settings,
    clock: ports.clock,
    ceph: ports.ceph,
    emit: events.emit,
    runsVms: options.kind !== 'witness',
    hasRbdDriver: () => ports.guests.capabilities().hasRbdDriver === true,
    imagesIn: (name): readonly string[] => images.of(name),
  });
  const base = { ports, options, build, log, events, loaded, networks, settings, storages };
  const store = await openStore(base);
  const images = new ImageIndex(store, ports.clock);
  const host = new RunningHost(base, store, parts);
  try {
    await host.start();
  } catch (error) {
    await host.stop();
    throw error;
  }
  return {
    manager: host.manager,
    settings,
    addEvent: (event) => events.add(event),
    levels: () => host.levels(),
    membersChanged: () => host.membersChanged(),
    shareCaKey: (hosts) => host.shareCaKey(hosts),
    rotateCertificate: (name) => host.rotateCertificate(name),
    agreeOnReuse: (name) => host.agreeOnReuse(name),
    claimName: host.claimName,
    stop: () => host.stop(),
  };
}

/** What exists before the store is opened. */
interface Base {
  readonly ports: HostPorts;
  readonly options: HostOptions;
  readonly build: Build;
  readonly log: Log;
  readonly events: EventLog;
  readonly loaded: Awaited<ReturnType<typeof loadLevels>>;
  readonly networks: Networks;
  readonly settings: GossipedSettings;
  readonly storages: Storages;
}

function openStore(base: Base): Promise<Store> {
  const { ports, options, build, log, events, loaded, networks, settings } = base;
  const { clock, random, probe } = ports;
  const { timings, members } = options;
  return createStore({
    peer: networks.storage,
    clock,
    random,
    log,
    probe,
    cluster: options.cluster,
    disk: ports.disk,
    devices: ports.devices ?? [],
    ...(options.diskClass === undefined ? {} : { diskClass: options.diskClass }),
    streams: ports.streams,
    workers: ports.workers,
    timings,
    members: () =>
      members.list().map(({ name, kind, site = null }) => ({ host: name, kind, site })),
    isRemoved: (host) => members.isRemoved(host),
    settings,
    images: createVmImages(base.storages, options.cluster, clock, log.child('ceph')),
    socketPath: options.socketPath,
    capacityBytes: options.capacityBytes,
    ...(options.thresholds === undefined ? {} : { thresholds: options.thresholds }),
    ...(options.spareAfterMs === undefined ? {} : { spareAfterMs: options.spareAfterMs }),
    floor: loaded.floor,
    build,
    onRollback(error, note) {
      void networks.storage.stop();
      void note().then(() => ports.restart(`its store cannot be used: ${error.message}`));
    },
    emit: events.emit,
  });
}

class RunningHost implements Omit<Host, 'addEvent'> {
  readonly manager: Manager;
  readonly claimName: ClaimName;
  readonly settings: ClusterSettings;
  readonly #base: Base;
  readonly #store: Store;
  readonly #upgrade: ClusterUpgrade;
  readonly #history: ClusterHistory;
  readonly #stops: (() => void | Promise<void>)[] = [];
  readonly #runner: Runner;
  readonly #ha: ReturnType<typeof createHa>;
  readonly #downtime: PlannedDowntime;
  readonly #policies: ReturnType<typeof createPolicies>;
  readonly #diskServices: DiskServices;
  readonly #gossip: readonly MemberGossip[];
  readonly #caKeySharing: CaKeySharing | null;
  readonly #certificateRotation: CertificateRotation | null;
  readonly #nameReuse: NameReuse;
  readonly #failedStore: { stop(): void };
  /** When the start was complete; null until then. */
  #upSinceMs: number | null = null;
  #wasRemoved = false;

  /** Builds the modules from the bottom up. */
  constructor(base: Base, store: Store, parts: HostParts) {
    const { ports, options, build, log, events, loaded, networks } = base;
    const { clock, random, probe } = ports;
    const { name: self, kind, timings, members } = options;
    const memberNames = () => members.list().map((member) => member.name);
    const { emit } = events;
    this.#base = base;
    this.settings = base.settings;
    this.#store = store;
    this.#upgrade = new ClusterUpgrade({
      self,
      build,
      loaded,
      store,
      clock,
      emit,
      peers: networks.peers,
      members: memberNames,
      file: options.levelFile,
      log: log.child('upgrade'),
      onChange: () => {
        this.#enforceFloor();
        this.#broadcastMembers();
        this.#history.checkLevel();
      },
    });
    this.#history = new ClusterHistory({
      self,
      clock,
      events,
      run: random.stream('history').id().slice(0, 16),
      files: ports.history ?? null,
      peers: [networks.ha, networks.storage],
      members: memberNames,
      level: () => this.#upgrade.level,
      vm: (nameOrId) => this.manager.vm(nameOrId),
      log: log.child('history'),
    });
    this.#runner = createRunner({
      self,
      kind,
      clock,
      probe,
      timings,
      emit,
      storage: store,
      guests: ports.guests,
      storages: base.storages,
      socketPath: options.socketPath,
      serveImage: (wanted) => serveImage({ ...wanted, streams: ports.streams, log }),
      nbd: createLocalNbd(ports.streams, log.child('nbd')),
      scratchFiles: ports.scratchFiles,
      peer: networks.storage,
      requireLevel: (level, feature) => this.#upgrade.require(level, feature),
      log: log.child('runner'),
    });
    this.#ha = (parts.createHa ?? createHa)({
      self,
      kind,
      clock,
      random,
      probe,
      timings,
      members: memberNames,
      peer: networks.ha,
      log: log.child('ha'),
      storage: store,
      runner: this.#runner,
      settings: this.settings,
      level: () => this.#upgrade.level,
      emit: (event) => events.add(event),
    });
    this.#policies = createPolicies({
      peers: networks.peers,
      file: options.policyFile,
      clock,
      timings,
      log: log.child('policies'),
    });
    const disksLog = log.child('disks');
    const exportFlat = createDiskExporter({
      storage: store,
      runner: this.#runner,
      socketPath: options.socketPath,
      serveImage: (wanted) => serveImage({ ...wanted, streams: ports.streams, log: disksLog }),
    });
    const layerFormat = () => ports.guests.layerFormat;
    const exportDisks = withChains(exportFlat, { storage: store, layerFormat });
    const hostContext: HostContext = {
      ...ports,
      self,
      cluster: options.cluster,
      timings,
      log,
      events,
      emit,
      random: random.stream('manager'),
      peer: networks.ha,
      storagePeer: networks.storage,
      peers: [networks.ha, networks.storage],
      storage: store,
      runner: this.#runner,
      ha: this.#ha,
      settings: this.settings,
      upgrade: this.#upgrade,
      policies: this.#policies,
      exportDisks,
      copyExport: createExportCopier(ports.streams),
      members: memberNames,
      isWitness: (host) => members.list().some((it) => it.name === host && it.kind === 'witness'),
      isLastIssuer: (host) => members.isLastIssuer(host),
      caKeyHolders: () => options.caKey?.holders() ?? null,
      removeHost: (host) => this.#removeHost(host),
      upSinceMs: () => this.#upSinceMs ?? clock.now(),
      onStop: (stop) => void this.#stops.push(stop),
    };
    const context = createManagerContext(hostContext);
    this.#diskServices = context.diskServices;
    this.#downtime = new PlannedDowntime(loggingAs(context, 'maintenance'));
    this.manager = createManager(context, {
      history: this.#history,
      downtime: this.#downtime,
      scheduleBackend: parts.scheduleBackend,
    });
    this.#gossip = networks.peers.map((peer) =>
      gossipMembers({
        peer,
        members,
        log,
        onChange: () => this.#applyMembers(),
        report: () => this.#upgrade.report(),
        onReport: (from, report) => this.#upgrade.receive(from, report),
      }),
    );
    const membership = { peer: networks.storage, members };
    const onInstalled = () => this.#broadcastMembers();
    this.#caKeySharing =
      options.caKey === undefined
        ? null
        : new CaKeySharing({ ...membership, store: options.caKey, onInstalled });
    this.#certificateRotation =
      options.certificates === undefined
        ? null
        : new CertificateRotation({
            ...membership,
            store: options.certificates,
            emit: base.events.emit,
            caKeyHolders: () => options.caKey?.holders() ?? [],
          });
    this.#nameReuse = new NameReuse({
      ...membership,
      clock,
      longestLeaseMs: () => store.longestLeaseMs(),
    });
    this.claimName = createNameClaims({
      peer: networks.storage,
      clock,
      timeoutMs: timings.failAfterMs,
      reachableHosts: () => store.reachableHosts(),
    });
    this.#failedStore = watchFailedStore({
      clock,
      disk: ports.disk,
      log,
      failure: () => store.failure(),
      restart: ports.restart,
    });
  }

  async start(): Promise<void> {
    const { networks, ports } = this.#base;
    this.#enforceFloor();
    this.#upgrade.start();
    this.#history.checkLevel();
    networks.storage.start();
    this.#applyMembers();
    this.#base.storages.start();
    // First adopt the guests of an earlier daemon. Until then no lock that names this host may be released as unused,
    // and nothing may be started here.
    await this.#runner.adoptGuests();
    this.#downtime.start();
    this.#store.start();
    this.#store.startBackgroundWork();
    networks.ha.start();
    this.#applyMembers();
    this.#ha.start();
    this.#upSinceMs = ports.clock.now();
    if (this.#wasRemoved) this.#leave();
  }

  async stop(): Promise<void> {
    await this.#fallBackToConfiguredLease();
    this.#failedStore.stop();
    this.#upgrade.stop();
    this.#policies.stop();
    this.#downtime.stop();
    this.#base.settings.stop();
    this.#ha.stop();
    await Promise.all(this.#stops.map(async (stop) => stop()));
    await this.#runner.detach();
    this.#base.storages.stop();
    await Promise.all([this.#store.stop(), this.#history.stop()]);
    await this.#base.networks.stop();
  }

  levels(): Levels {
    return this.#upgrade.levels;
  }

  requireLevel(level: number, feature: string): void {
    this.#upgrade.require(level, feature);
  }

  membersChanged(): void {
    this.#applyMembers();
    this.#broadcastMembers();
  }

  async shareCaKey(hosts: readonly string[]): Promise<CaKeyShare> {
    if (this.#caKeySharing === null)
      throw new HoldfastError('bad-request', 'The cluster has no CA');
    return this.#caKeySharing.share(hosts);
  }

  async rotateCertificate(host: string): Promise<RotatedCertificate> {
    if (this.#certificateRotation === null)
      throw new HoldfastError('bad-request', 'The cluster has no CA');
    this.requireLevel(2, 'Certificate rotation');
    return this.#certificateRotation.rotate(host);
  }

  agreeOnReuse(name: HostId): Promise<void> {
    return this.#nameReuse.agree(name);
  }

  /** No daemon restarts within the lease of the `fast` profile, so one that stops asks for the configured lease. */
  async #fallBackToConfiguredLease(): Promise<void> {
    const { options, settings, log } = this.#base;
    const { timings } = options;
    if (this.#upSinceMs === null || timingProfileOf(settings) !== 'fast') return;
    await this.#runner
      .prepareRestart(timings.leaseDurationMs - timings.safetyMarginMs)
      .catch((error: unknown) => log.warn(`cannot extend the leases: ${String(error)}`));
  }

  async #removeHost(name: HostId): Promise<void> {
    await this.#base.options.members.remove(name);
    this.#broadcastMembers();
    this.#applyMembers();
  }

  /** Acts on the current member list, which may no longer include this host. */
  #applyMembers(): void {
    const { options, log, events, networks } = this.#base;
    const self = options.name;
    const list = options.members.list();
    if (!this.#wasRemoved && list.length > 0 && !list.some((member) => member.name === self)) {
      this.#wasRemoved = true;
      const text = `${self} was removed from the cluster: its data is no longer used`;
      log.error(`${text}; its daemon may be stopped`);
      events.emit('host.removed', text);
      if (this.#upSinceMs !== null) this.#leave();
    }
    networks.connect(this.#wasRemoved);
    this.#nameReuse.membersChanged();
    this.#base.settings.membersChanged();
    this.#upgrade.checkUnanimity();
  }

  #broadcastMembers(): void {
    for (const gossip of this.#gossip) gossip.broadcast();
  }

  #enforceFloor(): void {
    this.#base.networks.enforceFloor(() => this.#upgrade.levels.floor);
  }

  /** Stops all that a removed host still does. Users may have recreated the VMs that were lost with this host, from the
   * same disks if those are on shared storage. */
  #leave(): void {
    this.#runner.leave();
    this.#downtime.stop();
    this.#ha.stop();
    this.#diskServices.leave();
    this.#base.networks.disconnect();
  }
}
