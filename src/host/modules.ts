// Builds the modules of a host, bottom up: networks, settings, store, runner, HA, manager. Nothing is started here.

import { pick } from 'es-toolkit/object';
import type { Ha } from '../ha/api.ts';
import { FenceAgents } from '../ha/fence-agents/fence-agents.ts';
import { createHa } from '../ha/ha.ts';
import { ClusterClock } from '../ha/membership/cluster-clock.ts';
import { ClusterHistory } from '../manager/cluster/history/history.ts';
import { PlannedDowntime } from '../manager/cluster/maintenance/planned-downtime.ts';
import { createEventLog } from '../manager/context/event-log.ts';
import { type ExportDisks } from '../manager/context/exported-disks.ts';
import { type HostContext, loggingAs } from '../manager/context/host.ts';
import { Policies } from '../manager/context/policy/policies.ts';
import { limitedStorage } from '../manager/context/quotas/limited-storage.ts';
import { ProjectLimits } from '../manager/context/quotas/limits.ts';
import { recordedStorage } from '../manager/context/recorded-storage.ts';
import { loadLevels } from '../manager/context/upgrade/level-setting.ts';
import { Upgrade } from '../manager/context/upgrade/upgrade.ts';
import { createManager } from '../manager/manager.ts';
import { withChains } from '../manager/services/export/chain-export.ts';
import { createDiskExporter } from '../manager/services/export/image-exports.ts';
import { resolvingNames } from '../manager/services/repositories/resolving.ts';
import { createManagerContext } from '../manager/shared-context.ts';
import { hasTwoNetworks } from '../model/address.ts';
import { thisBuild } from '../model/feature-level.ts';
import type { HostId, VmId } from '../model/ids.ts';
import { detourEvent } from '../model/link-health.ts';
import { mappedList } from '../model/primitives/mapped-list.ts';
import { hasSecondPath } from '../model/settings/settings.ts';
import { followTimingProfile } from '../model/settings/timing-profile.ts';
import { roughDuration } from '../model/text/rough-duration.ts';
import { AnyNetwork } from '../peer/any-network.ts';
import { Jobs } from '../ports/jobs.ts';
import type { Log } from '../ports/log.ts';
import type { HostPorts } from '../ports/ports.ts';
import type { Runner } from '../runner/api.ts';
import { createTransfers } from '../runner/capture/transfers.ts';
import { imageIndex } from '../runner/ceph/image-index.ts';
import { createVmImages } from '../runner/ceph/vm-images.ts';
import { CephPools } from '../runner/ceph-pools.ts';
import type { RunnerContext } from '../runner/context.ts';
import { NetworkProbes } from '../runner/network/network-probes.ts';
import { createRunner } from '../runner/runner.ts';
import type { LocalNbd } from '../storage/api/local-nbd.ts';
import type { Transfers } from '../storage/api/transfers.ts';
import { serveBase, serveImage } from '../storage/export/image-export.ts';
import { createLocalNbd } from '../storage/export/local-nbd.ts';
import { copyThrough } from '../storage/export/transfer-copy.ts';
import { createStore, type Store } from '../storage/store.ts';
import type { StoreOptions } from '../storage/wiring/local-state.ts';
import { withAssignedSites } from './assigned-sites.ts';
import { containedRunner, containedStorage } from './contained-listeners.ts';
import { hasGrace } from './keeper/pulse.ts';
import { formerHosts, installationOf, memberAt, memberNamed } from './members.ts';
import { Networks } from './networks.ts';
import type { HostOptions, HostParts } from './options.ts';
import { loadSettings } from './settings/local-copy.ts';
import { GossipedSettings } from './settings/settings.ts';

export type Base = Awaited<ReturnType<typeof openBase>>;

