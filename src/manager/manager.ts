// The manager's facade: all that users can ask of the cluster, on one host. A request is validated here, and then
// carried out here or on the host that it concerns. Any host can be asked; each answers for what it can reach.

import { atOnce } from '../ports/slices.ts';
import type { RequestCheck } from '../schema/vm/vm-request-check.ts';
import { ClusterAddress } from './address/cluster-address.ts';
import { createPlanning } from './apply/planner.ts';
import { BackupTests } from './backup/boot-test/backup-tests.ts';
import { BackupCopies } from './backup/copy/backup-copies.ts';
import { createBackups } from './backup/create/backups.ts';
import { NamedRepositories } from './backup/named/named-repositories.ts';
import { RepositoryTasks } from './backup/repository/admin.ts';
import { restoreAll } from './backup/restore/all-vms.ts';
import { Delegation } from './backup/restore/delegation.ts';
import { createRestoreInPlace } from './backup/restore/in-place.ts';
import { createLiveRestoreControl } from './backup/restore/live.ts';
import { NewVmRestores } from './backup/restore/new-vm.ts';
import type { ScheduleBackend } from './backup/schedules/context.ts';
import { ownBackupAges } from './backup/schedules/duty.ts';
import { createScheduling } from './backup/schedules/schedules.ts';
import { type Capacity, createCapacity } from './capacity/capacity.ts';
import { CopyWriter } from './ceph/copy-writer.ts';
import { recoverVms } from './ceph/recover-vms.ts';
import { NamedStorages } from './ceph/storage-admin.ts';
import { createCloning } from './clone/cloning.ts';
import { createConsoles } from './console/consoles.ts';
import { loggingAs } from './context/host.ts';
import { acceptBlocks } from './disk/acceptance.ts';
import { createDiskChanges } from './disk/changes.ts';
import { conversionOf } from './disk/conversion.ts';
import { createDiskBalancing } from './disk/disk-balancing.ts';
import { createDriveChanges } from './disk/drives.ts';
import { createDiskFlattening } from './disk/flatten.ts';
import { ImageLibrary } from './disk/image-library.ts';
import { createDiskMoving } from './disk/move.ts';
import { eachObject, findObject, listObjects } from './disk/objects.ts';
import { createPolicySetting } from './disk/policy.ts';
import { Repairs } from './disk/repairs.ts';
import { createDiskResizing } from './disk/resize.ts';
import { serveDisk } from './disk/serve.ts';
import { Drills } from './drill/drills.ts';
import { FirewallGroups } from './firewall/groups.ts';
import { GuestAgents } from './guest-agent/guest-agents.ts';
import type { ClusterHistory } from './history/history.ts';
import { DeviceDrains } from './host/device-drains.ts';
import { discardFound } from './host/found-replicas.ts';
import { ioWorkersOf } from './host/io-workers.ts';
import { HostRemoval } from './host/removal.ts';
import { listSites, setHostSite } from './host/sites.ts';
import { ImportTrials } from './import-trial/import-trials.ts';
import { createVmRequests } from './life-cycle/life-cycle.ts';
import { createVmRecoverer } from './life-cycle/recover.ts';
import { recoverAll } from './life-cycle/recover-all.ts';
import { assertNotHalfImported } from './life-cycle/resumable-import.ts';
import type { PlannedDowntime } from './maintenance/planned-downtime.ts';
import { routedMetadata } from './metadata/routing.ts';
import { createMigrations } from './migration/migrations.ts';
import { LoadStats } from './monitoring/load/stats.ts';
import { createObservers } from './monitoring/observers.ts';
import { HostNetworks } from './network/host-networks.ts';
import { DevicePools } from './pools/pools.ts';
import { PrivateNetworks } from './private-network/networks.ts';
import { Projects } from './projects/projects.ts';
import { Qualifications } from './qualification/qualifications.ts';
import { assertNotTemporary } from './records/temporary.ts';
import { DeviceEncryption } from './settings/encryption.ts';
import { createHaControl } from './settings/ha-control.ts';
import type { ManagerContext } from './shared-context.ts';
import { createGuestConversions } from './snapshots/guest-conversions.ts';
import { createSnapshots } from './snapshots/snapshots.ts';
import { assertNotStandby } from './standby/guard.ts';
import { Demotions } from './standby/promotion/demotions.ts';
import { Promotions } from './standby/promotion/promotions.ts';
import { StandbyTests } from './standby/promotion/standby-tests.ts';
import { TakeoverWatch } from './standby/promotion/takeover-watch.ts';
import { StandbyVms } from './standby/standbys.ts';
import { causesOf, clusterStatus, clusterSummary } from './status.ts';
import { TemporaryVms } from './temporary/temporary-vms.ts';
import { ClusterUpdate } from './update/cluster-update.ts';
import type { VmInfo } from './vm/info.ts';
import { hasLearnedVms } from './vm/unknown-vms.ts';

