// The host daemon: reads its configuration, and builds a host from it and this machine's ports. It runs until a signal
// stops it; its guests keep running.

import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { createBackupRepositories } from '../backup/repositories.ts';
import { createHost, type Host } from '../host/create-host.ts';
import type { HostOptions } from '../host/options.ts';
import { HoldfastError } from '../model/errors.ts';
import type { HostId } from '../model/ids.ts';
import { requiresEncryption } from '../model/settings/settings.ts';
import { Ceph } from '../platform/ceph/provider.ts';
import { createClock } from '../platform/clock.ts';
import { exitOnUncaughtError } from '../platform/crash-exit.ts';
import { openDeviceFolder, openLocalDisk } from '../platform/disk/disk.ts';
import { smallFile } from '../platform/disk/durable-file.ts';
import { historyFiles } from '../platform/disk/history-files.ts';
import { fenceDevices } from '../platform/fence-devices.ts';
import { reopenLogOnHangup } from '../platform/hangup.ts';
import { loadCounters } from '../platform/linux/load-counters.ts';
import { createLog, leaveProcess, type ReopenableLog } from '../platform/log.ts';
import { createMailSender } from '../platform/net/mail/mail-sender.ts';
import { loadX509 } from '../platform/net/pki.ts';
import { createStreams } from '../platform/net/streams.ts';
import { createWebhookSender } from '../platform/net/webhook-sender.ts';
import { createRandom } from '../platform/random.ts';
import type { Clock } from '../ports/clock.ts';
import type { DevicePort } from '../ports/device.ts';
import type { GuestDriver } from '../ports/guests.ts';
import type { Log } from '../ports/log.ts';
import type { Random } from '../ports/random.ts';
import { createProcessDriver } from '../process-guest/driver.ts';
import { createGuestConsoles } from '../qemu/console/consoles.ts';
import { createQemuDriver } from '../qemu/driver.ts';
import type { MigrationStreams } from '../qemu/migration/streams.ts';
import { openPrivateBridges } from '../qemu/network/private/private-bridges.ts';
import { openProbeTaps } from '../qemu/network/probe-taps.ts';
import type { MemoryTransfers } from '../qemu/saved-memory/memory-transfers.ts';
import { vmRequestProblem } from '../schema/vm/vm-request-check.ts';
import { defaultOvercommitRatio } from '../storage/devices/fullness.ts';
import { fileHelper } from './artifacts/file-helper.ts';
import { openHostArtifacts } from './artifacts/host-artifacts.ts';
import {
  type DeviceConfig,
  diskSocket,
  type HostConfig,
  readConfig,
  statePaths,
} from './config.ts';
import { V2vConverter } from './convert/guest-converter.ts';
import { backOffAfterCrashLoop, isCrashLoop } from './crash-loop.ts';
import { assertHasData, type HostFiles, openHostFiles } from './files/host-files.ts';
import { floatingAddress } from './floating-address.ts';
import { assertCurrentInstallation } from './installation.ts';
import { jailSettings } from './jail-settings.ts';
import type { IssuerHost } from './join/names.ts';
import { createJoinTokens, type JoinTokens } from './join/tokens.ts';
import { dismissKeeper } from './keeper/keeper-link.ts';
import { openMemberPorts } from './member-ports.ts';
import { rewriteConfig } from './migrations/config-file.ts';
import { assertDataIsUpgraded } from './migrations/data-level.ts';
import { hostNetwork } from './network/host-network.ts';
import { takePrecedence } from './precedence.ts';
import { probeLog } from './probe-log.ts';
import { machineTests } from './qualification/machine-tests.ts';
import { removeFromConfig, spareFstabLine } from './remove-device.ts';
import { runDirInUse } from './run-dir.ts';
import { type Served, serveUntilStopped } from './serve.ts';
import { hostSoftware } from './software/host-software.ts';
import { hostSystem } from './software/host-system.ts';
import { StartOrder } from './start-order.ts';
import { createTransports, listenOnNetworks } from './transports.ts';
import { DaemonFaults } from './upkeep/daemon-faults.ts';
import { keepRunDir } from './upkeep/guest-logs.ts';
import { watchHostFaults } from './upkeep/host-faults.ts';
import { openRunRecord } from './upkeep/run-record.ts';
import { scratchLayout, temporaryFiles } from './upkeep/temporary-files.ts';
import { createTransferThreads } from './workers/transfer-threads.ts';