/** The store, and what all modules above it share. */
export async function openBase(ports: HostPorts, given: HostOptions, onLevelChange: () => void) {
  const { name: self, members, build = thisBuild } = given;
  const log = ports.log.child(self);
  let opened: Store | null = null;
  const { run, names, clock, events, jobs } = timeAndEvents(ports, given, () => opened);
  const loaded = await loadLevels(given.levelFile, build, log);
  const networks = new Networks(
    self,
    ports,
    members,
    { log, jobs },
    {
      isOn: (): boolean => hasSecondPath(settings),
      heartbeatIntervalMs: (): number => inForce().heartbeatIntervalMs,
      onChange: (hosts) => events.emit(...detourEvent(self, hosts)),
    },
  );
  const settings = new GossipedSettings({
    self,
    members,
    peers: networks.peers,
    file: given.settingsFile,
    loaded: await loadSettings(given.settingsFile, log),
    clock,
    jobs,
    timings: given.timings,
    log: log.child('settings'),
    random: ports.random.stream('settings'),
    emit: events.emit,
  });
  const { members: sited, hostSites } = withAssignedSites(members, settings);
  const options: HostOptions = { ...given, members: sited };
  const inForce = followTimingProfile(options.timings, settings, () => {});
  settings.onChange(() => networks.secondPath.wake());
  clock.onSharedStep = (byMs, wallTimeMs) => settings.timeStepped(byMs, wallTimeMs);
  const cephPools = new CephPools({
    self,
    settings,
    jobs,
    ceph: ports.ceph,
    emit: events.emit,
    runsVms: options.kind !== 'witness',
    hasRbdDriver: () => ports.guests.capabilities().hasRbdDriver === true,
    imagesIn: (name): readonly string[] => imagesIn(name),
  });
  const common = {
    ...pick(options, ['kind', 'cluster', 'clusterId', 'timings', 'socketPath']),
    self,
    clock,
    random: ports.random,
    probe: ports.probe,
    log,
    jobs,
    events,
    emit: events.emit,
    settings,
    members: names,
    hostSites,
  };
  const shutdown = { isUnderWay: (): boolean => false };
  const storage: Store = await createStore({
    ...common,
    isShuttingDown: () => shutdown.isUnderWay(),
    ...deviceOptions(ports, options, jobs),
    ...peerOptions(ports, options, networks),
    images: createVmImages(cephPools, common, () => storage),
    floor: loaded.floor,
    hasGrace: (): boolean => opened !== null && hasGrace(ports, { jobs, settings }),
    build,
    restart: (reason) => ports.restart(reason),
  });
  opened = storage;
  const imagesIn = imageIndex(storage, ports.clock);
  const upgrade = new Upgrade({
    ...common,
    build,
    loaded,
    store: storage,
    peers: networks.peers,
    file: options.levelFile,
    log: log.child('upgrade'),
    onChange: onLevelChange,
  });
  const lastStall = { regainByMs: Number.NEGATIVE_INFINITY };
  const transfers = given.transfers ?? transfersOnThisThread(ports, cephPools, log.child('nbd'));
  const parts = { networks, cephPools, storage, upgrade, transfers };
  return { ...common, ...parts, run, ports, options, lastStall, shutdown };
}

function timeAndEvents(ports: HostPorts, options: HostOptions, store: () => Store | null) {
  const { name: self, members } = options;
  const run = ports.random.stream('history').id().slice(0, 16);
  const names = mappedList(
    () => members.list(),
    ({ name }) => name,
  );
  const clock = new ClusterClock(ports.clock, run, names);
  const log = ports.log.child(self).child('events');
  const jobs = new Jobs({
    clock,
    log: ports.log.child(self).child('jobs'),
    skipsOptionalWork: options.skipsOptionalWork,
    vmName: (vm) => store()?.vm(vm as VmId)?.name ?? null,
  });
  const events = createEventLog(self, clock, log, jobs, (vm) => store()?.vm(vm)?.spec);
  clock.onStep = (step) => {
    const how = `${step.byMs < 0 ? 'back' : 'forward'} by ${roughDuration(Math.abs(step.byMs))}`;
    const text = `The time by which ${self} dates its events has stepped ${how}`;
    events.emit('host.timeStepped', text, undefined, step);
  };
  return { run, names, clock, events, jobs };
}