export type Manager = Readonly<ReturnType<typeof createManager>>;

/** The parts that the host starts and stops at particular moments, or replaces. */
interface HostedParts {
  readonly history: ClusterHistory;
  readonly downtime: PlannedDowntime;
  readonly scheduleBackend: ScheduleBackend | undefined;
  readonly checkVmRequest: RequestCheck;
}

function catalogWaits(context: ManagerContext) {
  return {
    caughtUp: () => context.storage.caughtUp(),
    isStarting: () => context.storage.isLearning(),
    hasLearnedVms: () => hasLearnedVms(context),
  };
}

function diskRequests(context: ManagerContext) {
  const { storage, forwarding } = context;
  const { routed } = forwarding;
  return {
    serveDisk: forwarding.onlyHere(serveDisk.bind(null, context)),
    moveDisk: routed('moveDisk', createDiskMoving(context)),
    resizeDisk: routed('resizeDisk', createDiskResizing(context)),
    flattenDisk: routed('flattenDisk', createDiskFlattening(context)),
    setDiskPolicy: routed('setDiskPolicy', createPolicySetting(context)),
    unpinDisks: routed('unpinDisks', async (vm) => storage.unpin(context.views.find(vm).vm)),
    acceptBlocks: routed('acceptBlocks', acceptBlocks.bind(null, context)),
    objects: listObjects.bind(null, context),
    eachObject: eachObject.bind(null, context),
    object: findObject.bind(null, context),
    conversion: conversionOf.bind(null, context),
    repairs: new Repairs(context),
    ioWorkers: ioWorkersOf.bind(null, context),
  };
}

function changeGuards({ storage }: ManagerContext) {
  return {
    assertNotTemporary: assertNotTemporary.bind(null, storage),
    assertNotHalfImported: assertNotHalfImported.bind(null, storage),
    assertNotStandby: assertNotStandby.bind(null, storage),
  };
}

function guestNetworking(context: ManagerContext) {
  return { firewall: new FirewallGroups(context), privateNetworks: new PrivateNetworks(context) };
}

function restores(context: ManagerContext, { backupJobs }: ReturnType<typeof createScheduling>) {
  const newVms = new NewVmRestores(context);
  const delegation = new Delegation(context, newVms);
  return {
    asNewVm: newVms.restore.bind(newVms),
    inPlace: createRestoreInPlace(context),
    live: createLiveRestoreControl(context),
    all: restoreAll.bind(null, context, { restores: newVms, delegation, backupJobs }),
  };
}

function plannedDowntime(context: ManagerContext, capacity: Capacity, downtime: PlannedDowntime) {
  const { rivals } = context;
  return {
    rivals,
    prepareRestart: (forMs: number) => context.runner.prepareRestart(forMs),
    maintenance: downtime.maintenance,
    sites: { list: listSites.bind(null, context), set: setHostSite.bind(null, context) },
    shutdown: downtime.shutdown,
    update: new ClusterUpdate(loggingAs(context, 'update'), capacity, downtime, rivals),
    hostNetworks: new HostNetworks(loggingAs(context, 'network'), capacity, downtime, rivals),
  };
}

