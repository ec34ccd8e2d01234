// Schemas of hosts, the cluster's status, failover timelines and events.

import { type Static, Type } from 'typebox';
import { encryptions } from '../../model/device.ts';
import { AuditSchema } from '../access/access.ts';
import {
  ActionSchema,
  AdviceSchema,
  boolean,
  causes,
  closed,
  DeviceClass,
  field,
  forCluster,
  type Infer,
  integer,
  nullable,
  number,
  numberOrNull,
  objects,
  optional,
  queryFlag,
  SubjectSchema,
  subjects,
  text,
  textOrNull,
  texts,
  textUpTo,
  vmIdAndName,
} from '../common.ts';
import { StorageSchema } from '../storage/ceph.ts';
import { RepairOutlookSchema } from '../storage/repair.ts';
import { CapabilitiesReply } from '../vm/devices.ts';
import { GraceSchema } from '../vm/grace.ts';
import { MigrationSchema } from '../vm/migration.ts';
import { VmInfoSchema } from '../vm/vm.ts';
import { HostLoadSchema, ToleranceSchema } from './capacity.ts';
import {
  DeviceRepairSchema,
  DriveSchema,
  HostAddressesSchema,
  HostSystemSchema,
} from './host-system.ts';
import { HostOutageSchema } from './outage.ts';
import { ReadinessSchema } from './readiness.ts';
import { ClusterCapacitySchema, SpaceForecastSchema, SpaceUsageSchema } from './space.ts';

export const HostParamsSchema = closed({
  host: textUpTo(128, 'the name of a host'),
});

export const HostQuerySchema = Type.Object({
  load: queryFlag('Ask the hosts for their load.'),
  repair: queryFlag('Add the repair of each device.'),
});

export const HostRemovalSchema = closed({
  force: queryFlag('Remove the host even if data may be lost with it.'),
});

export const HostOffSchema = closed({
  host: text('Name of the host.'),
  vms: field(Type.Array(Type.String()), 'The VMs whose guests on that host now count as ended.'),
});
export type HostOffReply = Static<typeof HostOffSchema>;

const Fullness = Type.Enum(['ok', 'nearFull', 'full']);

const Scrub = closed({
  progress: number('How much of the present pass is done, from 0 to 1.'),
  ageMs: number('Time since the last complete pass ended, or else since the first one began.'),
  completed: boolean('A pass has been completed.'),
  overdue: boolean("`ageMs` exceeds the host's `scrubInterval`."),
  skipped: texts('Up to 16 components that this pass or the one before could not scrub.'),
  saved: boolean('False if the position cannot be saved on the device.'),
});

const Device = closed({
  store: textOrNull('Id of the device.'),
  name: text('`main`, or the path of a data device.'),
  class: field(DeviceClass, 'Device class.'),
  problem: textOrNull('Why it is not used.'),
  totalBytes: number('Capacity.'),
  freeBytes: number('Free space.'),
  fill: field(Fullness, 'A `full` device takes no new objects.'),
  forecast: field(
    nullable(SpaceForecastSchema),
    'When it will be full; null if there is too little history.',
  ),
  usage: field(
    nullable(SpaceUsageSchema),
    'What takes its space; null unless it is nearly full, or will be full within a week.',
  ),
  scrub: field(nullable(Scrub), 'The scrub; null if the device is not used.'),
  latencyMs: numberOrNull('Duration of a small write.'),
  probeMs: numberOrNull('Duration of a test write, corrected for load.'),
  slow: boolean('It is much slower than the other devices of its class.'),
  drain: field(
    nullable(Type.Enum(['draining', 'drained'])),
    'Unless it is null, the device takes no new replicas.',
  ),
  encryption: field(
    Type.Enum([...encryptions]),
    '`encrypted` if every path to a drive passes dm-crypt.',
  ),
  excluded: boolean(
    "It takes no replicas or votes: the cluster requires encryption, and it or its host's main device lacks that.",
  ),
  votes: integer('Number of objects that it votes on.'),
  components: integer('Number of components on it.'),
  provisionedBytes: number('What its components may grow to.'),
  retiredBytes: Type.Optional(number('What its retired replicas take, if it has any.')),
  overcommitRatio: numberOrNull(
    'The multiple of its capacity up to which it takes thin disks that exceed its free space; null if it takes none.',
  ),
  drives: optional(
    Type.Array(DriveSchema),
    'The drives below it, as last seen; empty if they are unknown. Not in the cluster status.',
  ),
  losesWrites: optional(
    Type.Boolean(),
    'True if it has lost flushed writes in a power test, and nobody has accepted that. Not in the cluster status.',
  ),
  repair: optional(
    nullable(DeviceRepairSchema),
    'Its part in repairs and moves; null if it has none. Only with `?repair=true`.',
  ),
});

const Quarantine = closed({
  cause: field(Type.Enum(['flapping', 'mtu']), 'The fault of its storage link.'),
  reason: text('What was observed.'),
  remainingMs: number('Time until the quarantine ends, unless the fault is seen again.'),
});

