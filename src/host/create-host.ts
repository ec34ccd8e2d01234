// One host, built out of the rooms: networks at the bottom, then the store, HA, and the manager on
// top. Everything from outside comes through the ports; the same code runs on real machines and on
// virtual time.

import { createHa } from '../ha/ha.ts';
import type { Manager } from '../manager/api.ts';
import { createDiskServices } from '../manager/disk/export.ts';
import { createManager } from '../manager/manager.ts';
import { createPolicies } from '../manager/policy/policies.ts';
import { loadLevels } from '../manager/settings/level-setting.ts';
import { ClusterUpgrade } from '../manager/settings/upgrade.ts';
import type { DeviceClass } from '../model/device.ts';
import { type Build, type Levels, thisBuild } from '../model/feature-level.ts';
import type { HostKind } from '../model/host.ts';
import type { HostId, VmId } from '../model/ids.ts';
import type { Timings } from '../model/limits.ts';
import { createPeer } from '../peer/peer.ts';
import type { HostPorts } from '../ports/ports.ts';
import type { SmallFile } from '../ports/small-file.ts';
import type { Transport } from '../ports/transport.ts';
import { createRunner } from '../runner/runner.ts';
import type { Storage } from '../storage/api/storage.ts';
import type { FillThresholds } from '../storage/devices/fullness.ts';
import { createStore } from '../storage/store.ts';
import { createEventLog } from '../telemetry/event-log.ts';
import { watchFailedStore } from './failed-store.ts';
import { type Member, type MemberList, shareMembers } from './members.ts';

export interface HostOptions {
  readonly cluster: string;
  readonly name: HostId;
  readonly kind: HostKind;
  readonly members: MemberList;
  /** Where this host keeps the named storage policies. */
  readonly policyFile: SmallFile;
  /** Where this host keeps the cluster's feature level. It must not be in the store, which may be emptied. */
  readonly levelFile: SmallFile;
  /** The release that this host runs; absent: this one. */
  readonly build?: Build;
  readonly timings: Timings;
  readonly socketPath: (vm: VmId, disk: string) => string;
  /** Class of the main device; absent: the usual class. */
  readonly diskClass?: DeviceClass;
  /** Bytes of the main device that components may use; null: all. */
  readonly capacityBytes: number | null;
  /** How full a device must be to be reported, and to take no new objects; absent: the usual values. */
  readonly thresholds?: FillThresholds;
}

export interface Host {
  readonly manager: Manager;
  /** The cluster's feature level and floor, for hosts that join here. */
  levels(): Levels;
  /** To be called when the member list has grown in another way than by what other hosts told: a host has joined
   * here. */
  membersChanged(): void;
  /** Ends the daemon's part; guests go on under their guards until their deadlines. */
  stop(): Promise<void>;
}

/** Parts that can be replaced by other ways to do HA, with which the product is compared. A daemon passes none of them:
 * it runs the defaults. */
export interface HostParts {
  readonly createHa?: typeof createHa;
  /** Returns the store as HA alone sees it; users and the runner see the store itself. */
  readonly storageForHa?: (storage: Storage) => Storage;
}

/** Creates and starts a host. Rejects if the store belongs to another host or cannot be looked at, and if the cluster
 * has locked this build out. */
