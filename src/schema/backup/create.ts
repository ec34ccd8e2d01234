// Schemas of the request to back up a VM, and of its task's result.

import { Type } from 'typebox';
import { fullReadReasons } from '../../model/capture/full-reads.ts';
import { closed, flag, type Infer, integer, optional, text, textOrNull } from '../common.ts';
import { lacks, skipUnreadable } from '../losses.ts';
import { BackupNote, BackupSchema, newRepository, repositoryKeys } from './backups.ts';

export const BackupRequestSchema = closed({
  ...repositoryKeys,
  newRepository,
  skipUnreadable,
  pinned: flag('Pin the backup, so that no prune removes it.'),
  note: optional(BackupNote, 'A note about the backup.'),
});

const { id, vm, vmName, consistency, incremental, readBytes, storedBytes } =
  BackupSchema.properties;

export const reusedBytes = optional(
  Type.Integer(),
  'What interrupted attempts had stored already. It is no part of `storedBytes`.',
);

export const CreatedBackupSchema = closed({
  id,
  vm,
  vmName,
  directory: text('The directory of the repository.'),
  consistency,
  consistencyNote: textOrNull('Why it is only crash-consistent.'),
  incremental,
  fullReads: Type.Optional(
    Type.Array(
      closed({
        disk: text('A hard disk of which all data was read.'),
        reason: Type.Enum(fullReadReasons, {
          description: 'Why its changes were not known. Later releases may add reasons.',
        }),
      }),
    ),
  ),
  sizeBytes: integer('The size of all disks.'),
  readBytes,
  storedBytes,
  reusedBytes,
  missingDisks: Type.Array(
    text('An optional disk that was left out, because it was not accessible.'),
  ),
  excludedDisks: BackupSchema.properties.excludedDisks,
  pinned: BackupSchema.properties.pinned,
  lacks,
});

export type BackupRequest = Infer<typeof BackupRequestSchema>;
export type CreatedBackupReply = Infer<typeof CreatedBackupSchema>;