export const HostInfoSchema = closed({
  name: text('Name of the host.'),
  version: textOrNull('Its release of Holdfast.'),
  state: field(
    Type.Enum([
      'unknown',
      'initializationError',
      'election',
      'master',
      'connectedToMaster',
      'networkPartitionedFromMaster',
      'networkIsolated',
      'hostDown',
    ]),
    'Its HA state.',
  ),
  storage: field(Type.Enum(['reachable', 'unreachable', 'failed']), 'The state of its store.'),
  problem: forCluster(textOrNull('What is wrong with it.')),
  outage: forCluster(
    field(nullable(HostOutageSchema), 'Null unless the host is down on both networks.'),
  ),
  grace: optional(
    GraceSchema,
    'Present while its daemon is silent, although the host is up and its guests are intact. `state` is `hostDown` then.',
  ),
  maintenance: boolean('It was put in maintenance.'),
  drain: field(
    nullable(Type.Enum(['maintenance', 'shutdown', 'clusterShutdown', 'clusterStart'])),
    'Why it takes no VMs, by its own report; null if it takes them, or is down.',
  ),
  quarantine: field(nullable(Quarantine), 'Why VMs avoid it; null if they do not.'),
  clockOffsetMs: field(
    nullable(Type.Number()),
    "How far its clock is ahead of the cluster's time; negative: behind. Null if that is not known.",
  ),
  blackHoles: texts('Hosts to or from which the storage network drops its large frames.'),
  detours: texts('Hosts that its storage traffic reaches over the HA network.'),
  hasLostStorageLink: boolean(
    'Its storage link is down while those of other hosts work, so its VMs are migrated away.',
  ),
  isRemoved: optional(
    Type.Boolean(),
    'It was removed from the cluster. Only the host itself says this.',
  ),
  isBeyondLostLink: optional(
    Type.Boolean(),
    "It is up, at a site to which the link from the answering host's site is lost.",
  ),
  isWitness: optional(Type.Boolean(), 'Present if it only votes.'),
  site: textOrNull('Its failure domain.'),
  addresses: forCluster(field(HostAddressesSchema, 'Its addresses. Not in the cluster status.')),
  system: forCluster(
    field(
      nullable(HostSystemSchema),
      'Its machine, as it last reported; null if it has not reported yet. Not in the cluster status.',
    ),
  ),
  capabilities: field(nullable(CapabilitiesReply), 'What it offers to guests.'),
  vms: integer('Number of VMs on it; for the member of a project, of theirs.'),
  cpus: integer('CPUs for guests.'),
  memoryBytes: number('Memory for guests.'),
  load: optional(
    nullable(HostLoadSchema),
    'Its load over the last minute; null if unknown. Only with `?load=true`.',
  ),
  diskTotalBytes: forCluster(number('Capacity of its devices.')),
  diskFreeBytes: forCluster(number('Free space on its devices.')),
  diskFill: field(Fullness, '`full`: none of its devices takes new objects.'),
  devices: forCluster(field(Type.Array(Device), 'Its devices, the main one first.')),
});

const Warning = closed({
  code: text('The kind of warning. Scripts should branch on this; later releases add codes.'),
  text: text('What is wrong. The wording may change between releases.'),
  parts: optional(
    closed({ title: text('The first sentence.'), details: texts('The others.') }),
    'The sentences of `text`, if it has several.',
  ),
  effect: optional(Type.String(), 'What happens if nobody acts.'),
  fix: text('What to do, with the command.'),
  advice: optional(Type.Array(AdviceSchema), 'The steps of `fix`, if it is a list of steps.'),
  actions: optional(Type.Array(ActionSchema), 'The requests that `fix` suggests.'),
  device: optional(Type.String(), 'The device that it is about. Its host is the first subject.'),
  sites: optional(Type.Array(Type.String()), 'The two ends of the lost link that it is about.'),
  subjects,
  causes,
});

const Problem = closed({
  key: text('Stays the same while the problem lasts, such as `host-down:h3`.'),
  code: text(
    'The kind of its cause: the code of a warning, or `no-failover` if the cluster is only too full to survive the failure of a host.',
  ),
  severity: field(
    Type.Enum(['critical', 'warning']),
    '`critical`: a VM is down or unusable, would not be restarted, or has lost data.',
  ),
  title: text('What has happened. The wording may change between releases.'),
  since: numberOrNull('When it began, in Unix milliseconds; null if that is not known.'),
  forMs: numberOrNull('How long ago that was.'),
  effects: texts('Sentences on what it has done to VMs, the worst first.'),
  risk: textOrNull('What is at risk while it lasts.'),
  fix: text('The next step, with its command.'),
  actions: field(Type.Array(ActionSchema), 'The requests that `fix` suggests.'),
  subjects: field(Type.Array(SubjectSchema), 'What it is chiefly about.'),
  warnings: field(Type.Array(Warning), 'The warnings that it explains.'),
});

const LostLinkSchema = closed({
  sites: field(Type.Array(Type.String()), 'The two sites, in alphabetical order.'),
  since: number('When the answering host noticed it, in Unix milliseconds.'),
  inContact: field(Type.Array(Type.String()), 'The hosts that are known to reach both sites.'),
});