/** Opening the store usually takes milliseconds. */
const slowOpenMs = 5000;
/** A new host has no space reserved for its votes, and an import can fill its device in seconds. */
const spareAfterMs = 500;

/** Resolves when the daemon has stopped on a signal; rejects if it cannot start. `onHost` is for benchmarks. */
export async function runDaemon(configFile: string, onHost?: (host: Host) => void): Promise<void> {
  exitOnUncaughtError();
  const onLog = reopenLogOnHangup();
  try {
    while ((await runOnce(configFile, onLog, onHost)) === 'again');
  } finally {
    leaveProcess();
  }
}

async function runOnce(
  configFile: string,
  onLog: (log: ReopenableLog) => void,
  onHost?: (host: Host) => void,
): Promise<'stopped' | 'again'> {
  const configured = await readConfig(configFile);
  await assertDataIsUpgraded(configured);
  const log = createLog({ host: configured.name, ...configured.log });
  onLog(log);
  const disk = await lockStore(configured, log);
  const clock = createClock();
  const recordCleanStop = await backOff(configured, clock, log);
  const random = createRandom();
  const config = await withRunDirInUse(configured, log);
  const files = await openHostFiles(config, log);
  const { members, certificates } = files;
  await assertCurrentInstallation(config, members, certificates.installation);
  let host: Host | null = null;
  const started = (): Host => host ?? stillStarting(config);
  const tokens = joinTokensOf(config, files, () => reachedBy(host), started);
  const { promise: restartWanted, resolve: restart } = Promise.withResolvers<string>();
  const membersChanged = () => host?.membersChanged();
  const daemon = { config, members, certificates, clock, random, log, tokens, membersChanged };
  const { storageNetwork, haNetwork, migrations, workers, keepers } = createTransports({
    ...daemon,
    isDetoured: (name) => host?.isDetoured(name) === true,
  });
  const logs = keepRunDir(config.runDir, log);
  const faults = watchHostFaults(config, log);
  const record = await openRunRecord(config.runDir, clock.now(), log);
  const daemonFaults = new DaemonFaults({ ...config, clock, record });
  const order = new StartOrder();
  const ceph = new Ceph({ log });
  try {
    await listenOnNetworks(config, members, storageNetwork, haNetwork);
    // Announce the addresses only now that the host listens on them.
    const memberPorts = await openMemberPorts(config, members, certificates, log);
    const transfers = createTransferThreads(scratchLayout(config), log.child('transfer'));
    const movers = { streams: migrations, memory: transfers };
    const guests = await openGuests(config, clock, log, movers, files.onDamage);
    const ports = {
      clock,
      random,
      log,
      storageNetwork,
      haNetwork,
      disk,
      devices: config.devices.map((device) => deviceOf(config.file, device)),
      streams: createStreams(),
      workers,
      keepers,
      guests,
      ...(await besideGuests(config, certificates.clusterId, clock, log)),
      ceph,
      ...contentPorts(config, guests.accelerator, log, () => requiresEncryption(host?.settings)),
      ...machinePorts(config, order, log),
      hostFaults: () => daemonFaults.addTo(faults.current()),
      restart,
    };
    host = await createHost(ports, {
      ...hostOptions(config, files),
      ...memberPorts,
      transfers,
      skipsOptionalWork: isCrashLoop(record.crashes, clock.now()),
      repairAfter: order.guestsServed,
    });
    files.attach(host);
    void order.follow(host, clock);
    onHost?.(host);
    const end = await serveUntilStopped({
      restart: restartWanted,
      manager: host.manager,
      hostCommands: hostCommandsOf(tokens, started),
      clock: host.clock,
      log,
      socketPath: config.api.socket,
      after: order.guestsServed.then(() => daemonFaults.attach(started())),
      remote: () => loadRemoteOptions(config, started(), files, random),
      stop: async () => {
        order.goOn();
        await host?.stop();
      },
    });
    if (end === 'stopped') await recordCleanStop();
    await record.close(end);
    return end;
  } catch (error) {
    await record.close({ error });
    throw error;
  } finally {
    daemonFaults.stop();
    keepers.close();
    files.stop();
    logs.stop();
    faults.stop();
    await Promise.all([storageNetwork.stop(), haNetwork.stop(), ceph.close()]);
    disk.close();
    clock.stop();
  }
}

