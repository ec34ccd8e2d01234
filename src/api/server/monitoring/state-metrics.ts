// The metrics that are read from a snapshot at each scrape. Every value of a state label is present, with 0 if need be,
// so that queries and alerts never meet a missing series. docs/reference/metrics.md lists them.

import { getHeapStatistics } from 'node:v8';
import type { HostInfo, Snapshot } from '../../../manager/api.ts';
import type { PoolCount } from '../../../manager/cluster/pools/members.ts';
import type { Counts, GuestMeasurement } from '../../../manager/monitoring/api.ts';
import type { DeliveryStatus } from '../../../manager/monitoring/delivery-queue.ts';
import type { Containment } from '../../../manager/services/containment.ts';
import type { ScheduleInfo, VmAges } from '../../../manager/services/records/schedule-info.ts';
import { eventTypes } from '../../../model/events.ts';
import {
  type DiskIo,
  type DiskWaits,
  type RequestKind,
  requestKinds,
} from '../../../model/monitoring/disk-io.ts';
import { kindOf, type WarningCode, warningCodes } from '../../../model/monitoring/warning-kinds.ts';
import { tally } from '../../../model/primitives/totals.ts';
import { failureCosts, redundancyStates, repairWaitReasons } from '../../../model/redundancy.ts';
import { loopDelay } from '../../../platform/loop-delay.ts';
import type { BackupJobReply } from '../../../schema/backup/jobs.ts';
import type { StandbyReply } from '../../../schema/standby/standbys.ts';
import type { StorageReply } from '../../../schema/storage/ceph.ts';
import type { SpaceFigures, VmSpace } from '../../../schema/storage/used-space.ts';
import type { DeviceView } from '../../../storage/api/storage.ts';
import { type RequestQueue, requestClasses } from '../load/request-queue.ts';

type Receiver = DeliveryStatus & { readonly name: string };

export interface State extends Snapshot {
  readonly webhooks: readonly Receiver[];
  readonly emails: readonly Receiver[];
  readonly jobs: readonly BackupJobReply[];
  /** Only those for which this host is on duty. */
  readonly schedules: readonly ScheduleInfo[];
  readonly backupAges: readonly VmAges[];
  readonly standbys: readonly StandbyReply[];
  readonly spaces: readonly VmSpace[];
  readonly pools: readonly PoolCount[];
  readonly requests: Pick<RequestQueue, 'waiting' | 'shed'>;
  /** Only those on Ceph. */
  readonly storages: readonly StorageReply[];
  readonly containment: Pick<Containment, 'attempt'>;
}

/** Null: unknown, so the series is left out. */
type Value = number | boolean | null;
type Sample = readonly [labelValues: readonly string[], value: Value];

/** A name that ends in `_total` is a counter. */
export interface StateMetric {
  readonly name: string;
  readonly help: string;
  readonly labelNames: readonly string[];
  readonly read: (state: State) => readonly Sample[];
}

/** Returns a function that defines metrics with one series for each item. */
function per<Item>(
  labelNames: readonly string[],
  items: (state: State) => readonly (readonly [readonly string[], Item])[],
): (name: string, help: string, value: (item: Item) => Value) => StateMetric {
  return (name, help, value) => ({
    name: `holdfast_${name}`,
    help,
    labelNames,
    read: (state) =>
      items(state).map(([labels, item]) => [
        labels,
        state.containment.attempt(`the metric holdfast_${name}`, () => value(item)) ?? null,
      ]),
  });
}

function counted(
  name: string,
  help: string,
  [label, keys]: readonly [string, readonly string[]],
  counts: (state: State) => Counts<string> | null,
): StateMetric {
  const read = (state: State): Sample[] => {
    const known = counts(state);
    return keys.map((key) => [[key], known && (known.get(key) ?? 0)]);
  };
  return { name: `holdfast_${name}`, help, labelNames: [label], read };
}

const isUp = ({ state, storage }: HostInfo): boolean =>
  (state !== 'hostDown' && state !== 'unknown') || storage !== 'unreachable';

