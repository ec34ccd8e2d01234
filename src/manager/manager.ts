// The manager's facade: all that users can ask of the cluster, on one host. A request is validated here, and then
// carried out here or on the host that it concerns. Any host can be asked; each answers for what it can reach.

import type { Ha } from '../ha/api.ts';
import { collect, inSlices } from '../ha/capacity/slices.ts';
import { HoldfastError } from '../model/errors.ts';
import type { Emit } from '../model/events.ts';
import { readRestartReason, restartKey } from '../model/ha/restart.ts';
import type { HostId } from '../model/ids.ts';
import type { Timings } from '../model/limits.ts';
import type { ClusterSettings } from '../model/settings/settings.ts';
import { isDisarmed } from '../model/settings/settings.ts';
import { diskHistoryLevel } from '../model/snapshots/disk-history.ts';
import { rbdDisks, runnerService } from '../model/vm/vm.ts';
import type { Peer } from '../peer/peer.ts';
import type { BackupRepositories } from '../ports/backup-repositories.ts';
import type { Clock } from '../ports/clock.ts';
import type { CephPort } from '../ports/disk-provider.ts';
import type { GuestConsoles } from '../ports/hypervisor/consoles.ts';
import type { Log } from '../ports/log.ts';
import type { Random } from '../ports/random.ts';
import type { Runner } from '../runner/api.ts';
import type { CopyExport } from '../storage/api/export-copy.ts';
import type { Storage, VmView } from '../storage/api/storage.ts';
import type { Manager, Policies, VmDetail, VmInfo } from './api.ts';
import { planVms } from './apply/planner.ts';
import { createBackups } from './backup/create/backups.ts';
import { RepositoryTasks } from './backup/repository/admin.ts';
import type { ScheduleBackend } from './backup/schedules/context.ts';
import { Schedules } from './backup/schedules/schedules.ts';
import { createCapacity } from './capacity/capacity.ts';
import { createCaptures } from './capture/captures.ts';
import { createCeph } from './ceph/ceph.ts';
import type { ExportDisks } from './ceph/image-exports.ts';
import { createCloning } from './clone/cloning.ts';
import { createConsoles } from './console/consoles.ts';
import { createDiskChanges } from './disk/changes.ts';
import { createDiskBalancing } from './disk/disk-balancing.ts';
import type { DiskService, DiskServiceRequest, DiskServices } from './disk/export.ts';
import { createDiskMoving } from './disk/move.ts';
import { createObjectViews } from './disk/objects.ts';
import { createPolicySetting } from './disk/policy.ts';
import { createDiskResizing } from './disk/resize.ts';
import { serveSnapshot } from './disk/snapshot-export.ts';
import { withForwarding } from './forward/forwarding.ts';
import type { EventLog } from './history/event-log.ts';
import { createHostRemoval } from './host/removal.ts';
import { IdentityClaims } from './identity/claims.ts';
import { createMigrations } from './migration/migrations.ts';
import { HostMonitoring } from './monitoring/monitoring.ts';
import { VmSampler } from './monitoring/vm-stats.ts';
import { sortedByName } from './name-order.ts';
import { createSuspension } from './saved-memory/suspension.ts';
import { createHaControl } from './settings/ha-control.ts';
import type { Upgrade } from './settings/upgrade.ts';
import { createSnapshots } from './snapshots/snapshots.ts';
import { createStatus } from './status.ts';
import { TaskDispatcher } from './tasks/dispatcher.ts';
import { Tasks } from './tasks/tasks.ts';
import { createVmChanges } from './vm/change.ts';
import { specCheck, type VmCondition } from './vm/condition.ts';
import { createVmCreation } from './vm/create.ts';
import { createLiveChanges } from './vm/devices/live-change.ts';
import { IdempotentCreation } from './vm/idempotency.ts';
import { createVmImports, finishedImport } from './vm/import.ts';
import { assertReadable, createInUseChecks } from './vm/in-use.ts';
import { createVmMetadata } from './vm/metadata.ts';
import { createVmControl } from './vm/power/control.ts';
import { VmPower } from './vm/power/power.ts';
import { servePowerRequests } from './vm/power/power-server.ts';
import { createVmRecoverer } from './vm/recover.ts';
import { assertObjectDisk } from './vm/spec.ts';
import { createVmViews } from './vm/views.ts';
import { createExplainer } from './why/explainer.ts';