export type LostLinkReply = Infer<typeof LostLinkSchema>;

export const ClusterStatusSchema = closed({
  cluster: text('Name of the cluster.'),
  answeredBy: text('The host whose view this is.'),
  master: textOrNull('The HA master.'),
  clusterAddress: Type.Optional(
    field(
      closed({
        address: text('With its prefix length.'),
        holder: textOrNull('The host that holds it.'),
      }),
      'Absent if none is set.',
    ),
  ),
  timingProfile: Type.Optional(
    text('The timing profile, such as `fast`. Absent if it is `default`.'),
  ),
  accelerator: text('Accelerator of the answering host, such as `kvm` or `tcg`.'),
  hosts: field(Type.Array(HostInfoSchema), 'All hosts.'),
  lostLinks: optional(
    Type.Array(LostLinkSchema),
    'Pairs of sites that are up and do not reach each other; absent if there are none, and for the members of projects.',
  ),
  vms: field(
    closed({
      total: integer('All VMs.'),
      running: integer('VMs that run.'),
      paused: optional(Type.Integer(), 'VMs whose guests are paused; absent if there are none.'),
      protected: integer('VMs that HA would restart.'),
      degraded: integer('VMs that survive fewer failures than their policies say.'),
    }),
    'Numbers of VMs.',
  ),
  waiting: objects('Protected VMs that HA cannot restart yet.', {
    ...vmIdAndName,
    reason: field(
      Type.Enum(['storage', 'capacity', 'lock', 'dependency', 'retry', 'disarmed']),
      'What it waits for.',
    ),
    text: text('The same as a sentence.'),
    runsOn: VmInfoSchema.properties.runsOn,
    awaitsFence: optional(
      Type.Boolean(),
      'It waits for a proof that its former guest cannot write to its disks at paths any more.',
    ),
    isPaused: optional(
      Type.Boolean(),
      'In the status of the cluster: its guest is paused, and may still go on.',
    ),
    subjects,
    causes,
  }),
  migrations: field(Type.Array(MigrationSchema), 'The queued and running migrations.'),
  storages: optional(
    Type.Array(
      closed({ name: StorageSchema.properties.name, state: StorageSchema.properties.state }),
    ),
    'The Ceph storages; absent if there are none, and for the members of projects.',
  ),
  capacity: optional(
    ClusterCapacitySchema,
    'What the hosts have, and when storage will be full; absent for the members of projects.',
  ),
  repair: optional(
    RepairOutlookSchema,
    'When every disk will be redundant again; absent if no disk lacks a replica, and for the members of projects.',
  ),
  readiness: optional(
    ReadinessSchema,
    'What the next failure would cost; for the member of a project, what it would cost their VMs.',
  ),
  tolerance: optional(
    ToleranceSchema,
    'How many simultaneous host failures the cluster tolerates now.',
  ),
  problems: field(
    Type.Array(Problem),
    'The warnings, grouped by their causes; the critical ones first.',
  ),
  warnings: field(
    Type.Array(Warning),
    'What needs attention; empty if the cluster is healthy. The member of a project gets what concerns their VMs.',
  ),
});

export const VmRecoverySchema = closed({
  ...vmIdAndName,
  from: textOrNull('Host that it ran on.'),
  to: textOrNull('Host that it was restarted on.'),
  recovery: field(
    closed({
      failedAtMs: number('The last heartbeat of the failed host.'),
      detectedAtMs: numberOrNull('The master detected the failure.'),
      lockFreeAtMs: numberOrNull("The VM's lock was free."),
      accessibleAtMs: numberOrNull('Its objects were accessible.'),
      placedAtMs: numberOrNull('A host was chosen.'),
      startedAtMs: numberOrNull('The guest was started.'),
      guestReadyAtMs: numberOrNull('The guest sent its first heartbeat.'),
    }),
    'When each step was reached, in milliseconds since the failure; null if not yet.',
  ),
});

export const ClusterEventSchema = closed({
  at: number('Milliseconds since 1970, by the clock of `host`.'),
  host: text('Host that observed the event.'),
  type: text('The event type.'),
  vm: optional(Type.String(), 'Id of the VM that it concerns.'),
  vmName: optional(Type.String(), 'Name of that VM.'),
  project: optional(Type.String(), 'The project that the VM was in.'),
  audit: optional(AuditSchema, 'The request, in `audit.*` events.'),
  text: text('What happened. The wording may change between releases.'),
  subjects,
  details: optional(
    Type.Record(Type.String(), Type.Unknown()),
    'Facts for programs. The keys depend on the type, and later releases add more.',
  ),
});

export const TokenSchema = closed({ token: text('For `holdfast host join`.') });

export type HostReply = Infer<typeof HostInfoSchema>;
export type ClusterReply = Infer<typeof ClusterStatusSchema>;
export type ProblemReply = Infer<typeof Problem>;
export type WarningReply = Infer<typeof Warning>;
export type RecoveryReply = Infer<typeof VmRecoverySchema>;
export type EventReply = Infer<typeof ClusterEventSchema>;
export type TokenReply = Infer<typeof TokenSchema>;
export type Device = Infer<typeof Device>;