const single = per<State>([], (state) => [[[], state]]);
const perHost = per<HostInfo>(['host'], ({ status }) => status.hosts.map((it) => [[it.name], it]));
// What a host reported before it became unreachable is out of date.
const perDevice = per<DeviceView>(['host', 'device'], ({ status }) =>
  status.hosts
    .filter(({ storage }) => storage !== 'unreachable')
    .flatMap(({ name, devices }) => devices.map((it) => [[name, it.name], it] as const)),
);
// Two VMs can have one name, if they were created on two sides of a partition.
const perGuest = per<GuestMeasurement>(['vm', 'vm_id'], ({ guests }) =>
  guests.map((it) => [[it.name, it.vm], it]),
);
const perDisk = per<DiskIo>(['vm', 'vm_id', 'disk'], ({ guests }) =>
  guests.flatMap(({ name, vm, disks }) => disks.map((it) => [[name, vm, it.disk], it] as const)),
);
const perRequestKind = per<DiskWaits[RequestKind]>(['vm', 'vm_id', 'disk', 'kind'], ({ guests }) =>
  guests.flatMap(({ name, vm, guestDisks }) =>
    guestDisks.flatMap(({ disk, waits }) =>
      waits ? requestKinds.map((kind) => [[name, vm, disk, kind], waits[kind]] as const) : [],
    ),
  ),
);
const perStorage = per<StorageReply>(['storage'], ({ storages }) =>
  storages.map((it) => [[it.name], it]),
);
const perPool = per<PoolCount>(['pool', 'host'], ({ pools }) =>
  pools.map((it) => [[it.pool, it.host], it]),
);
const perSchedule = per<ScheduleInfo>(['vm', 'vm_id', 'schedule'], ({ schedules }) =>
  schedules.map((it) => [[it.vmName, it.vm, it.name], it]),
);
const perJob = per<BackupJobReply>(['backup_job'], ({ jobs }) => jobs.map((it) => [[it.name], it]));
const perVmAges = per<VmAges>(['vm', 'vm_id'], ({ backupAges }) =>
  backupAges.map((it) => [[it.name, it.vm], it]),
);

const clusterMetrics: readonly StateMetric[] = [
  {
    name: 'holdfast_info',
    help: 'Always 1. The labels describe the scraped host.',
    labelNames: ['cluster', 'host', 'version'],
    read({ status: { cluster, answeredBy, hosts } }) {
      const version = hosts.find(({ name }) => name === answeredBy)?.version ?? '';
      return [[[cluster, answeredBy, version], 1]];
    },
  },
  single('feature_level', 'The feature level of the cluster.', (it) => it.featureLevel),
  single('has_master', 'Whether this host has an HA master.', (it) => it.status.master !== null),
  single(
    'is_master',
    'Whether this host is the HA master.',
    ({ status }) => status.master === status.answeredBy,
  ),
  single('ha_armed', 'Whether HA is armed.', (it) => it.isArmed),
  single(
    'tolerated_host_failures',
    'How many host failures all running protected VMs survive.',
    (it) => it.toleratedHostFailures,
  ),
  single(
    'ready_for_next_failure',
    'Whether all VMs would survive the loss of any one host or device. Absent while that is unknown.',
    ({ readiness, toleratedHostFailures }) =>
      readiness?.isReady && toleratedHostFailures === null ? null : (readiness?.isReady ?? null),
  ),
  counted(
    'vms_at_risk',
    'VMs by the worst that the loss of one more host or device would cost them.',
    ['cost', failureCosts],
    ({ readiness }) =>
      readiness && new Map(failureCosts.map((cost) => [cost, readiness.vms[cost]])),
  ),
  {
    name: 'holdfast_warning_active',
    help: 'Whether the cluster status has a warning with this code.',
    labelNames: ['code'],
    read: ({ status }) =>
      warningCodes.map((code) => [[code], status.warnings.some((it) => it.code === code)]),
  },
  {
    name: 'holdfast_warning_critical',
    help: 'Always 1, for each code of a warning that means that a VM is down or unusable, would not be restarted, or has lost data.',
    labelNames: ['code'],
    read: () => warningCodes.filter((code) => kindOf(code).isCritical).map((code) => [[code], 1]),
  },
  counted(
    'events_total',
    'Events of this host.',
    ['type', Object.keys(eventTypes)],
    (it) => it.events,
  ),
];