function stillStarting({ name }: HostConfig): never {
  throw new HoldfastError('unreachable', `${name} is still starting`);
}

function backOff(config: HostConfig, clock: Clock, log: Log): Promise<() => Promise<void>> {
  return backOffAfterCrashLoop({
    file: smallFile(statePaths(config.dataDir).starts),
    clock,
    log,
    leaseDurationMs: config.timings.leaseDurationMs,
    onBackOff: () => dismissKeeper(config.runDir),
  });
}

async function loadRemoteOptions(config: HostConfig, host: Host, files: HostFiles, random: Random) {
  await loadX509(); // now, because an upgrade replaces the program's files
  const { remoteOptions } = await import('./remote-access.ts');
  return remoteOptions(config, host, files.members, files.certificates, { random });
}

function reachedBy(host: Host | null): HostId[] {
  const known = host?.manager.hosts() ?? [];
  return known.filter(({ storage }) => storage !== 'unreachable').map(({ name }) => name);
}

function joinTokensOf(
  config: HostConfig,
  { members, usedTokens }: HostFiles,
  reached: () => readonly HostId[],
  started: () => Host,
): JoinTokens {
  const issuer: IssuerHost = {
    agreeOnReuse: (name) => started().agreeOnReuse(name),
    claimName: (name, assertEnough) => started().claimName(name, assertEnough),
    connectWithinMs: 2000,
  };
  return createJoinTokens(config, members, reached, () => started().levels(), issuer, usedTokens);
}

function hostCommandsOf(tokens: JoinTokens, started: () => Host): Served['hostCommands'] {
  return {
    createToken: async () => (await tokens.create()).token,
    shareCaKey: (hosts) => started().shareCaKey(hosts),
    rotateCertificate: (name) => started().rotateCertificate(name),
    caRotation: () => started().caRotation(),
  };
}

/** The ports that keep the history, send notifications, and inspect or change this machine. */
function machinePorts(config: HostConfig, order: StartOrder, log: Log) {
  const paths = statePaths(config.dataDir);
  return {
    history: order.later(historyFiles(paths.history)),
    changeFiles: historyFiles(paths.changes),
    probe: probeLog(log.child('points')),
    load: { counters: loadCounters, files: order.later(historyFiles(paths.stats)) },
    webhookSender: createWebhookSender(),
    mailSender: createMailSender(),
    fenceDevices,
    floatingAddress: floatingAddress(config, log),
    software: hostSoftware(config),
    hostNetwork: hostNetwork(),
    system: hostSystem(config),
    machineTests: machineTests(config),
  };
}

/** The ports that put the content of guests' disks into temporary files. */
function contentPorts(
  config: HostConfig,
  accelerator: string,
  log: Log,
  needsEncryption: () => boolean,
) {
  const { overlayFolder, ...ports } = temporaryFiles(config, needsEncryption);
  const helper = () => fileHelper(config, accelerator);
  const runsQemu = config.kind === 'full' && config.hypervisor.driver === 'qemu';
  return {
    ...ports,
    repositories: createBackupRepositories(
      { onStderr: (text) => log.warn(`backup worker: ${text.trim()}`), ...config.backup },
      helper,
      overlayFolder,
    ),
    ...(runsQemu && { guestConverter: new V2vConverter({ config, helper, overlayFolder, log }) }),
  };
}

