// The manager's facade: all that users can ask of the cluster, on one host. A request is validated here, and then
// carried out here or on the host that it concerns. Any host can be asked; each answers for what it can reach.

import { atOnce } from '../ports/slices.ts';
import type { RequestCheck } from '../schema/vm/vm-request-check.ts';
import { createPlanning } from './apply/planner.ts';
import { type Capacity, createCapacity } from './cluster/capacity/capacity.ts';
import { createAuditRetention } from './cluster/history/audit-retention.ts';
import type { ClusterHistory } from './cluster/history/history.ts';
import { HostNetworks } from './cluster/host-network/host-networks.ts';
import type { PlannedDowntime } from './cluster/maintenance/planned-downtime.ts';
import { findHost } from './cluster/maintenance/stop-check.ts';
import { DevicePools } from './cluster/pools/pools.ts';
import { ClusterUpdate } from './cluster/update/cluster-update.ts';
import { loggingAs } from './context/host.ts';
import { CopyWriter } from './data/ceph/copy-writer.ts';
import { recoverVms } from './data/ceph/recover-vms.ts';
import { NamedStorages } from './data/ceph/storage-admin.ts';
import { acceptBlocks } from './data/disk/acceptance.ts';
import { createDiskChanges } from './data/disk/changes.ts';
import { conversionOf } from './data/disk/conversion.ts';
import { createDiskCopies } from './data/disk/copy/disk-copies.ts';
import { setDefaultPolicy } from './data/disk/default-policy.ts';
import { createDiskBalancing } from './data/disk/disk-balancing.ts';
import { createDriveChanges } from './data/disk/drives.ts';
import { createDiskFlattening } from './data/disk/flatten.ts';
import { ImageLibrary } from './data/disk/image-library.ts';
import { createDiskMoving } from './data/disk/move.ts';
import { eachObject, findObject, listObjects } from './data/disk/objects.ts';
import { createPolicySetting } from './data/disk/policy.ts';
import { createRepairs } from './data/disk/repairs.ts';
import { createDiskResizing } from './data/disk/resize.ts';
import { serveDisk } from './data/disk/serve.ts';
import { ImportTrials } from './data/import-trial/import-trials.ts';
import { createGuestConversions } from './data/snapshots/guest-conversions.ts';
import { createSnapshots } from './data/snapshots/snapshots.ts';
import { causesOf, clusterStatus, clusterSummary } from './diagnosis/status.ts';
import { snapshotWarnings } from './diagnosis/warnings/snapshots.ts';
import { confirmOff } from './hosts/confirm-off.ts';
import { createDeviceDrains } from './hosts/device-drains.ts';
import { Drills } from './hosts/drill/drills.ts';
import { FenceAgentAdmin } from './hosts/fence-agents.ts';
import { discardFound } from './hosts/found-replicas.ts';
import { Qualifications } from './hosts/qualification/qualifications.ts';
import { HostRemoval } from './hosts/removal.ts';
import { listSites, setHostSite } from './hosts/sites.ts';
import { createLoadStats } from './monitoring/load/stats.ts';
import { createObservers } from './monitoring/observers.ts';
import { SpaceReport } from './monitoring/space/report.ts';
import { FirewallGroups } from './network/firewall/groups.ts';
import { PrivateNetworks } from './network/private-network/networks.ts';
import { BackupTests } from './recovery/backup/boot-test/backup-tests.ts';
import { BackupCopies } from './recovery/backup/copy/backup-copies.ts';
import { createBackups } from './recovery/backup/create/backups.ts';
import { NamedRepositories } from './recovery/backup/named/named-repositories.ts';
import { RepositoryTasks } from './recovery/backup/repository/admin.ts';
import { restoreAll } from './recovery/backup/restore/all-vms.ts';
import { createDelegation } from './recovery/backup/restore/delegation.ts';
import { checkReplacement, createRestoreInPlace } from './recovery/backup/restore/in-place.ts';
import { createLiveRestoreControl } from './recovery/backup/restore/live.ts';
import { NewVmRestores } from './recovery/backup/restore/new-vm.ts';
import type { ScheduleBackend } from './recovery/backup/schedules/context.ts';
import { ownBackupAges } from './recovery/backup/schedules/duty.ts';
import { createScheduling } from './recovery/backup/schedules/schedules.ts';
import { Demotions } from './recovery/standby/promotion/demotions.ts';
import { Promotions } from './recovery/standby/promotion/promotions.ts';
import { createStandbyTests } from './recovery/standby/promotion/standby-tests.ts';
import { TakeoverWatch } from './recovery/standby/promotion/takeover-watch.ts';
import { assertNotStandby, StandbyVms } from './recovery/standby/standbys.ts';
import { ClusterAddress } from './services/address/cluster-address.ts';
import { assertNotTemporary } from './services/records/temporary.ts';
import { createDeviceEncryption } from './services/settings/encryption.ts';
import { createHaControl } from './services/settings/ha-control.ts';
import type { VmInfo } from './services/vm/info.ts';
import { hasLearnedVms } from './services/vm/unknown-vms.ts';
import type { ManagerContext } from './shared-context.ts';
import { createDiscardCheck } from './vms/bin/discard-check.ts';
import { RecycleBin } from './vms/bin/recycle-bin.ts';
import { createCloning } from './vms/clone/cloning.ts';
import { createConsoles } from './vms/console/consoles.ts';
import { VmExports } from './vms/export/vm-exports.ts';
import { GuestAgents } from './vms/guest-agent/guest-agents.ts';
import { createVmRequests } from './vms/life-cycle/life-cycle.ts';
import { createVmRecoverer } from './vms/life-cycle/recover.ts';
import { recoverAll } from './vms/life-cycle/recover-all.ts';
import { checkRemoval } from './vms/life-cycle/removal.ts';
import { assertNotHalfImported } from './vms/life-cycle/resumable-import.ts';
import { routedMetadata } from './vms/metadata/routing.ts';
import { createMigrations } from './vms/migration/migrations.ts';
import { Projects } from './vms/projects/projects.ts';
import { createShares } from './vms/shares/shares.ts';
import { TemporaryVms } from './vms/temporary/temporary-vms.ts';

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
    /** This host's name if it was removed from the cluster, else null. */
    removedSelf: () => (context.runner.hasLeft ? context.self : null),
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
    policies: context.policies,
    setDefaultPolicy: setDefaultPolicy.bind(null, context),
    unpinDisks: routed('unpinDisks', async (vm) => storage.unpin(context.views.find(vm).vm)),
    acceptBlocks: routed('acceptBlocks', acceptBlocks.bind(null, context)),
    objects: listObjects.bind(null, context),
    eachObject: eachObject.bind(null, context),
    object: findObject.bind(null, context),
    conversion: conversionOf.bind(null, context),
    repairs: createRepairs(context),
    ioWorkers: async (host: string) => storage.ioWorkers(findHost(context, host)),
  };
}

