// One row for each code of a warning: how `why` names it, how grave it is, and what is said of several VMs that have it.
// docs/reference/states.md explains each code.

/** The reasons of `vm why` for a VM that is out of service, or may be. */
export const vmOutages = [
  'starting',
  'stopping',
  'restarting',
  'creating',
  'removing',
  'paused',
  'host-silent',
  'daemon-silent',
  'host-failed',
  'other-partition',
  'disk-served',
  'storage',
  'lock',
  'fence',
  'capacity',
  'requirement',
  'rule',
  'maintenance',
  'reserve',
  'dependency',
  'retry',
  'restart-limit',
  'disarmed',
  'cluster-shutdown',
  'no-master',
  'superseded',
] as const;

/** The reasons of `host why` that say which hosts are not in contact with a host. */
export const hostGaps = [
  'down',
  'unreachable',
  'isolated',
  'site-link-lost',
  'ha-partition',
  'storage-partition',
  'peer-partitioned',
] as const;

interface Kind<HostReason = string, VmReason = string> {
  /** Its reason in `host why` of each host among its subjects. */
  readonly host?: HostReason;
  /** Its reason in `vm why` of each VM among its subjects. */
  readonly vm?: VmReason;
  /** Continues "VM web is running, but". */
  readonly clause?: string;
  /** `why` asks other hosts, and knows more than the status. A finding with one of these reasons replaces the warning. */
  readonly toldAs?: readonly string[];
  /** Continues "3 VMs", for warnings whose cause is not known. */
  readonly plural?: string;
  /** A VM is down or unusable, would not be restarted, or has lost data. */
  readonly isCritical?: true;
}