const hostMetrics: readonly StateMetric[] = [
  perHost('host_up', 'Whether the daemon of the host answers on at least one network.', isUp),
  {
    name: 'holdfast_host_reachable',
    help: 'Whether the host answers on the network: ha or storage.',
    labelNames: ['host', 'network'],
    read: ({ status, onHaNetwork }) =>
      status.hosts.flatMap(({ name, storage }): Sample[] => [
        [[name, 'ha'], onHaNetwork.has(name)],
        [[name, 'storage'], storage !== 'unreachable'],
      ]),
  },
  perHost('host_maintenance', 'Whether the host is in maintenance.', (it) => it.maintenance),
  perHost(
    'host_storage_detours',
    'Hosts that its storage traffic reaches over the HA network.',
    (it) => it.detours.length,
  ),
  perHost('host_quarantined', 'Whether the host is quarantined.', (it) => it.quarantine !== null),
  {
    name: 'holdfast_host_network_faulty',
    help: 'Present while a bridge or VLAN that VMs use is cut off on the host.',
    labelNames: ['host', 'bridge', 'vlan', 'cause'],
    read: ({ networkFaults }) =>
      networkFaults.map(({ host, fault: { bridge, vlan = 'all', cause } }) => [
        [host, bridge, String(vlan), cause],
        1,
      ]),
  },
  {
    name: 'holdfast_host_clock_offset_seconds',
    help: "How far the host's clock is ahead of the cluster's time; negative: behind.",
    labelNames: ['host'],
    read: ({ status }) =>
      status.hosts.flatMap(({ name, clockOffsetMs }): Sample[] =>
        clockOffsetMs === null ? [] : [[[name], clockOffsetMs / 1000]],
      ),
  },
  perHost('host_vms', 'Guests on the host.', (it) => it.vms),
  perHost('host_cpus', 'CPUs that the host offers to guests.', (it) => it.cpus),
  perHost('host_memory_bytes', 'Memory that the host offers to guests.', (it) => it.memoryBytes),
  perDevice(
    'device_failed',
    'Whether the device is missing or has failed.',
    (it) => it.problem !== null,
  ),
  perDevice('device_slow', 'Whether the device is much slower than its peers.', (it) => it.slow),
  perDevice(
    'device_near_full',
    'Whether the device has reached nearFullAtPercent.',
    (it) => it.fill !== 'ok',
  ),
  perDevice('device_full', 'Whether the device takes no new objects.', (it) => it.fill === 'full'),
  perDevice('device_size_bytes', 'Capacity of the device.', (it) => it.totalBytes),
  perDevice('device_free_bytes', 'Free space on the device.', (it) => it.freeBytes),
  perDevice(
    'device_full_in_seconds',
    'Time until the device has no free space at the present rate. Absent if it is not filling up, or has too little history.',
    ({ forecast }) => seconds(forecast?.fullInMs ?? null),
  ),
  perDevice(
    'device_growth_bytes_per_second',
    'The rate at which the device fills, without steps such as imports. Absent if it has too little history.',
    ({ forecast }) => forecast && forecast.bytesPerDay / 86_400,
  ),
  perDevice(
    'device_encrypted',
    'Whether the device is known to be encrypted by dm-crypt.',
    (it) => it.encryption === 'encrypted',
  ),
  perDevice(
    'device_excluded',
    'Whether the device takes nothing because the cluster requires encryption.',
    (it) => it.excluded,
  ),
  perDevice(
    'device_provisioned_bytes',
    'What the components on the device may grow to.',
    (it) => it.provisionedBytes,
  ),
  perDevice(
    'device_write_latency_seconds',
    'Recent average time of a small write and its sync.',
    ({ latencyMs }) => (latencyMs === null ? null : latencyMs / 1000),
  ),
  perDevice(
    'device_scrub_age_seconds',
    'Time since the last complete scrub of the device, or else since its first one began.',
    ({ scrub }) => (scrub === null ? null : scrub.ageMs / 1000),
  ),
  perDevice(
    'device_scrub_overdue',
    'Whether the last complete scrub is older than scrubInterval.',
    ({ scrub }) => scrub?.overdue ?? null,
  ),
  perDevice(
    'device_scrub_progress_ratio',
    'How much of the present scrub pass is done.',
    ({ scrub }) => scrub?.progress ?? null,
  ),
];