function peerOptions(
  ports: HostPorts,
  { members }: HostOptions,
  networks: Networks,
): Pick<StoreOptions, 'peer' | 'members' | 'isRemoved' | 'detours' | 'onRollback'> {
  return {
    peer: networks.storage,
    members: mappedList(
      () => members.list(),
      ({ name, kind, site = null }) => ({ host: name, kind, site }),
    ),
    isRemoved: (host) => members.isRemoved(host),
    detours: () => networks.secondPath.detours(),
    onRollback(error, note) {
      void networks.storage.stop();
      void note().then(() => ports.restart(`its store cannot be used: ${error.message}`));
    },
  };
}

function deviceOptions(ports: HostPorts, options: HostOptions, jobs: Jobs) {
  return {
    disk: ports.disk,
    devices: ports.devices ?? [],
    streams: ports.streams,
    workers: ports.workers,
    hostFaults: () => jobs.withFaults(ports.hostFaults?.() ?? null),
    ...pick(options, ['capacityBytes', 'diskClass', 'thresholds', 'spareAfterMs']),
  };
}

export function createModules(
  base: Base,
  parts: HostParts,
  host: Pick<HostContext, 'isStopping' | 'onStop' | 'removeHost' | 'upSinceMs'>,
) {
  const { ports, options, networks, random, log } = base;
  const { members } = options;
  const peers = [networks.ha, networks.storage];
  const isWitness = (name: HostId) => memberNamed(members, name)?.kind === 'witness';
  const history: ClusterHistory = new ClusterHistory({
    ...base,
    peers,
    files: ports.history ?? null,
    isWitness,
    vm: (nameOrId) => manager.vm(nameOrId),
    log: log.child('history'),
  });
  const policies = new Policies({
    ...base,
    peers: networks.peers,
    file: options.policyFile,
    log: log.child('policies'),
  });
  const projectLimits = new ProjectLimits({
    ...base,
    peers,
    policies,
    random: random.stream('manager'),
  });
  const recorded = recordedStorage(base.storage, base.events.emit);
  const storage = containedStorage(limitedStorage(recorded, projectLimits), base.jobs);
  const networkProbes = probesOf(base);
  const runner = runnerOf({ ...base, networkProbes }, storage);
  base.shutdown.isUnderWay = () => runner.drain() === 'shutdown';
  const fenceAgents = fenceAgentsOf(base, (): Ha => ha);
  const ha = (parts.createHa ?? createHa)({
    ...base,
    fenceAgents,
    runner,
    peer: networks.ha,
    storagePeer: networks.storage,
    installationOf: (name) => installationOf(members, name),
    log: log.child('ha'),
    // A host that has cut itself off would report all others as failed.
    emit: (event) => void (networks.isOffline || base.events.add(event)),
  });
  const context = createManagerContext({
    ...ports,
    ...base,
    ...host,
    random: random.stream('manager'),
    peer: networks.ha,
    storagePeer: networks.storage,
    peers,
    storage,
    runner: containedRunner(runner, base.jobs),
    ha,
    policies,
    fenceAgents,
    projectLimits,
    exportDisks: exporterOf(base, runner),
    nbd: nbdOf(base),
    memberAt: (ip) => memberAt(members, ip),
    addressesOf: (name) => memberNamed(members, name),
    guestContacts: () => networkProbes?.contacts() ?? [],
    probeAlso: (wanted) => networkProbes?.also(wanted) ?? false,
    networksPassingTo: async (host, all) => (await networkProbes?.passingTo(host, all)) ?? [],
    hasTwoNetworks: () => members.list().some(hasTwoNetworks),
    installationOf: (name) => installationOf(members, name),
    formerHosts: () => formerHosts(members),
    isWitness,
    setOffline(isOffline) {
      base.storage.excuseOutage();
      networks.setOffline(isOffline);
    },
    isLastIssuer: (name) => members.isLastIssuer(name),
    caMarks: () => members.list(),
    presentsOtherCa: (name) => presentsOtherCa(ports, name),
    caKeyHolders: () => options.caKey?.holders() ?? null,
  });
  const downtime = new PlannedDowntime(loggingAs(context, 'maintenance'));
  const { scheduleBackend } = parts;
  const { checkVmRequest = () => null } = options;
  const manager = createManager(context, { history, downtime, scheduleBackend, checkVmRequest });
  return {
    history,
    runner,
    networkProbes,
    ha,
    downtime,
    diskServices: context.diskServices,
    manager,
  };
}