/** A new feature adds its line to the result. */
export function createManager(context: ManagerContext, parts: HostedParts) {
  const { ha, events, forwarding } = context;
  const capacity = createCapacity(context);
  const backups = createBackups(context);
  const removal = new HostRemoval(context);
  const background = loggingAs(context, 'manager');
  const consoles = createConsoles(context);
  const guestAgents = new GuestAgents(context);
  const repository = new RepositoryTasks(context);
  const temporaryVms = new TemporaryVms(background, { consoles, guestAgents });
  const backupTests = new BackupTests(context, temporaryVms, parts.checkVmRequest);
  const backupCopies = new BackupCopies(context);
  const watch = new TakeoverWatch(background);
  const standbys = new StandbyVms({ ...background, checkVmRequest: parts.checkVmRequest });
  const scheduling = {
    ...background,
    backupCopies,
    runBackup: backups.run,
    verifyBackups: repository.verify.bind(repository),
    testBackup: backupTests.start.bind(backupTests),
    ...parts.scheduleBackend,
  };
  new CopyWriter(background).start();
  const snapshots = createSnapshots(context);
  const guestConversions = createGuestConversions(context);
  const drills = new Drills(context, capacity, parts.history);
  const scheduled = createScheduling(scheduling, forwarding);

  return {
    // VMs
    ...createVmRequests(context),
    ...createVmRecoverer(context),
    recoverAll: recoverAll.bind(null, context),
    foundReplicas: () => context.storage.foundReplicas(),
    discardFound: discardFound.bind(null, context),
    ...routedMetadata(context),
    ...changeGuards(context),
    ...createPlanning(context),
    cloneVm: forwarding.routed('cloneVm', createCloning(context)),
    importTrials: new ImportTrials(context, temporaryVms, guestConversions),
    snapshots,
    guestConversions,
    migrations: createMigrations(context),
    consoles,
    guestAgents,
    ...guestNetworking(background),

    // Disks and storage
    ...createDiskChanges(context),
    ...createDriveChanges(context),
    images: new ImageLibrary(context),
    ...diskRequests(context),
    ...catalogWaits(context),
    policies: context.policies,
    diskBalancing: createDiskBalancing(context),
    storages: new NamedStorages(context),
    recoverFromStorage: recoverVms.bind(null, context),

    // Backups
    createBackup: forwarding.routed('createBackup', backups.create),
    restores: restores(context, scheduled),
    backupCopies,
    namedRepositories: new NamedRepositories(context),
    ...scheduled,
    repository,
    backupTests,
    standbys,
    standbyTests: new StandbyTests(context, temporaryVms),
    promotions: new Promotions(context, { watch, catchUp: standbys.catchUp.bind(standbys) }),
    demotions: new Demotions(context, { watch, runBackup: backups.run }),
    backupAges: () => ownBackupAges(scheduling),

    // Hosts and the cluster
    projects: new Projects(context),
    status: (vms: readonly VmInfo[] = context.views.infos()) => atOnce(clusterStatus(context, vms)),
    summary: clusterSummary.bind(null, context),
    causesOf: causesOf.bind(null, context),
    hosts: context.hosts,
    address: new ClusterAddress(background),
    removeHost: removal.remove.bind(removal),
    deviceDrains: new DeviceDrains(context),
    encryption: new DeviceEncryption(context),
    pools: new DevicePools(background),
    upgrade: context.upgrade,
    ...plannedDowntime(context, capacity, parts.downtime),
    ha: createHaControl(context),
    drills,
    qualifications: new Qualifications(background, { consoles, temporaryVms, snapshots, drills }),
    capacity,

    // Observation
    tasks: context.tasks,
    stats: new LoadStats(context),
    ...createObservers(context, capacity, parts.history),
    history: parts.history,
    recoveries: () => ha.recoveries(),
    events: () => events.all(),
    onEvent: events.onEvent.bind(events),
  };
}