const vmMetrics: readonly StateMetric[] = [
  counted(
    'vms',
    'VMs by power state.',
    ['state', ['off', 'starting', 'running', 'paused', 'stopping', 'unknown']],
    (it) => it.vmsByPower,
  ),
  counted(
    'vms_by_protection',
    'VMs by HA protection.',
    ['protection', ['protected', 'pending', 'unprotected', 'error', 'unknown']],
    (it) => it.vmsByProtection,
  ),
  counted(
    'vms_by_redundancy',
    'VMs by the redundancy of their objects.',
    ['redundancy', redundancyStates],
    (it) => it.vmsByRedundancy,
  ),
  counted(
    'vms_waiting',
    'Protected VMs that HA cannot restart yet.',
    ['reason', ['storage', 'capacity', 'lock', 'dependency', 'retry', 'disarmed']],
    ({ status }) => tally(status.waiting.map((it) => it.reason)),
  ),
  counted(
    'migrations',
    'Live migrations that are queued or running.',
    ['phase', ['queued', 'preparing', 'copying', 'switching']],
    ({ status }) => tally(status.migrations.map((it) => it.phase)),
  ),
  counted(
    'objects',
    'Storage objects by compliance with their policies.',
    ['state', ['compliant', 'noncompliant', 'inaccessible']],
    (it) => it.objects.byState,
  ),
  single(
    'unreadable_bytes',
    'Data of all disks that no replica can read.',
    (it) => it.objects.unreadableBytes,
  ),
  single('recycle_bin_items', 'Items in the recycle bin.', (it) => it.bin?.items ?? null),
  single(
    'recycle_bin_bytes',
    'The size of the disks of the items in the recycle bin.',
    (it) => it.bin?.sizeBytes ?? null,
  ),
  single(
    'resync_objects',
    'Objects with a replica that is being built or resynchronised.',
    (it) => it.objects.resyncing,
  ),
  single(
    'resync_remaining_bytes',
    'Data that resyncs have left to copy.',
    (it) => it.objects.resyncBytesLeft,
  ),
  single(
    'resync_bytes_per_second',
    'Sum of the recent speeds of the running resyncs.',
    (it) => it.objects.resyncBytesPerSecond,
  ),
  single('repair_disks', 'Disks that lack a replica.', (it) => it.status.repair?.disks ?? 0),
  single(
    'repair_remaining_seconds',
    'Estimated time until every disk is redundant. Absent while that is unknown.',
    ({ status: { repair } }) => (repair === undefined ? 0 : repair.secondsLeft),
  ),
  counted(
    'repair_waiting_disks',
    'Disks whose repair waits.',
    ['reason', repairWaitReasons],
    (it) => new Map(it.status.repair?.waits.map(({ reason, disks }) => [reason, disks])),
  ),
];