function fenceAgentsOf(base: Base, ha: () => Ha): FenceAgents {
  const { ports, options, networks, storage, timings } = base;
  return new FenceAgents({
    ...base,
    devices: ports.fenceDevices,
    network: new AnyNetwork(networks.peers),
    isWitness: (host) =>
      options.members.list().some((it) => it.name === host && it.kind === 'witness'),
    isHeard(host) {
      const view = ha()
        .hosts()
        .find((it) => it.host === host);
      if ((view?.silentForMs ?? Infinity) < timings.failAfterMs) return true;
      return view?.isBeyondLostLink === true || storage.reachableHosts().includes(host);
    },
    hasStalledSince: (atMs) => ha().hasStalledSince(atMs),
  });
}

function probesOf(base: Base): NetworkProbes | undefined {
  const { probePorts, guests } = base.ports;
  if (probePorts === undefined) return undefined;
  return new NetworkProbes({
    ...base,
    ports: probePorts,
    peers: base.networks.peers,
    catalog: base.storage,
    bridges: () => guests.capabilities().bridges,
    log: base.log.child('network'),
  });
}

function transfersOnThisThread(ports: HostPorts, cephPools: CephPools, log: Log): Transfers {
  return createTransfers({
    nbd: createLocalNbd(ports.streams, log),
    clock: ports.clock,
    scratchFiles: ports.scratchFiles,
    get gapsOf() {
      return ports.guests.layerFormat?.gapsOf;
    },
    openImage: ({ access, image }) =>
      cephPools.provider(access.name).open(image, { readOnly: true }),
  });
}

function nbdOf({ ports, transfers, log }: Base): LocalNbd {
  const nbd = createLocalNbd(ports.streams, log.child('nbd'));
  return { ...nbd, copy: copyThrough(transfers, nbd.copy) };
}

function runnerOf(
  base: Base & Pick<RunnerContext, 'networkProbes'>,
  storage: HostContext['storage'],
): Runner {
  const { ports, networks, log } = base;
  return createRunner({
    ...base,
    storage,
    guests: ports.guests,
    serveImage: (wanted) => serveImage({ ...wanted, streams: ports.streams, log }),
    serveBase: (...wanted) =>
      serveBase({ clock: base.clock, streams: ports.streams, log }, ...wanted),
    nbd: nbdOf(base),
    repositories: ports.repositories && resolvingNames(ports.repositories, base.settings),
    changeFiles: ports.changeFiles,
    guestConverter: ports.guestConverter,
    installation: installationOf(base.options.members, base.self) ?? 0,
    peer: networks.storage,
    peers: networks.peers,
    log: log.child('runner'),
  });
}

function exporterOf(base: Base, runner: Runner): ExportDisks {
  const { ports, storage, socketPath } = base;
  const log = base.log.child('disks');
  const flat = createDiskExporter({
    storage,
    runner,
    socketPath,
    serveImage: (wanted) => serveImage({ ...wanted, streams: ports.streams, log }),
  });
  return withChains(flat, {
    storage,
    transfers: base.transfers,
    socketPath,
    layerFormat: () => ports.guests.layerFormat,
  });
}

export function presentsOtherCa({ storageNetwork, haNetwork }: HostPorts, host: HostId): boolean {
  return [storageNetwork, haNetwork].some((network) => network.presentsOtherCa?.(host));
}
