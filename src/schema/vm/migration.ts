// Schemas of live migrations.

import { Type } from 'typebox';
import {
  downtimeRange,
  maxBandwidthBytesPerSecond,
  migrationPhases,
  migrationReasons,
  minBandwidthBytesPerSecond,
} from '../../model/ha/migration.ts';
import {
  between,
  closed,
  field,
  flag,
  HostName,
  type Infer,
  nullable,
  number,
  numberOrNull,
  objectOrNull,
  optional,
  orNull,
  subjects,
  text,
  textOrNull,
  textUpTo,
  vmIdAndName,
} from '../common.ts';

const Bandwidth = between(
  minBandwidthBytesPerSecond,
  maxBandwidthBytesPerSecond,
  'a number of bytes',
);
const Downtime = between(downtimeRange.minMs, downtimeRange.maxMs, 'a number of milliseconds');
const downtimeMeaning = 'How long a busy guest may be paused for the rest of its memory.';
const bandwidthMeaning = 'Limit of the stream of each migration; null for none.';

export const MigrationDefaultsSchema = closed({
  maxDowntimeMs: number(downtimeMeaning),
  bandwidthBytesPerSecond: field(nullable(Type.Number()), bandwidthMeaning),
});

export const MigrationDefaultsChangeSchema = closed({
  maxDowntimeMs: optional(Downtime, downtimeMeaning, 'unchanged'),
  bandwidthBytesPerSecond: optional(
    orNull(Bandwidth, 'a number of bytes from 1 MiB to 1 TiB'),
    bandwidthMeaning,
    'unchanged',
  ),
});

const limits = {
  bandwidthBytesPerSecond: optional(
    Bandwidth,
    'Limit of the stream of guest memory.',
    "the cluster's limit",
  ),
  maxDowntimeMs: optional(Downtime, downtimeMeaning, "the cluster's limit"),
  autoConverge: flag(
    'Slow the guest down if it changes its memory faster than that is sent.',
    'true',
  ),
};

export const MigrationRequestSchema = closed({
  to: optional(HostName, 'The target.', 'the best other host'),
  ...limits,
  moveReplicas: flag('Afterwards, move a replica of each disk to the target.', 'false'),
});

export const MigrationParamsSchema = closed({
  id: field(textUpTo(128, 'the id of a migration'), 'Id of the migration.'),
});

export const MigrationSchema = closed({
  id: text('Id of the migration.'),
  ...vmIdAndName,
  from: text('The source.'),
  to: text('The target.'),
  reason: field(Type.Enum([...migrationReasons]), 'Who or what has asked for it.'),
  user: optional(Type.String(), 'Who has asked for it over HTTPS.'),
  phase: field(
    Type.Enum([...migrationPhases]),
    'The last four are final. After `failed` and `cancelled` the guest is still on its source. After `lost`, HA restarts the VM if it is protected.',
  ),
  ...limits,
  progress: objectOrNull("The transfer of the guest's memory.", {
    totalBytes: number("Size of the guest's memory."),
    sentBytes: number('Sent so far. Memory that changes is sent again.'),
    remainingBytes: number('Left to send.'),
    bytesPerSecond: number('The present rate.'),
    throttlePercent: number('By how much auto-converge slows the guest down.'),
    passes: optional(Type.Number(), 'Completed passes over the memory.'),
    allowedDowntimeMs: optional(Type.Number(), 'The allowed downtime, once it has been raised.'),
  }),
  waitReason: optional(Type.String(), 'Why its source has not begun it yet.'),
  waitTask: optional(Type.String(), 'The task that it waits for, if that can be cancelled.'),
  startedAt: number('Milliseconds since 1970.'),
  endedAt: numberOrNull('Milliseconds since 1970.'),
  downtimeMs: numberOrNull('How long the guest was paused, if that is known.'),
  error: textOrNull('Why it did not complete.'),
  warning: optional(
    Type.String(),
    'In the reply to the request: a network of the target is faulty.',
  ),
  subjects,
});

export type MigrationRequestBody = Infer<typeof MigrationRequestSchema>;
export type MigrationReply = Infer<typeof MigrationSchema>;
export type MigrationDefaults = Infer<typeof MigrationDefaultsSchema>;
export type MigrationDefaultsChange = Infer<typeof MigrationDefaultsChangeSchema>;
