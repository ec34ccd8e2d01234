// Schemas for maintenance, and for the shutdown of a host or of the cluster.

import { Type } from 'typebox';
import {
  between,
  boolean,
  closed,
  Flag,
  field,
  flag,
  type Infer,
  integer,
  integerOrNull,
  numberOrNull,
  objects,
  optional,
  text,
  textOrNull,
  texts,
  textUpTo,
  VmIdText,
  vmIdAndName,
} from '../common.ts';

export const shutdownTimeoutRange = { minMs: 1000, maxMs: 3_600_000 } as const;

const RemainingVms = Type.Array(
  closed({
    vm: field(VmIdText, 'Id of the VM.'),
    name: text('Name of the VM.'),
    state: field(
      Type.Enum(['pending', 'migrating', 'blocked', 'stopping']),
      'A `blocked` VM cannot move now.',
    ),
    to: textOrNull('The target of its migration.'),
    percent: integerOrNull('How much of its memory has arrived there.'),
    problem: textOrNull('Why the last attempt to move it failed.'),
  }),
);

export const PlannedRestarts = Type.Array(
  closed({
    vm: field(VmIdText, 'Id of the VM.'),
    name: text('Name of the VM.'),
    reason: text('The devices that keep it from migrating.'),
    to: textOrNull('The host on which it would start now. Null: none can run it, so it stays off.'),
    without: optional(
      Type.Array(Type.String()),
      'The pools whose optional device it would not get there.',
    ),
  }),
);
export type PlannedRestart = Infer<typeof PlannedRestarts>[number];

export const StuckVms = Type.Array(
  closed({ ...vmIdAndName, reason: text('Why no other host can take it.') }),
);
export type StuckVm = Infer<typeof StuckVms>[number];

export const MaintenanceRequestSchema = closed({
  on: field(Flag, 'Begin or end the maintenance.'),
  evacuateData: flag('Also move its replicas and votes to other hosts.', 'unchanged'),
  force: flag('Begin it even if objects depend on the host.'),
  allowRestart: flag(
    'Shut down the VMs with PCI or USB devices, so that HA starts them elsewhere or afterwards. Otherwise they stay, as `blocked`.',
    'unchanged',
  ),
});
export type MaintenanceRequestBody = Infer<typeof MaintenanceRequestSchema>;

const EvacuationEstimateSchema = closed({
  bytes: integer('The memory in use that is left to send.'),
  bytesPerSecond: integer('The expected rate, within the bandwidth limit.'),
  isMeasured: boolean('The rate is that of earlier migrations. Otherwise 1 Gbit/s is assumed.'),
  durationMs: integer('The expected time. Busy guests take longer.'),
  fitsShutdown: boolean('That is within the default time limit of a host shutdown.'),
});
export type EvacuationEstimate = Infer<typeof EvacuationEstimateSchema>;

export const MaintenanceStatusSchema = closed({
  host: text('Name of the host.'),
  on: boolean('It is in maintenance.'),
  since: numberOrNull('When that was last ordered, in milliseconds since 1970.'),
  evacuateData: boolean('Its replicas and votes are moved away too.'),
  allowRestart: optional(Flag, 'Present if the VMs in `restarts` may be shut down.'),
  restarts: optional(
    PlannedRestarts,
    'Its VMs with PCI or USB devices, also before a maintenance. They leave only by a restart, which a shutdown of the host always makes. Absent if it has none.',
  ),
  stuck: optional(
    StuckVms,
    'Its VMs that cannot migrate now, also before a maintenance. Absent if it has none.',
  ),
  confirmed: boolean('The host has answered, and agrees with `on`.'),
  vms: field(RemainingVms, 'The VMs that have yet to leave.'),
  away: texts('Names of the VMs that have left, and will return.'),
  returning: optional(RemainingVms, 'After a maintenance: the progress of the VMs in `away`.'),
  replicas: integer('Number of replicas on the host.'),
  votes: integer('Number of objects for which it votes.'),
  dataProblem: textOrNull('Why its data cannot be evacuated now.'),
  estimate: optional(
    EvacuationEstimateSchema,
    'How long its VMs take to migrate, without those in `stuck`, also before a maintenance. Absent if it has none that can, or does not say.',
  ),
});
export type MaintenanceReply = Infer<typeof MaintenanceStatusSchema>;

export const StopQuerySchema = closed({
  hosts: field(
    textUpTo(16_384, 'names of hosts'),
    'The hosts that would stop together, separated by commas.',
  ),
});

export const StopVerdictSchema = closed({
  hosts: texts('The hosts that were asked about.'),
  ok: boolean('Every object stays accessible without them.'),
  blockers: objects('The objects that would be inaccessible.', {
    object: text('`VM` for a namespace object, `VM/DISK` for a disk.'),
    loses: field(Type.Enum(['majority', 'replica', 'spareHost']), 'What it would lack.'),
    isResyncing: boolean('One of its replicas is behind, so waiting may help.'),
    text: text('The same for people, with the hosts that it cannot count on.'),
  }),
  vms: texts('Names of the VMs that run on these hosts. They do not affect `ok`.'),
});
export type StopVerdictReply = Infer<typeof StopVerdictSchema>;

const Timeout = between(
  shutdownTimeoutRange.minMs,
  shutdownTimeoutRange.maxMs,
  'a number of milliseconds',
);

export const HostShutdownRequestSchema = closed({
  timeoutMs: optional(Timeout, 'How long the guests may take to migrate.', '300000'),
  maxTimeoutMs: optional(
    Timeout,
    'Up to this time, migrations go on after `timeoutMs` while they make progress.',
    '`timeoutMs`',
  ),
});

export const HostShutdownSchema = closed({
  host: text('The host that answered.'),
  phase: field(
    Type.Enum(['none', 'migrating', 'stopping', 'waiting', 'done']),
    'While it is `waiting`, other hosts still need it.',
  ),
  vms: field(RemainingVms, 'The guests that it still has.'),
  migrated: texts('Names of the VMs that were migrated.'),
  stopped: objects('The guests that were shut down.', {
    name: text('Name of the VM.'),
    reason: text('Why it did not move.'),
  }),
  isInstalling: optional(
    Type.Boolean(),
    'A cluster update is installing packages on it. Do not power it off.',
  ),
});
export type HostShutdownReply = Infer<typeof HostShutdownSchema>;

export const ClusterShutdownRequestSchema = closed({
  timeoutMs: optional(Timeout, 'How long all guests together may take to shut down.', '180000'),
});

export const ClusterShutdownSchema = closed({
  phase: field(
    Type.Enum(['none', 'stopping', 'stopped', 'starting']),
    'While it is `starting`, hosts that have restarted wait for the others.',
  ),
  since: numberOrNull('When it was ordered, in milliseconds since 1970.'),
  vms: objects('The guests that still run.', {
    name: text('Name of the VM.'),
    host: text('Its host.'),
  }),
  unconfirmed: texts('Hosts that have not confirmed it. Guests may still run there.'),
  installing: optional(
    Type.Array(Type.String()),
    'Hosts on which a cluster update is installing packages. Do not power them off. The phase stays `stopping` meanwhile.',
  ),
});
export type ClusterShutdownReply = Infer<typeof ClusterShutdownSchema>;
export type StopBlocker = StopVerdictReply['blockers'][number];
export type RemainingVm = Infer<typeof RemainingVms>[number];
