// Schemas of what a standby VM has in its definition.

import { Type } from 'typebox';
import { namedRanges } from '../../model/backup/losses.ts';
import { maxRecoveryPoints, standbyDefaults } from '../../model/standby/standby.ts';
import { between, closed, field, Name, nullable, number, optional, text } from '../common.ts';
import { lacksWith } from '../losses.ts';
import { position } from './position.ts';

export const recoveryPoint = {
  backup: text('Id of the backup.'),
  createdAt: number(
    "The instant that it shows, in milliseconds since 1970 by its cluster's clock.",
  ),
  cluster: text('The cluster that has made the backup.'),
  vm: text('Id of the VM in that cluster.'),
  position,
  lacks: lacksWith(namedRanges),
};

const mapping = { additionalProperties: false, maxProperties: 64 };
export const Bridge = Type.String({
  pattern: '^[A-Za-z0-9_.-]{1,15}$',
  description: 'the name of a bridge',
});

export const standbySettings = {
  repository: field(Name, 'Name of the repository that has the backups.'),
  rpoMs: field(
    between(1000, 366 * 86_400_000, 'milliseconds'),
    'The recovery point objective: how old the newest recovery point may be.',
    String(standbyDefaults.rpoMs),
  ),
  keep: field(
    between(1, maxRecoveryPoints),
    'The number of recovery points.',
    String(standbyDefaults.keep),
  ),
  bridges: optional(
    Type.Record(Type.String(), Bridge, mapping),
    "This cluster's bridge for each of the other's.",
  ),
  vlans: optional(
    Type.Record(Type.String(), nullable(between(1, 4094)), mapping),
    "This cluster's VLAN for each of the other's. The key `none` and the value null mean untagged.",
  ),
  pools: optional(
    Type.Record(Type.String(), nullable(Name), mapping),
    "This cluster's device pool for each of the other's. With null the VM does without the device.",
  ),
  policies: optional(
    Type.Record(Type.String(), Name, mapping),
    "This cluster's storage policy for each of the other's. It applies when a disk is created.",
  ),
  policy: optional(Name, 'The policy of the new disks that `policies` does not cover.'),
  storage: optional(Name, 'The storage of new disks.'),
};

export const StandbyMarkSchema = closed({
  ...standbySettings,
  hasOwnName: optional(Type.Boolean(), 'It keeps its name when the original is renamed.'),
  demotion: optional(
    Type.Integer(),
    'The number of the handover by which its demotion releases it.',
  ),
  demoting: optional(Type.String(), 'Present until its demotion has made the last backup.'),
  notes: optional(Type.Array(Type.String()), 'How it differs from the original.'),
  schedules: optional(Type.Unknown(), "The original's backup schedules."),
  at: field(
    nullable(closed(recoveryPoint)),
    'The backup that its disks equal; null while they are written.',
  ),
});