const guestMetrics: readonly StateMetric[] = [
  perGuest('vm_ready', 'Whether the guest sends heartbeats.', (it) => it.isReady),
  perGuest(
    'vm_serving',
    'Whether its service checks pass. Absent if it has none, or they cannot be run.',
    ({ service }) =>
      service === undefined || service.state === 'unknown' ? null : service.state === 'serving',
  ),
  perGuest('vm_cpus', 'Virtual CPUs of the guest.', (it) => it.cpus),
  perGuest('vm_memory_bytes', 'Configured memory of the guest.', (it) => it.memoryBytes),
  perGuest('vm_cpu_seconds_total', "CPU time of the guest's process.", ({ usage }) =>
    usage === null ? null : usage.cpuMs / 1000,
  ),
  perGuest(
    'vm_resident_memory_bytes',
    "Resident memory of the guest's process.",
    (it) => it.usage?.residentBytes ?? null,
  ),
  perGuest(
    'vm_guest_memory_bytes',
    'Memory that the guest manages, as it reports through its balloon device.',
    (it) => it.usage?.memory?.totalBytes ?? null,
  ),
  perGuest(
    'vm_guest_available_memory_bytes',
    'Memory that the guest has free or can free, as it reports through its balloon device.',
    (it) => it.usage?.memory?.availableBytes ?? null,
  ),
  perDisk('vm_disk_reads_total', 'Completed reads from the disk.', (it) => it.reads),
  perDisk('vm_disk_read_bytes_total', 'Data read from the disk.', (it) => it.readBytes),
  perDisk('vm_disk_writes_total', 'Completed writes to the disk.', (it) => it.writes),
  perDisk('vm_disk_written_bytes_total', 'Data written to the disk.', (it) => it.writtenBytes),
  perRequestKind(
    'vm_disk_requests_total',
    "The guest's completed requests, by kind: read, write or flush.",
    (it) => it.requests,
  ),
  perRequestKind(
    'vm_disk_request_seconds_total',
    'The sum of the times of these requests. Divided by their number, it is the mean latency.',
    (it) => it.totalMs / 1000,
  ),
];

const perVmSpace = per<VmSpace>(['vm', 'vm_id', 'project'], ({ spaces }) =>
  spaces.map((it) => [[it.name, it.vm, it.project ?? ''], it]),
);
const perDiskSpace = per<SpaceFigures>(['vm', 'vm_id', 'disk'], ({ spaces }) =>
  spaces.flatMap(({ name, vm, disks }) => disks.map((it) => [[name, vm, it.disk], it] as const)),
);

const spaceMetrics: readonly StateMetric[] = [
  perVmSpace('vm_provisioned_bytes', "The size of the VM's disks.", (it) => it.sizeBytes),
  perVmSpace(
    'vm_used_bytes',
    "One copy of the VM's data, with that of its snapshots. Absent while that is unknown.",
    (it) => it.usedBytes,
  ),
  perVmSpace(
    'vm_used_growth_bytes',
    'The change of that in the last 30 days, or since the host has records.',
    (it) => it.growthBytes,
  ),
  perVmSpace('vm_snapshot_bytes', "The space of the VM's snapshots.", (it) => it.snapshotBytes),
  perDiskSpace('vm_disk_size_bytes', 'The size of the disk.', (it) => it.sizeBytes),
  perDiskSpace(
    'vm_disk_used_bytes',
    "One copy of the disk's data, with that of its snapshots.",
    (it) => it.usedBytes,
  ),
];

const storageMetrics: readonly StateMetric[] = [
  {
    name: 'holdfast_storage_usable',
    help: 'Whether the host can use the Ceph storage.',
    labelNames: ['storage', 'host'],
    read: ({ storages }) =>
      storages.flatMap(({ name, hosts }) =>
        hosts.map(
          ({ host, state }): Sample => [[name, host], state === 'unknown' ? null : state === 'ok'],
        ),
      ),
  },
  perStorage('storage_used_bytes', 'Data in the pool, without replicas.', (it) => it.storedBytes),
  perStorage('storage_free_bytes', 'What the pool can still take.', (it) => it.availableBytes),
  perStorage(
    'storage_nearly_full',
    'Whether the pool is nearly full, or full.',
    (it) => it.isNearlyFull ?? null,
  ),
  perStorage('storage_disks', 'VM disks on the storage.', (it) => it.disks),
  perStorage(
    'storage_provisioned_bytes',
    'Sum of the sizes of its disks.',
    (it) => it.provisionedBytes,
  ),
];

const seconds = (atMs: number | null): Value => (atMs === null ? null : atMs / 1000);