const kinds = {
  // About hosts, the gravest first: `host why` keeps this order.
  'host-removed': { host: 'removed', isCritical: true },
  'host-down': { host: 'down', toldAs: hostGaps },
  'host-partitioned': { host: 'ha-partition', toldAs: [...hostGaps, 'agent-failed'] },
  'store-failed': { host: 'store-failed' },
  'host-shutting-down': { host: 'shutting-down' },
  'host-maintenance': { host: 'maintenance' },
  'host-quarantined': { host: 'quarantined' },
  'path-black-hole': { host: 'path-black-hole' },
  'storage-detour': {
    host: 'storage-detour',
    vm: 'storage-link-lost',
    toldAs: ['storage-link-lost'],
  },
  'network-faulty': { host: 'network-faulty', vm: 'network-faulty', toldAs: ['network-faulty'] },
  'network-down': { host: 'network-down', isCritical: true },
  'device-failed': { host: 'device-failed' },
  'device-full': { host: 'device-full' },
  'device-filling': { host: 'device-filling' },
  'device-loses-writes': { host: 'device-loses-writes' },
  'device-slow': { host: 'device-slow' },
  'device-draining': { host: 'device-draining' },
  'device-unencrypted': { host: 'device-unencrypted' },
  'directory-unwritable': { host: 'directory-unwritable' },
  'out-of-descriptors': { host: 'out-of-descriptors' },
  'background-job-failing': { host: 'background-job-failing' },
  'optional-work-skipped': { host: 'optional-work-skipped' },
  'daemon-crashed': { host: 'daemon-crashed' },
  'daemon-stalled': { host: 'daemon-stalled' },
  'bond-degraded': { host: 'bond-degraded' },
  'raid-degraded': { host: 'raid-degraded' },
  'fstab-unsafe': { host: 'fstab-unsafe' },
  'boot-untested': { host: 'boot-untested' },
  'storage-unavailable': { host: 'storage-unavailable' },
  'storage-unreachable': { host: 'storage-unavailable' },
  'host-emulating': { host: 'emulating' },
  'clock-skew': { host: 'clock-skew' },
  'votes-lost': {
    host: 'votes-lost',
    vm: 'votes-lost',
    clause: 'its votes are lost',
    isCritical: true,
  },
  'settings-damaged': { host: 'settings-damaged' },
  'ca-rotation': { host: 'ca-rotation' },
  'update-stopped': { host: 'update-stopped' },
  'network-change-stopped': { host: 'network-change-stopped' },
  'scrub-failing': { host: 'scrub-failing' },
  'scrub-overdue': { host: 'scrub-overdue' },
  'data-on-system-drive': { host: 'data-on-system-drive' },
  'found-replicas': { host: 'found-replicas' },
  'conversion-waiting': { host: 'conversion-waiting' },
  'pool-device-unusable': { host: 'pool-device-unusable' },
  'host-lacks-cpu': {
    host: 'lacks-cpu',
    vm: 'host-lacks-cpu',
    clause: 'not every host has its processor',
  },
  'qemu-defect': { host: 'qemu-defect', vm: 'qemu-defect', clause: 'its QEMU has a known defect' },
  'fence-agent-failing': { host: 'fence-agent-failing' },
  'ldap-unavailable': { host: 'ldap-unavailable' },
  'beyond-size': { host: 'beyond-size' },
  'report-failed': {
    host: 'report-failed',
    vm: 'report-failed',
    clause: 'a part of its state cannot be reported',
  },

  // About VMs
  'disk-too-large': {
    vm: 'disk-too-large',
    clause: 'it has a disk that can never be filled',
    plural: 'have a disk that can never be filled',
  },
  'disk-unreadable': { vm: 'unreadable', clause: 'it has lost data', isCritical: true },
  'import-unfinished': { vm: 'creating', toldAs: ['creating'] },
  'restore-stalled': {
    vm: 'live-restore',
    clause: 'its live restore is stalled',
    isCritical: true,
  },
  'restore-damaged': { vm: 'live-restore', clause: 'its backup is damaged', isCritical: true },
  'vm-inaccessible': {
    vm: 'storage',
    toldAs: vmOutages,
    plural: 'have disks that are out of reach',
    isCritical: true,
  },
  'vm-error': {
    vm: 'restart-limit',
    toldAs: vmOutages,
    plural: 'have failed to start, and HA has given up',
    isCritical: true,
  },
  'vm-waiting': {
    vm: 'restarting',
    toldAs: vmOutages,
    plural: 'are down, and wait for a restart',
    isCritical: true,
  },
  'vm-paused': { vm: 'paused', toldAs: vmOutages, plural: 'are paused', isCritical: true },
  'vm-stuck': {
    vm: 'storage',
    toldAs: vmOutages,
    plural: 'are stuck, because their hosts cannot reach their disks',
    isCritical: true,
  },
  'vm-hung': { vm: 'hung', toldAs: ['hung'], plural: 'are hung', isCritical: true },
  'vm-panicked': {
    vm: 'panicked',
    clause: 'its guest has panicked',
    plural: 'have panicked',
    isCritical: true,
  },
  'vm-frozen': {
    vm: 'frozen',
    clause: 'its file systems may be frozen',
    plural: 'may be frozen',
    isCritical: true,
  },
  'vm-out-of-space': {
    vm: 'out-of-space',
    clause: 'it waits for space',
    plural: 'wait for space on their storage',
    isCritical: true,
  },
  'vm-lacks-device': {
    vm: 'disk-detached',
    toldAs: ['disk-detached', 'nic-detached'],
    plural: 'lack a disk or a network card',
  },
  'vm-path-lost': {
    vm: 'path-lost',
    clause: 'the path of a disk is lost',
    plural: 'have a disk whose path cannot be opened',
  },
  'vm-path-unshared': {
    vm: 'path-unshared',
    clause: 'no other host has one of its disks',
    plural: 'have a disk that no other host has',
  },
  'vm-path-unstable': {
    vm: 'path-unstable',
    clause: 'the name of one of its devices can change hands',
    plural: 'have a device whose name can change hands',
  },
  'vm-image-missing': {
    vm: 'image-missing',
    clause: 'the image of a disk is missing',
    plural: 'have a disk whose RBD image is missing',
    isCritical: true,
  },
  'vm-needs-fence': {
    vm: 'needs-fence',
    clause: 'it would not restart by itself if its host failed',
    plural: 'would not restart by themselves if their hosts failed',
  },
  'vm-watchdog-off': {
    vm: 'watchdog-off',
    clause: 'its watchdog is off',
    plural: 'have watchdogs that are off',
  },
  'vm-cpu-unlimited': {
    vm: 'cpu-unlimited',
    clause: 'its CPU weight and limit have no effect',
    plural: 'run without their CPU weight and limit',
  },
  'vm-service-failing': {
    vm: 'service-failing',
    clause: 'its service is failing',
    plural: 'fail their service checks',
    isCritical: true,
  },
  'vm-service-unknown': {
    vm: 'service-unknown',
    clause: 'its service cannot be checked',
    plural: 'have service checks that cannot run',
  },
  'vm-degraded': { vm: 'degraded', plural: 'are degraded' },
  'vm-not-redundant': {
    vm: 'not-redundant',
    clause: 'it would not survive the loss of a host that stores it',
    plural: 'have only one copy of their data',
  },
  'vm-breaks-rule': { vm: 'rule', clause: 'it breaks a rule', plural: 'break a placement rule' },
  'vm-duplicate-identity': {
    vm: 'duplicate-identity',
    clause: 'another VM has its UUID or address',
  },
  'vm-breaks-project': {
    vm: 'breaks-project',
    clause: 'it does not meet the demands of its project',
  },
  'vm-runs-twice': { vm: 'superseded', toldAs: ['superseded'], isCritical: true },
  'vm-superseded': { vm: 'superseded', toldAs: ['superseded'] },
  'firewall-behind': { vm: 'firewall-behind', clause: 'its firewall rules are out of date' },
  'pool-empty': {
    vm: 'pool-empty',
    clause: 'a device pool that it names is missing or empty',
    toldAs: ['device-absent'],
  },
  'backup-failed': { vm: 'backup-failing', clause: 'its backups are failing' },
  'backup-missed': { vm: 'backup-failing', clause: 'its backups are overdue' },
  'standby-failed': { vm: 'standby-failed' },
  'standby-incomplete': { vm: 'standby-incomplete' },
  'standby-late': { vm: 'standby-late' },
  'snapshot-old': {
    vm: 'snapshot-old',
    clause: 'it has an old snapshot',
    plural: 'have old snapshots',
  },
  'repair-lacks-space': { vm: 'repair-lacks-space' },

  // About the whole cluster
  'ha-disarmed': {},
  'no-master': { isCritical: true },
  'cluster-shutdown': {},
  'address-down': {},
  'site-link-lost': {},
  'storage-nearly-full': {},
  'site-empty': {},
  'standby-missing': {},
  'ldap-bind-refused': {},
  'ca-key': {},
  'reserve-broken': {},
} as const satisfies Record<string, Kind>;

export type WarningCode = keyof typeof kinds;

export const warningCodes = Object.keys(kinds) as readonly WarningCode[];

type ReasonIn<Key extends string> = Extract<(typeof kinds)[WarningCode], Record<Key, string>>[Key];

/** The row is empty for a code of a later release. */
export function kindOf(code: string): Kind<ReasonIn<'host'>, ReasonIn<'vm'>> {
  return kinds[code as WarningCode] ?? {};
}