interface ManagerOptions {
  readonly cluster: string;
  readonly accelerator: () => string;
  readonly storage: Storage;
  readonly ha: Ha;
  readonly runner: Runner;
  readonly events: EventLog;
  readonly removeHost: (host: HostId) => Promise<void>;
  /** Whether no host could ever join again without this one. */
  readonly isLastIssuer: (host: HostId) => boolean;
  /** The hosts that have the key of the cluster CA; null if the cluster has no CA. */
  readonly caKeyHolders?: () => readonly HostId[] | null;
  readonly policies: Policies;
  readonly maintenance: Manager['maintenance'];
  readonly shutdown: Manager['shutdown'];
  readonly history: Manager['history'];
  readonly webhooks: Manager['webhooks'];
  readonly featureLevel: () => number;
  readonly diskServices: DiskServices;
  readonly exportDisks: ExportDisks;
  readonly copyExport: CopyExport;
  readonly ceph: CephPort | undefined;
  /** Absent if the host has no file system. */
  readonly repositories?: BackupRepositories | undefined;
  readonly hasRbdDriver: () => boolean;
  readonly scheduleBackend?: ScheduleBackend | undefined;
  readonly log: Log;
  /** This host's peer on the HA network. */
  readonly peer: Peer;
  readonly storagePeer: Peer;
  readonly isWitness: (host: HostId) => boolean;
  readonly upgrade: Upgrade;
  readonly settings: ClusterSettings;
  readonly guestConsoles: GuestConsoles | null;
  readonly clock: Clock;
  readonly random: Random;
  readonly timings: Timings;
  /** Since when this host listens to the others. */
  readonly upSinceMs: () => number;
}