const backupMetrics: readonly StateMetric[] = [
  perVmAges(
    'backup_missing',
    'Whether the VM runs and has no good backup.',
    (it) => it.isRunning && it.lastGoodAt === null,
  ),
  perVmAges(
    'backup_last_good_timestamp_seconds',
    "The instant of the VM's newest good backup, in Unix seconds.",
    (it) => seconds(it.lastGoodAt),
  ),
  perVmAges(
    'backup_last_tested_timestamp_seconds',
    "The instant of the VM's newest backup that has passed a test, in Unix seconds.",
    (it) => seconds(it.lastTestedAt),
  ),
  perVmAges(
    'backup_test_failed',
    "Whether the last test of one of the VM's backups has failed.",
    (it) => Boolean(it.lastTest?.error),
  ),
  perSchedule(
    'backup_schedule_paused',
    'Whether the schedule is paused.',
    (it) => it.paused !== undefined,
  ),
  perSchedule(
    'backup_schedule_failed',
    "Whether the schedule's last run has failed.",
    ({ last, paused }) => paused === undefined && last !== null && last.error !== null,
  ),
  perSchedule(
    'backup_schedule_missed',
    'Whether a run of the schedule has been due for more than an hour.',
    (it) => it.state === 'missed',
  ),
  perSchedule(
    'backup_schedule_last_success_timestamp_seconds',
    "When the schedule's last good backup began, in Unix seconds.",
    ({ lastSuccessAt }) => seconds(lastSuccessAt),
  ),
  perJob('backup_job_paused', 'Whether the job is paused.', (it) => it.state === 'paused'),
  perJob('backup_job_vms', 'The VMs that the job covers.', (it) => it.vms.length),
  perJob(
    'backup_job_failed_vms',
    'The VMs whose last backup by the job has failed or was missed.',
    ({ state, vms }) =>
      state === 'paused'
        ? 0
        : vms.filter((it) => it.state === 'missed' || it.error !== null).length,
  ),
];

const perStandby = per<StandbyReply>(['vm', 'vm_id'], ({ standbys }) =>
  standbys.map((it) => [[it.name, it.vm], it]),
);

const standbyMetrics: readonly StateMetric[] = [
  perStandby('standby_age_seconds', "The age of the standby VM's newest recovery point.", (it) =>
    seconds(it.ageMs),
  ),
  perStandby('standby_rpo_seconds', "The standby VM's recovery point objective.", (it) =>
    seconds(it.rpoMs),
  ),
  perStandby(
    'standby_late',
    'Whether the standby VM has no recovery point within its objective.',
    (it) => it.isLate,
  ),
  perStandby(
    'standby_failed',
    'Whether the newest backup cannot be applied to the standby VM.',
    (it) => it.problem !== null,
  ),
  perStandby(
    'standby_lacked_bytes',
    "What the standby VM's newest recovery point lacks, because its original could not read it.",
    (it) => it.points.at(-1)?.lacks?.bytes ?? 0,
  ),
];

function channelMetrics(channel: string, label: string, key: 'webhooks' | 'emails'): StateMetric[] {
  const perReceiver = per<Receiver>([label], (state) => state[key].map((it) => [[it.name], it]));
  return [
    perReceiver(`${channel}_queued_events`, 'Events that wait for delivery.', (it) => it.queued),
    {
      name: `holdfast_${channel}_events_total`,
      help: 'Events by outcome: delivered, failed or dropped.',
      labelNames: [label, 'outcome'],
      read: (state) =>
        state[key].flatMap((it) =>
          (['delivered', 'failed', 'dropped'] as const).map(
            (outcome): Sample => [[it.name, outcome], it[outcome]],
          ),
        ),
    },
  ];
}

function ofProcess(name: string, help: string, value: () => number): StateMetric {
  return { name: `process_${name}`, help, labelNames: [], read: () => [[[], value()]] };
}

