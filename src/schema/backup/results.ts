// The results of the tasks that work on a backup repository.

import { Type } from 'typebox';
import { removalKeys } from '../bin-item.ts';
import {
  boolean,
  closed,
  type Infer,
  integer,
  nullable,
  objects,
  optional,
  text,
  texts,
  vmIdAndName,
} from '../common.ts';

export const VerifyResultSchema = closed({
  backups: integer('How many were checked.'),
  readBytes: integer('How much was read.'),
  damagedCount: integer('How many are damaged.'),
  damaged: texts('The ids of the first 1000 of them.'),
  problems: objects('One per file; at most 100.', {
    file: Type.String(),
    chunk: nullable(Type.String()),
    text: Type.String(),
  }),
});
export type VerifyTaskResult = Infer<typeof VerifyResultSchema>;

export const PruneResultSchema = closed({
  dryRun: boolean('Nothing has been changed.'),
  removed: integer('How many backups were removed.'),
  kept: integer('How many are left.'),
  foreign: optional(
    Type.Integer(),
    'How many of those were left alone, because other clusters made them.',
  ),
  pinned: optional(Type.Integer(), 'How many of those are pinned.'),
  locked: optional(
    closed({
      count: integer('How many.'),
      until: integer('When the last lock ends, in milliseconds since 1970.'),
    }),
    'The backups that stay because of Object Lock.',
  ),
  held: optional(
    Type.Array(Type.String()),
    'The ids of removed backups whose data stays, because they are being read. A later prune frees it.',
  ),
  resumable: optional(
    Type.Integer(),
    'How many unfinished backups keep their data for a next attempt, for up to 36 hours.',
  ),
  freedBytes: integer('The space that was freed.'),
  backups: texts('The ids of the first 1000 that were removed.'),
});
export type PruneTaskResult = Infer<typeof PruneResultSchema>;

export const RestoreResultSchema = closed({
  ...vmIdAndName,
  backup: text('Id of the backup.'),
  notes: texts('How it differs from the VM that was backed up, as sentences without a full stop.'),
  host: optional(Type.String(), 'Where a live restore has started the VM.'),
  startError: optional(
    Type.String(),
    'Why a live restore could not start the VM. Its disks are filled all the same.',
  ),
  lost: optional(
    closed({
      bytes: integer('How much in all.'),
      ranges: objects('The first 1000.', {
        disk: Type.String(),
        offsetBytes: Type.Integer(),
        lengthBytes: Type.Integer(),
      }),
    }),
    'What is zeros, because the backup lacks it or a salvage could not read it.',
  ),
  ...removalKeys,
  laterBinItem: optional(
    Type.String(),
    'Id of the item of the recycle bin that gets the replaced disks when a live restore has ended.',
  ),
});
export type RestoreTaskResult = Infer<typeof RestoreResultSchema>;