/** The ports that reach guests and their networks without the driver. */
async function besideGuests(config: HostConfig, clusterId: string, clock: Clock, log: Log) {
  const { driver, networkProbes } = config.hypervisor;
  const runsBridgedGuests = config.kind === 'full' && driver === 'qemu' && process.getuid?.() === 0;
  const probes = { clusterId, host: config.name, clock, log: log.child('network') };
  return {
    consoles: createGuestConsoles({ runDir: config.runDir, clock, log }),
    probePorts: networkProbes && runsBridgedGuests ? await openProbeTaps(probes) : undefined,
    privateBridges: runsBridgedGuests
      ? await openPrivateBridges({ ...probes, owner: `${clusterId}/${config.name}` })
      : undefined,
  };
}

async function withRunDirInUse(config: HostConfig, log: Log): Promise<HostConfig> {
  const kept = smallFile(statePaths(config.dataDir).runDir);
  const formerRunDir = join(config.dataDir, 'run');
  return { ...config, runDir: await runDirInUse(config.runDir, kept, formerRunDir, log) };
}

/** Once no other daemon can run, it also brings the configuration file up to date. */
async function lockStore(config: HostConfig, log: Log) {
  const { store } = statePaths(config.dataDir);
  assertHasData(config);
  takePrecedence(config.kind === 'full' && config.hypervisor.driver === 'qemu', log);
  // Lock the store before anything is written: another daemon may be running, and would read those files when it
  // restarts.
  const notice = setTimeout(() => {
    log.warn(`waiting for ${store}: its device hangs, or a killed daemon is still blocked on it`);
  }, slowOpenMs);
  const disk = await openLocalDisk(store).finally(() => clearTimeout(notice));
  await rewriteConfig(config.file, log);
  return disk;
}

function hostOptions(config: HostConfig, { certificates, ...files }: HostFiles) {
  return {
    cluster: config.cluster,
    clusterId: certificates.clusterId,
    certificates,
    name: config.name,
    kind: config.kind,
    policyFile: files.policies,
    settingsFile: files.settings,
    levelFile: files.level,
    timings: config.timings,
    socketPath: (vm, diskName) => diskSocket(config.runDir, vm, diskName),
    capacityBytes: config.capacity.diskBytes,
    diskClass: config.capacity.diskClass,
    spareAfterMs,
    checkVmRequest: vmRequestProblem,
    thresholds: {
      nearFullAtPercent: config.capacity.nearFullAtPercent,
      fullAtPercent: config.capacity.fullAtPercent,
      overcommit: {
        ratio: config.capacity.overcommitRatio ?? defaultOvercommitRatio,
        isStrict: config.capacity.overcommitRatio !== null,
      },
    },
  } satisfies Partial<HostOptions>;
}

function deviceOf(
  configFile: string,
  { path, class: deviceClass, capacityBytes, id }: DeviceConfig,
): DevicePort {
  return {
    name: path,
    id,
    class: deviceClass,
    capacityBytes,
    async open() {
      const disk = await openDeviceFolder(path);
      return { disk, close: () => disk.close() };
    },
    remove: () => removeFromConfig(configFile, path),
    fstabLine: () => spareFstabLine(configFile, path),
  };
}

async function openGuests(
  config: HostConfig,
  clock: Clock,
  log: Log,
  movers: { readonly streams: MigrationStreams; readonly memory: MemoryTransfers },
  onDamage: HostFiles['onDamage'],
): Promise<GuestDriver> {
  await mkdir(join(config.runDir, 'disks'), { recursive: true, mode: 0o700 });
  const { cpus, memoryBytes } = config.capacity;
  const { driver, accelerator } = config.hypervisor;
  const { guardPath, processGuestPath, bootImages, gate } = await openHostArtifacts(
    config,
    clock,
    log,
  );
  const options = {
    host: config.name,
    runDir: config.runDir,
    guardPath,
    clock,
    log,
    bootImages,
    ...movers,
    onDamage,
    capacity: {
      ...(cpus === null ? {} : { cpus }),
      ...(memoryBytes === null ? {} : { memoryBytes }),
    },
  };
  if (driver === 'process') {
    return gate(await createProcessDriver({ ...options, guestPath: processGuestPath }));
  }
  const jail = jailSettings(config);
  return gate(
    await createQemuDriver({
      ...options,
      jail,
      numa: config.hypervisor.numa,
      ...(accelerator === 'auto' ? {} : { accelerator }),
    }),
  );
}
