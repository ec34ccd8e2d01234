// Schemas of a VM's snapshots.

import { Type } from 'typebox';
import { vmNameRule } from '../../model/names.ts';
import { expiryObstacles } from '../../model/storage/snapshot-expiry.ts';
import { expiryLimits, maxDescriptionLength, snapshotStates } from '../../model/vm/snapshot.ts';
import { removalKeys } from '../bin-item.ts';
import {
  between,
  boolean,
  closed,
  field,
  type Infer,
  integer,
  integerOrNull,
  marked,
  number,
  optional,
  orNull,
  queryFlag,
  text,
  textOrNull,
  written,
} from '../common.ts';
import { fingerprint } from '../fingerprint.ts';
import { recoveryPoint } from './standby-mark.ts';

const SnapshotName = Type.String({ pattern: vmNameRule.pattern, description: vmNameRule.syntax });

const RestoreSourceSchema = closed({
  at: field(Type.Unknown(), 'The repository.'),
  backup: text('Id of the backup.'),
  disks: field(Type.Record(Type.String(), Type.Integer()), 'The sizes of the disks.'),
  replaces: optional(Type.Array(Type.String()), 'The disks that it has given an existing VM.'),
  reservedBytes: optional(Type.Integer(), 'The quota that it keeps for the former disks.'),
  acceptedBytes: optional(Type.Integer(), 'How much a user has given up.'),
});

export const SnapshotSchema = closed({
  id: integer('Greater than that of any earlier snapshot of the VM.'),
  name: text('Name of the snapshot.'),
  state: field(Type.Enum(snapshotStates), 'Only a `ready` snapshot can be used.'),
  createdAtMs: number('Milliseconds since 1970.'),
  description: optional(Type.String(), 'What its creator has noted.'),
  expiry: optional(
    closed({
      afterMs: integer('The time that was asked for.'),
      serial: integer('It grows with each change of the expiry.'),
    }),
    'It removes itself. The lists of snapshots say when.',
  ),
  guest: field(
    Type.Enum(['off', 'running', 'frozen']),
    'The guest at that instant. `frozen`: its guest agent had frozen the file systems.',
  ),
  settings: field(Type.Unknown(), 'The hardware that a revert restores, as fields of `spec`.'),
  attachments: optional(Type.Unknown(), 'By disk, the `bus` and `serial` that a revert restores.'),
  disks: optional(
    Type.Record(Type.String(), Type.Union([Type.Integer(), Type.Null()])),
    'The size of each hard disk that the VM had; null for an optional one that was missing. Absent: as the VM has them now.',
  ),
  stopped: optional(Type.String(), 'Why its removal is stopped. Removing it again resumes that.'),
  recovery: optional(
    closed(recoveryPoint),
    'The backup that it equals, if it was taken of a standby VM.',
  ),
  restore: optional(RestoreSourceSchema, 'The backup from which a live restore is filling it.'),
  restored: optional(
    Type.Unknown(),
    'The former `restore`, while the snapshot is being merged into disks on Ceph.',
  ),
  isForClone: optional(Type.Literal(true), 'It exists only while a linked clone is made.'),
  isForUndo: optional(Type.Literal(true), 'It exists only while a revert is undone on Ceph.'),
  keeps: optional(Type.Unknown(), 'What a revert that has begun is putting into the recycle bin.'),
  hasMemory: optional(Type.Literal(true), "It has the guest's memory."),
});

export const ListedSnapshotSchema = closed({
  vm: text('Id of the VM.'),
  vmName: text('Name of the VM.'),
  project: textOrNull('Project of the VM.'),
  ...SnapshotSchema.properties,
  ageMs: integer('Time since it was taken.'),
  usedBytes: integerOrNull(
    'One copy of what was written between it and the next snapshot, and of its saved memory. Null: not measured yet, or out of reach.',
  ),
  expiresInMs: integerOrNull('Time until it removes itself. 0: that is due. Null: never.'),
  keptFor: optional(
    Type.Enum(expiryObstacles),
    'It does not expire while an item of the recycle bin builds on it, or while the VM is suspended with its memory.',
  ),
  isOld: boolean('The status warns of it.'),
});
export type ListedSnapshot = Infer<typeof ListedSnapshotSchema>;

const ExpiryMs = between(expiryLimits.minMs, expiryLimits.maxMs, 'a number of milliseconds');

export const SnapshotChangeSchema = closed({
  expiresInMs: field(orNull(ExpiryMs), 'Remove it after this time from now. Null: never.'),
});

export const SnapshotChangedSchema = closed({
  snapshot: text('Name of the snapshot.'),
  expiresInMs: ListedSnapshotSchema.properties.expiresInMs,
});

export const SnapshotWarningSchema = closed({
  afterMs: field(
    between(0, expiryLimits.maxMs, 'a number of milliseconds'),
    'The age from which the status warns of a snapshot that has no expiry. 0: never.',
  ),
});
export type SnapshotWarning = Infer<typeof SnapshotWarningSchema>;

export const SnapshotWarningChangeSchema = closed({
  ...SnapshotWarningSchema.properties,
  ...written,
});

export const SnapshotParamsSchema = closed({
  vm: marked('vm', text('Name or id of the VM.')),
  snapshot: text('Name of the snapshot.'),
});

export const SnapshotRequestSchema = closed({
  name: optional(SnapshotName, 'Name of the snapshot. Default: `snap1`, `snap2` and so on.'),
  description: optional(Type.String({ maxLength: maxDescriptionLength }), 'A note for people.'),
  memory: optional(
    Type.Boolean(),
    "Save the running guest's memory too. After a revert it continues from there.",
  ),
  expiresInMs: optional(ExpiryMs, 'Remove the snapshot after this time.', 'never'),
});

export const RevertRequestSchema = closed({
  removeLater: optional(Type.Boolean(), 'Remove the later snapshots instead of refusing.'),
  purge: optional(
    Type.Boolean(),
    'Discard the present state at once, instead of keeping it in the recycle bin, and purge the items that are in the way.',
  ),
  fingerprint,
});

export const RemoveSnapshotQuerySchema = closed({
  purge: queryFlag('Also purge the items of the recycle bin that build on it.'),
  fingerprint,
});

export type SnapshotReply = Infer<typeof SnapshotSchema>;

export const SnapshotResultSchema = closed({
  snapshot: text('Name of the snapshot.'),
  notes: optional(
    Type.Array(Type.String()),
    'What keeps a reverted VM from starting, as sentences without a full stop.',
  ),
  ...removalKeys,
});
