// What older releases lack: the feature level that each feature needs, and the answer of a host that does not know a
// message. See docs/internals/protocols/feature-levels.md.

import { HoldfastError, isError } from './errors.ts';
import type { HostId } from './ids.ts';
import { labelRule } from './names.ts';

/** `subject` begins the feature's refusal: "A snapshot needs feature level 2". */
export const features = {
  // Release 0.2.0
  cdrom: { level: 1, subject: 'A CD-ROM' },
  cpuModel: { level: 1, subject: 'A CPU model' },
  bootOrder: { level: 1, subject: 'A boot order' },
  machineType: { level: 1, subject: 'A machine type' },
  nic: { level: 1, subject: 'A network card' },
  definitionChange: { level: 1, subject: "Changing a VM's definition" },
  cloudInit: { level: 1, subject: 'cloud-init' },

  // Release 0.3.0
  cephStorage: { level: 2, subject: 'A Ceph storage' },
  backup: { level: 2, subject: 'A backup' },
  backupRepository: { level: 2, subject: 'A backup repository' },
  backupSchedule: { level: 2, subject: 'A backup schedule' },
  cleanShutdown: { level: 2, subject: 'A clean shutdown' },
  cloudInitInstanceId: { level: 2, subject: 'A cloud-init instance id' },
  clusterShutdown: { level: 2, subject: 'A cluster shutdown' },
  cephDisk: { level: 2, subject: 'A disk on Ceph' },
  durableHistory: { level: 2, subject: 'A durable history' },
  freeHostName: { level: 2, subject: 'A host name with dots, capitals or underscores' },
  capture: { level: 2, subject: 'A point-in-time view of a VM' },
  snapshot: { level: 2, subject: 'A snapshot' },
  prestartedGuest: { level: 2, subject: 'A prestarted guest' },
  labels: { level: 2, subject: 'A tag or a description' },
  template: { level: 2, subject: 'A template' },
  timingProfile: { level: 2, subject: 'A timing profile' },
  webhook: { level: 2, subject: 'A webhook' },
  diskChange: { level: 2, subject: 'Adding or removing a disk' },
  admissionControl: { level: 2, subject: 'Admission control' },
  advancedPlacement: { level: 2, subject: 'Advanced placement rules' },
  whySurvey: { level: 2, subject: 'Asking other hosts why' },
  balancing: { level: 2, subject: 'Balancing' },
  certificateRotation: { level: 2, subject: 'Certificate rotation' },
  clone: { level: 2, subject: 'Cloning a VM' },
  disarm: { level: 2, subject: 'Disarming HA' },
  nicHotplug: { level: 2, subject: 'Hot-plugging a network card' },
  idempotencyKey: { level: 2, subject: 'Idempotency-Key' },
  ifMatch: { level: 2, subject: 'If-Match' },
  migration: { level: 2, subject: 'Live migration' },
  maintenance: { level: 2, subject: 'Maintenance' },
  diskMove: { level: 2, subject: 'Moving a disk' },
  vmStats: { level: 2, subject: 'Reading the statistics of a VM' },
  remoteAccess: { level: 2, subject: 'Remote access' },
  diskResize: { level: 2, subject: 'Resizing a disk' },
  hostNameReuse: { level: 2, subject: "Reusing a host's name" },
  suspend: { level: 2, subject: 'Suspending a VM' },
  clusterTasks: { level: 2, subject: 'The tasks of other hosts' },
  clusterSetting: { level: 2, subject: 'This setting' },
  guestDevices: { level: 2, subject: 'This setting of the virtual hardware' },
  firmware: { level: 2, subject: 'UEFI firmware or a TPM' },
  remoteImportWrite: { level: 2, subject: 'Writing to an import through the API' },

  // Release 0.4.0
  cpuFlags: { level: 3, subject: 'A CPU flag' },
  hostCpuModels: { level: 3, subject: 'A CPU model of the hosts' },
  backupTest: { level: 3, subject: 'A backup test' },
  clusterAddress: { level: 3, subject: 'A cluster address' },
  clusterUpdate: { level: 3, subject: 'A cluster update' },
  defaultMigrationLimit: { level: 3, subject: 'A default limit for migrations' },
  downtimeLimit: { level: 3, subject: 'A downtime limit' },
  drill: { level: 3, subject: 'A drill' },
  generationId: { level: 3, subject: 'A generation id' },
  growth: { level: 3, subject: 'A maximum of vCPUs or memory' },
  namedRepository: { level: 3, subject: 'A named repository' },
  nicQueues: { level: 3, subject: 'A network card with `queues`' },
  extraReplicas: { level: 3, subject: 'A policy with extra replicas' },
  pausedSchedule: { level: 3, subject: 'A paused backup schedule' },
  project: { level: 3, subject: 'A project' },
  prestartQueue: { level: 3, subject: 'A queue of prestarted guests' },
  revocation: { level: 3, subject: 'Revoking a certificate' },
  scheduledChecks: { level: 3, subject: 'A schedule that verifies or tests' },
  secondFactor: { level: 3, subject: 'A second factor' },
  serviceCheck: { level: 3, subject: 'A service check' },
  standbyVm: { level: 3, subject: 'A standby VM' },
  userWithoutRole: { level: 3, subject: 'A user without a role' },
  emptyDrive: { level: 3, subject: 'An empty CD-ROM drive' },
  imageLibrary: { level: 3, subject: 'An image from the library or a URL' },
  email: { level: 3, subject: 'An e-mail notification' },
  optionalDiskWithSnapshots: { level: 3, subject: 'An optional disk with snapshots' },
  rebalancingCancel: { level: 3, subject: 'Cancelling a rebalancing' },
  cloudInitChange: { level: 3, subject: 'Changing cloud-init settings' },
  diskChangeWithSnapshots: { level: 3, subject: 'Changing the disks of a VM with snapshots' },
  stoppedVmTaskQueue: { level: 3, subject: 'Queueing the tasks of a stopped VM' },
  diskReplacement: { level: 3, subject: "Replacing a VM's disks" },
  isoReplacement: { level: 3, subject: 'Replacing or deleting an ISO image' },
  singleSignOn: { level: 3, subject: 'Single sign-on' },
  freezeOff: { level: 3, subject: 'Turning off the freeze' },
  wideAddresses: { level: 3, subject: 'Wide physical addresses' },

  // Release 0.5.0
  backupJob: { level: 4, subject: 'A backup job' },
  s3SessionOptions: { level: 4, subject: 'A session token or a virtual-host URL' },
  ssoDeviceClient: { level: 4, subject: 'A client for the device flow' },
  deviceDrain: { level: 4, subject: 'Draining a device' },
  deviceRemoval: { level: 4, subject: 'Removing a device' },
  lineage: { level: 4, subject: 'The lineage of a VM' },
  hugepages: { level: 4, subject: 'A VM with huge pages' },
  deviceLabel: { level: 4, subject: 'A label of a disk or a network card' },
  secondPath: { level: 4, subject: 'A second path for storage' },
  networkMigration: { level: 4, subject: 'Migrating VMs away from a faulty network' },
  removalLock: { level: 4, subject: 'A lock against removal' },
  addressFilter: { level: 4, subject: 'An address filter' },
  firewall: { level: 4, subject: 'A firewall' },
  encryptedDevices: { level: 4, subject: 'Requiring encrypted devices' },
  passthrough: { level: 4, subject: 'A PCI or USB device' },
  caRotation: { level: 4, subject: 'Rotating the CA' },

  // Release 0.6.0
  sealedFiles: { level: 5, subject: 'Requiring the checksums of small files' },
  liveRestore: { level: 5, subject: 'A live restore' },
  replicaFormat: { level: 5, subject: 'Format 2 of replicas' },
  blockAcceptance: { level: 5, subject: 'Accepting unreadable blocks' },
  shutdownGrace: { level: 5, subject: 'A time to shut down for one VM' },
  guestConversion: { level: 5, subject: 'Converting a guest' },
  ldap: { level: 5, subject: 'The LDAP login' },
  hostNetworks: { level: 5, subject: "Changing the hosts' networks" },
  guestName: { level: 5, subject: 'A network card with `guestName`' },
  privateNetwork: { level: 5, subject: 'A private network' },
  importTrial: { level: 5, subject: 'Trying an import' },
  qualification: { level: 5, subject: 'A qualification' },
  partialNetworkFaults: { level: 5, subject: "Reporting a host's firewall or MTU as a fault" },

  // Release 0.7.0
  incompleteCopy: { level: 6, subject: 'Skipping unreadable blocks' },
  foundReplicas: { level: 6, subject: 'Giving a found replica back to its disk' },
  storedChanges: { level: 6, subject: 'Remembering changed blocks while a VM is off' },
  keeper: { level: 6, subject: 'A grace for a silent daemon' },
  lastCopyTwin: { level: 6, subject: 'A second copy on the same host' },
  automaticStripes: { level: 6, subject: 'Giving a disk more stripes than its policy has' },
  preferredSite: { level: 6, subject: 'A preferred site' },
  voteRetreat: { level: 6, subject: 'The retreat of votes' },
  spaceBalancing: { level: 6, subject: 'Balancing disks by their used space' },
  partialReplicas: { level: 6, subject: 'A second copy of new writes while a replica is away' },
  prevailingSite: { level: 6, subject: 'Moving replicas to the site that has the majority' },
  stripeMoves: { level: 6, subject: 'Moving a single stripe' },
  retiredReplicas: { level: 6, subject: 'Keeping replaced replicas' },
  liveReplacement: { level: 6, subject: "A live restore over a VM's disks" },
  siteChange: { level: 6, subject: "Changing a host's site" },
  siteRule: { level: 6, subject: 'A placement rule with sites' },
  siteReserve: { level: 6, subject: 'A reserve for the loss of a site' },
  smallSegments: { level: 6, subject: 'A witness behind a tunnel that drops large packets' },
  resumableImport: { level: 6, subject: 'An import from a move file' },
  staticIp: { level: 6, subject: 'A static address for a converted guest' },
  numaNodes: { level: 6, subject: 'A VM with NUMA nodes of its own' },
  smallSectors: { level: 6, subject: 'A VM with small sectors' },
  cpuShare: { level: 6, subject: 'A CPU weight or limit' },
  bondOptions: { level: 6, subject: "Setting a bond's primary port, delays or LACP rate" },
  siteMaintenance: { level: 6, subject: 'The maintenance of a site' },
  policyLimits: { level: 6, subject: 'A storage policy with I/O limits' },

  // Release 0.8.0
  cephNamespace: { level: 7, subject: 'A Ceph storage in a RADOS namespace' },
  forgottenDisks: { level: 7, subject: 'Keeping no ids of removed disks' },
  recycleBin: { level: 7, subject: 'The recycle bin' },
  swap: { level: 7, subject: 'A VM with swap' },
  share: { level: 7, subject: 'A file share' },
  diskCopy: { level: 7, subject: 'Adding a copy of another disk' },
  linkedClones: { level: 7, subject: 'A linked disk' },
  liveRestoreOnCeph: { level: 7, subject: 'A live restore onto Ceph' },
  retiredPartials: { level: 7, subject: 'Keeping a partial replica until its disk is verified' },
  objectMaps: { level: 7, subject: 'Giving a new RBD image an object map' },
  imageStamps: {
    level: 7,
    subject: 'Remembering the changed blocks of an RBD image while its VM is off',
  },
  scsiPerDisk: { level: 7, subject: 'A VM with a SCSI controller for each disk' },
  taskMarks: { level: 7, subject: 'Recording the tasks that a crash cuts short' },
  recordOverdraft: {
    level: 7,
    subject: 'Restarting a VM whose record an older release has let fill up',
  },

  // Release 0.9.0
  relayReconnect: { level: 8, subject: 'Changing a storage whose disks the daemon relays' },
  partialChange: {
    level: 8,
    subject: 'Changing a part of a setting through a host that cannot reach the VM',
  },
} as const;

export type Feature = keyof typeof features;

/** Whether a cluster at this level may use the feature. */
export function hasFeature(level: number, feature: Feature): boolean {
  return level >= features[feature].level;
}

/** Whether a witness with this rule for admitting hosts may use small TCP segments. An older host would take a probe that
 * has passed in them for proof that its own link carries large frames, and evict healthy replicas. */
export function allowsSmallSegments(
  self: HostId,
  isAdmitted: (host: HostId, level: number) => boolean,
): boolean {
  return !isAdmitted(self, features.smallSegments.level - 1);
}

/** The feature level that a cluster needs for a host of this name. Older releases refuse a certificate or a member list
 * with a name that is not a DNS label. They take any name of a VM. */
export function levelForHostName(name: string): number {
  return labelRule.allows(name) ? 0 : features.freeHostName.level;
}

/** All releases have this code and this text. */
export function unknownMessage(self: HostId, type: string): HoldfastError {
  return new HoldfastError('bad-request', `${self} knows no message "${type}"`);
}

/** Whether a request has failed because its receiver's release does not know it. */
export function isFromOlderRelease(error: unknown): boolean {
  return isError(error, 'bad-request') && error.message.includes('knows no message');
}