export function createManager(options: ManagerOptions): Manager & { stop(): Promise<void> } {
  const { storage, ha, events, peer, diskServices } = options;
  const self = peer.self;
  const views = createVmViews(options);
  const { find, running, info, again, infos } = views;
  const consoles = createConsoles({ ...options, views });
  const stats = new VmSampler({ ...options, views });
  const emit: Emit = (...event) => events.emit(...event);
  const peers = [peer, options.storagePeer];
  const hosts = () => ha.hosts().map(({ host }) => host);
  const identities = new IdentityClaims({ ...options, self, peers, hosts });
  const creation = createVmCreation({ ...options, identities, emit });
  const { create } = creation;
  const keys = new IdempotentCreation(storage);
  const control = createVmControl({ ...options, views });
  const imports = createVmImports({ ...options, self });

  const inUse = createInUseChecks({ storage, ha, views });
  const changes = createVmChanges({ ...options, identities, views, inUse, emit });
  const capacity = createCapacity({ ...options, views, emit });
  const { admission } = capacity;
  const power = new VmPower({ ...options, views, inUse, admission, assertAwakeSince });
  const { objects, object } = createObjectViews({ self, storage, views });
  const status = createStatus({ ...options, self, views });
  const tasks = new Tasks({ ...options, self, peers, hosts, moves: ha.moves });
  const ceph = createCeph({
    ...options,
    self,
    emit,
    creation,
    hosts: status.hosts,
    storages: options.runner.storages,
    start: (vm) => power.start(vm, undefined),
  });
  const dispatcher = new TaskDispatcher({ ...options, views, inUse, tasks });
  const captures = createCaptures({ ...options, views, inUse });
  const backups = createBackups({ ...options, self, views, captures, dispatcher, emit });
  const repository = new RepositoryTasks({ ...options, self, creation, imports, tasks, emit });
  const cloneVm = createCloning({
    ...options,
    dispatcher,
    captures,
    imports,
    creation,
    create,
    emit,
    start: (vm) => power.start(vm, undefined),
  });
  const backupSchedules = new Schedules({
    ...options,
    self,
    views,
    tasks,
    emit,
    runBackup: backups.run,
    ...options.scheduleBackend,
  });
  servePowerRequests(options);
  const vmHosts = () => status.hosts().flatMap(({ name }) => (options.isWitness(name) ? [] : name));

  /** Throws if this host has stalled since: the user may have retried on another host meanwhile. */
  function assertAwakeSince(atMs: number): void {
    if (!ha.hasStalledSince(atMs)) return;
    throw new HoldfastError('unreachable', `${self} was stalled; try again`);
  }

  async function serveDisk(nameOrId: string, request: DiskServiceRequest): Promise<DiskService> {
    await storage.caughtUp(); // a host that has just started may not know that the VM was powered on
    const view = find(nameOrId);
    const { snapshot } = request;
    if (snapshot !== undefined) {
      return serveSnapshot({ ...options, self, views, inUse }, view, { ...request, snapshot });
    }
    const isImage = rbdDisks(view.spec.disks).some(({ name }) => name === request.disk);
    if (!isImage) assertObjectDisk(view, request.disk);
    const at = running(view);
    if (at !== null && !(await inUse.isOffUnrecorded(view, at))) {
      throw new HoldfastError(
        'already-running',
        `VM ${view.name} is ${at.guest.state} on ${at.host}; a disk is served only while its VM is off`,
      );
    }
    await inUse.assertNotExported(view);
    inUse.assertNotProtected(view);
    assertReadable(storage, view, request.disk);
    return diskServices.serve(view, request);
  }

  async function removeVm(nameOrId: string, condition?: VmCondition): Promise<void> {
    const view = find(nameOrId);
    const at = running(view);
    // A power-off that cannot be recorded now may never be: the store decides whether the VM can be removed.
    const isOff = at?.guest.state === 'stopping' && !view.accessible.accessible;
    if (at !== null && !isOff && !(await inUse.isOffUnrecorded(view, at))) {
      throw new HoldfastError('lock-held', `VM ${view.name} is ${at.guest.state} on ${at.host}`, {
        todo: `Stop it first: \`holdfast vm stop ${view.name}\`.`,
      });
    }
    await inUse.assertNotExported(view);
    inUse.assertNotProtected(view);
    await options.runner.diskMoves.collect(view.vm);
    await storage.removeVm(view.vm, specCheck(view.vm, condition));
    events.emit('vm.removed', `VM ${view.name} was removed`, { vm: view.vm, name: view.name });
  }

  /** Returns the VM as it is after the work. */
  async function after(
    nameOrId: string,
    work: (view: VmView) => Promise<unknown>,
  ): Promise<VmInfo> {
    const view = find(nameOrId);
    await work(view);
    return again(view.vm);
  }

  const detail = (nameOrId: string) => detailOf(options, find(nameOrId), info);

  const local: Manager & { stop(): Promise<void> } = {
    policies: options.policies,
    storages: ceph.storages,
    recoverFromStorage: ceph.recoverFromStorage,
    upgrade: options.upgrade,
    consoles,
    stats,
    ha: createHaControl(options),
    capacity,
    diskBalancing: createDiskBalancing(options),
    maintenance: options.maintenance,
    shutdown: options.shutdown,
    history: options.history,
    tasks,
    repository,
    backupSchedules,
    webhooks: options.webhooks,
    monitoring: new HostMonitoring({ ...options, self, views, capacity, status: status.status }),
    migrations: createMigrations({ moves: ha.moves, views, upgrade: options.upgrade }),
    async stop() {
      consoles.stop();
      stats.stop();
      capacity.stop();
      dispatcher.stop();
      imports.stop();
      backupSchedules.stop();
      repository.stop();
      ceph.stop();
      tasks.stop();
    },
    ...status,
    why: createExplainer({ ...options, views, admission, hosts: status.hosts }),
    caughtUp: () => storage.caughtUp(),
    removeHost: createHostRemoval({ ...options, objects: () => objects({}), assertAwakeSince }),
    prepareRestart: (forMs) => options.runner.prepareRestart(forMs),
    vms: () => sortedByName(infos()),
    listVms: async () => sortedByName(await inSlices(options.clock, collect(views.eachInfo()))),
    vm: detail,
    showVm: async (nameOrId) => detail(nameOrId),
    objects,
    object,
    createVm: (request) =>
      keys.once(request.idempotency, async () => again(await create(request)), again),
    planVms: (definitions) => planVms({ ...options, views, creation, changes }, definitions),
    importVm(request) {
      const begin = () => imports.begin((fill) => create(request, fill));
      return keys.once(request.idempotency, begin, finishedImport);
    },
    ...createVmRecoverer({ storage, runner: options.runner, views, imports, create }),
    ...createLiveChanges({ views, changes, control }),
    rebootVm: (nameOrId) => after(nameOrId, (view) => control(view, 'reboot')),
    resetVm: (nameOrId) => after(nameOrId, (view) => control(view, 'reset')),
    ...createSuspension({ ...options, views, power, dispatcher }),
    serveDisk,
    ...createDiskChanges({ ...options, views, inUse, tasks, dispatcher }),
    moveDisk: createDiskMoving({ ...options, dispatcher, vmHosts }),
    resizeDisk: createDiskResizing(dispatcher, options.runner),
    snapshots: createSnapshots({ ...options, identities, views, dispatcher }),
    createBackup: backups.create,
    cloneVm,
    setDiskPolicy: createPolicySetting({ ...options, views, object }),
    ...createVmMetadata(storage, find),
    async setRequired(nameOrId, disk, required, condition) {
      const view = find(nameOrId);
      assertObjectDisk(view, disk);
      if (!required && view.spec.snapshots && disk.startsWith('disk')) {
        options.upgrade.require(diskHistoryLevel, 'An optional disk with snapshots');
      }
      await storage.changeSpec(view.vm, { disk, required }, specCheck(view.vm, condition));
      return again(view.vm);
    },
    setBoot: (nameOrId, ...boot) => after(nameOrId, (view) => changes.setBoot(view, ...boot)),
    removeVm,
    recoveries: () => ha.recoveries(),
    events: () => events.all(),
    onEvent: (listener) => events.onEvent(listener),
  };
  return withForwarding(local, { ...options, repository, views, assertAwakeSince });
}

function detailOf(options: ManagerOptions, view: VmView, info: (view: VmView) => VmInfo): VmDetail {
  const { storage } = options;
  const { values } = storage.getMetadata(runnerService, restartKey, [view.vm]);
  const restart = readRestartReason(values[0]?.value);
  const vm = info(view);
  const isAtRisk =
    vm.protection.status === 'protected' && isDisarmed(options.settings, options.clock.wallTime());
  const note = vm.note ?? (isAtRisk ? 'HA is disarmed, and would not restart it' : null);
  return { ...vm, note, restart, objects: storage.objects(view.vm) };
}