export async function createHost(
  ports: HostPorts,
  options: HostOptions,
  parts: HostParts = {},
): Promise<Host> {
  const { clock, random, probe } = ports;
  const { name: self, timings, members, build = thisBuild } = options;
  const log = ports.log.child(self);
  const events = createEventLog(self, clock, log.child('events'));
  const loaded = await loadLevels(options.levelFile, build, log);
  // Removed hosts are still called, so that they hear of their removal. Nothing that they send is accepted: what they
  // know may be forgotten here, and must not come back.
  const common = { self, clock, log, isHeard: (host: HostId) => !members.isRemoved(host) };
  const storagePeer = createPeer({
    ...common,
    network: 'storage',
    transport: ports.storageNetwork,
  });
  const haPeer = createPeer({ ...common, network: 'HA', transport: ports.haNetwork });

  /** Since when this host listens to all others; null: it does not yet. */
  let upSinceMs: number | null = null;
  let wasRemoved = false;
  function setPeers(): void {
    const list = members.list();
    if (!wasRemoved && list.length > 0 && !list.some((member) => member.name === self)) {
      wasRemoved = true;
      const text = `${self} was removed from the cluster: nothing that is here counts any more`;
      log.error(`${text}; its daemon may be stopped`);
      events.emit('host.removed', text);
      if (upSinceMs !== null) leave();
    }
    const others = wasRemoved ? [] : list.filter((member) => member.name !== self);
    setAddresses(ports.storageNetwork, others, (member) => member.storageAddress);
    setAddresses(ports.haNetwork, others, (member) => member.haAddress);
    upgrade.checkUnanimity();
  }

  /** Removed hosts are admitted with any build: they must hear of their removal. */
  function enforceFloor(): void {
    for (const network of [ports.storageNetwork, ports.haNetwork]) {
      network.admit((host, level) => level >= upgrade.levels.floor || members.isRemoved(host));
    }
  }

  function setAddresses(
    network: Transport,
    others: readonly Member[],
    addressOf: (member: Member) => string,
  ): void {
    const at = (some: readonly Member[]) => new Map(some.map((one) => [one.name, addressOf(one)]));
    // A removed machine that was set up anew is a member again, under another name.
    const inUse = new Set(members.list().map(addressOf));
    const former = members
      .removed()
      .filter((one) => one.name !== self && !inUse.has(addressOf(one)));
    network.setPeers(at(others), at(wasRemoved ? [] : former));
  }

  const store = await createStore({
    peer: storagePeer,
    clock,
    random,
    log,
    probe,
    cluster: options.cluster,
    disk: ports.disk,
    devices: ports.devices ?? [],
    ...(options.diskClass === undefined ? {} : { diskClass: options.diskClass }),
    streams: ports.streams,
    timings,
    members: () =>
      members.list().map(({ name, kind, site = null }) => ({ host: name, kind, site })),
    isRemoved: (host) => members.isRemoved(host),
    socketPath: options.socketPath,
    capacityBytes: options.capacityBytes,
    ...(options.thresholds === undefined ? {} : { thresholds: options.thresholds }),
    floor: loaded.floor,
    build,
    tooOld(error, note) {
      void storagePeer.stop();
      void note().then(() => ports.restart(`its store can not be used: ${error.message}`));
    },
    emit: events.emit,
  });
  const upgrade = new ClusterUpgrade({
    self,
    build,
    peers: [storagePeer, haPeer],
    members: () => members.list().map((member) => member.name),
    file: options.levelFile,
    loaded,
    store,
    clock,
    log: log.child('upgrade'),
    emit: events.emit,
    onChange() {
      enforceFloor();
      for (const one of shared) one.tellAll();
    },
  });
  const runner = createRunner({
    self,
    kind: options.kind,
    storage: store,
    guests: ports.guests,
    clock,
    log: log.child('runner'),
    probe,
    timings,
    emit: events.emit,
  });
  const ha = (parts.createHa ?? createHa)({
    self,
    kind: options.kind,
    members: () => members.list().map((member) => member.name),
    peer: haPeer,
    clock,
    random,
    log: log.child('ha'),
    probe,
    timings,
    storage: parts.storageForHa?.(store) ?? store,
    runner,
    emit: (event) => events.add(event),
  });
  const policies = createPolicies({
    peers: [storagePeer, haPeer],
    file: options.policyFile,
    clock,
    timings,
    log: log.child('policies'),
  });
  const diskServices = createDiskServices({ storage: store, self, log: log.child('disks') });
  async function removeHost(name: HostId): Promise<void> {
    await members.remove(name);
    for (const one of shared) one.tellAll();
    setPeers();
  }

  const manager = createManager({
    cluster: options.cluster,
    accelerator: () => ports.guests.accelerator,
    storage: store,
    ha,
    runner,
    events,
    policies,
    diskServices,
    removeHost,
    isLastIssuer: (host) => members.isLastIssuer(host),
    upgrade,
    guestConsoles: ports.consoles ?? null,
    peer: haPeer,
    clock,
    timings,
    upSinceMs: () => upSinceMs ?? clock.now(),
  });
  const shared = [storagePeer, haPeer].map((peer) =>
    shareMembers({
      peer,
      members,
      log,
      onChange: setPeers,
      report: () => upgrade.report(),
      onReport: (from, report) => upgrade.receive(from, report),
    }),
  );

  const failedStore = watchFailedStore({
    clock,
    disk: ports.disk,
    log,
    failure: () => store.failure(),
    restart: ports.restart,
  });

  /** Stops what a removed host still does. Users may have recreated the VMs that were given up with this host, from the
   * same disks if those are on shared storage. */
  function leave(): void {
    runner.leave();
    ha.stop();
    diskServices.leave();
    void ports.storageNetwork.stop();
    void ports.haNetwork.stop();
  }

  async function stop(): Promise<void> {
    failedStore.stop();
    upgrade.stop();
    policies.stop();
    ha.stop();
    await manager.stop();
    await diskServices.stop();
    await runner.detach();
    await store.stop();
    await Promise.all([haPeer.stop(), storagePeer.stop()]);
  }

  try {
    enforceFloor();
    upgrade.start();
    // First find the guests of an earlier daemon. Until then no lock that names this host may count as forgotten, and
    // nothing may be started here.
    storagePeer.start();
    setPeers();
    await runner.recover();
    store.start();
    store.releaseForgotten();
    haPeer.start();
    setPeers();
    ha.start();
    upSinceMs = clock.now();
    if (wasRemoved) leave();
  } catch (error) {
    await stop();
    throw error;
  }

  return {
    manager,
    levels: () => upgrade.levels,
    membersChanged() {
      setPeers();
      for (const one of shared) one.tellAll();
    },
    stop,
  };
}