function changeGuards({ storage }: ManagerContext) {
  return {
    assertNotTemporary: assertNotTemporary.bind(null, storage),
    assertNotHalfImported: assertNotHalfImported.bind(null, storage),
    assertNotStandby: assertNotStandby.bind(null, storage),
  };
}

function vmRequests(
  context: ManagerContext,
  guestAgents: GuestAgents,
  snapshots: ReturnType<typeof createSnapshots>,
) {
  const { checkDiskRemoval, ...diskChanges } = createDiskChanges(context);
  const checkDiscard = createDiscardCheck(context, {
    remove: (view, request) => checkRemoval(context, view, request),
    'remove-share': (view, { purge }) => checkRemoval(context, view, { purge }, true),
    'remove-disk': checkDiskRemoval,
    'remove-snapshot': snapshots.checkRemoval,
    revert: snapshots.checkRevert,
    restore: checkReplacement.bind(null, context),
  });
  const vms = { ...createVmRequests(context), checkDiscard };
  const shares = createShares(context, vms, guestAgents);
  return { ...vms, ...diskChanges, shares, exports: new VmExports(context) };
}

function vmRecovery(context: ManagerContext) {
  return {
    bin: new RecycleBin(loggingAs(context, 'manager')),
    ...createVmRecoverer(context),
    recoverAll: recoverAll.bind(null, context),
    foundReplicas: () => context.storage.foundReplicas(),
  };
}

function guestNetworking(context: ManagerContext) {
  return { firewall: new FirewallGroups(context), privateNetworks: new PrivateNetworks(context) };
}

function restores(context: ManagerContext, { backupJobs }: ReturnType<typeof createScheduling>) {
  const newVms = new NewVmRestores(context);
  const delegation = createDelegation(context, newVms);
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
    confirmOff: confirmOff.bind(null, context),
    prepareRestart: (forMs: number) => context.runner.prepareRestart(forMs),
    maintenance: downtime.maintenance,
    sites: { list: listSites.bind(null, context), set: setHostSite.bind(null, context) },
    fenceAgents: new FenceAgentAdmin(context),
    shutdown: downtime.shutdown,
    update: new ClusterUpdate(loggingAs(context, 'update'), capacity, downtime, rivals),
    hostNetworks: new HostNetworks(loggingAs(context, 'network'), capacity, downtime, rivals),
  };
}

function statusRequests(context: ManagerContext) {
  return {
    status: (vms: readonly VmInfo[] = context.views.infos()) => atOnce(clusterStatus(context, vms)),
    summary: clusterSummary.bind(null, context),
    causesOf: causesOf.bind(null, context),
    snapshotWarnings: snapshotWarnings.bind(null, context),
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
    ...vmRequests(context, guestAgents, snapshots),
    ...vmRecovery(context),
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
    copyDisk: forwarding.routed('copyDisk', createDiskCopies(context, temporaryVms)),
    ...createDriveChanges(context),
    images: new ImageLibrary(context),
    ...diskRequests(context),
    ...catalogWaits(context),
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
    standbyTests: createStandbyTests(context, temporaryVms),
    promotions: new Promotions(context, { watch, catchUp: standbys.catchUp.bind(standbys) }),
    demotions: new Demotions(context, { watch, runBackup: backups.run }),
    backupAges: () => ownBackupAges(scheduling),

    // Hosts and the cluster
    projects: new Projects(context),
    ...statusRequests(context),
    hosts: context.hosts,
    address: new ClusterAddress(background),
    removeHost: removal.remove.bind(removal),
    deviceDrains: createDeviceDrains(context),
    encryption: createDeviceEncryption(context),
    pools: new DevicePools(background),
    upgrade: context.upgrade,
    ...plannedDowntime(context, capacity, parts.downtime),
    ha: createHaControl(context),
    drills,
    qualifications: new Qualifications(background, { consoles, temporaryVms, snapshots, drills }),
    capacity,

    // Observation
    tasks: context.tasks,
    stats: createLoadStats(context),
    usedSpace: new SpaceReport(context),
    ...createObservers(context, capacity, parts.history),
    history: parts.history,
    auditRetention: createAuditRetention(context),
    recoveries: () => ha.recoveries(),
    events: () => events.all(),
    onEvent: events.onEvent.bind(events),
  };
}