// Not prom-client's default metrics: their timers cannot be stopped, and they read files on the event loop.
const processMetrics: readonly StateMetric[] = [
  ofProcess('cpu_seconds_total', 'CPU time of the daemon.', () => {
    const { user, system } = process.cpuUsage();
    return (user + system) / 1e6;
  }),
  ofProcess('resident_memory_bytes', 'Resident memory of the daemon.', () =>
    process.memoryUsage.rss(),
  ),
  ofProcess('start_time_seconds', 'When the daemon started, in Unix seconds.', () =>
    Math.round(performance.timeOrigin / 1000),
  ),
];

function hostsWarned(name: string, help: string, code: WarningCode): StateMetric {
  const read = ({ status }: State): Sample[] => {
    const warned = status.warnings.filter((one) => one.code === code);
    return status.hosts.map(({ name }) => [
      [name],
      warned.some((one) => one.subjects[0]?.name === name),
    ]);
  };
  return { name: `holdfast_${name}`, help, labelNames: ['host'], read };
}

const daemonMetrics: readonly StateMetric[] = [
  hostsWarned(
    'host_daemon_crashed',
    "Whether the host's daemon has crashed in the last hour.",
    'daemon-crashed',
  ),
  hostsWarned(
    'host_daemon_stalled',
    "Whether the host's daemon has stalled in the last hour, long enough to pause guests.",
    'daemon-stalled',
  ),
  hostsWarned(
    'host_job_failing',
    'Whether a background job of the host keeps failing.',
    'background-job-failing',
  ),
  hostsWarned('host_bond_degraded', 'Whether a bond of the host is degraded.', 'bond-degraded'),
  hostsWarned(
    'host_raid_degraded',
    'Whether an md array of the host is degraded.',
    'raid-degraded',
  ),
  {
    name: 'holdfast_background_job_failures_total',
    help: 'Failures of the background jobs of this host, by the kind of error.',
    labelNames: ['name', 'error'],
    read: ({ jobFailures }) =>
      [...jobFailures].flatMap(([name, counts]) =>
        Object.entries(counts).map(([kind, count]): Sample => [[name, kind], count]),
      ),
  },
  single(
    'heap_used_bytes',
    'Heap that the control thread uses.',
    () => getHeapStatistics().used_heap_size,
  ),
  single(
    'heap_limit_bytes',
    'Size of that heap at which the daemon crashes.',
    () => getHeapStatistics().heap_size_limit,
  ),
  single(
    'event_loop_delay_max_seconds',
    "Longest delay of the control thread's event loop in the last minute.",
    () => loopDelay().longestMs / 1000,
  ),
  single(
    'event_loop_delay_seconds_total',
    "Sum of the delays of the control thread's event loop.",
    () => loopDelay().totalMs / 1000,
  ),
];

const requestMetrics: readonly StateMetric[] = [
  counted(
    'api_requests_waiting',
    'Requests that wait for their turn on this host.',
    ['class', requestClasses],
    ({ requests }) => new Map(Object.entries(requests.waiting)),
  ),
  counted(
    'api_requests_shed_total',
    'Requests that this host has refused with status 429, because it was overloaded.',
    ['class', requestClasses],
    ({ requests }) => new Map(Object.entries(requests.shed)),
  ),
];

const poolMetrics: readonly StateMetric[] = [
  perPool('pool_devices', 'PCI or USB devices of the host in the pool.', (it) => it.total),
  perPool(
    'pool_devices_used',
    'Devices of the pool that guests on the host have.',
    (it) => it.used,
  ),
  perPool(
    'pool_devices_unusable',
    'Devices that are missing, replaced or blocked.',
    (it) => it.faulty,
  ),
];

export const stateMetrics: readonly StateMetric[] = [
  ...clusterMetrics,
  ...hostMetrics,
  ...poolMetrics,
  ...requestMetrics,
  ...vmMetrics,
  ...guestMetrics,
  ...spaceMetrics,
  ...storageMetrics,
  ...backupMetrics,
  ...standbyMetrics,
  ...channelMetrics('webhook', 'webhook', 'webhooks'),
  ...channelMetrics('email', 'notification', 'emails'),
  ...processMetrics,
  ...daemonMetrics,
];
