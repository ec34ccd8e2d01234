// Schemas of the test of a backup, and of the screenshot that it keeps.

import { Type } from 'typebox';
import {
  between,
  boolean,
  closed,
  flag,
  type Infer,
  integer,
  optional,
  text,
  VmNameOrId,
} from '../common.ts';
import { BackupId, RestoreRequestSchema, repositoryKeys } from './backups.ts';

const { storage, policy } = RestoreRequestSchema.properties;

export const salvage = flag(
  'Accept zeros in the place of blocks that the original could not read.',
);

export const TestRequestSchema = closed({
  ...repositoryKeys,
  backup: optional(BackupId, 'The backup to test.'),
  vm: optional(VmNameOrId, 'Instead of `backup`: the newest backup of this VM.'),
  timeoutMs: optional(
    between(1000, 86_400_000),
    'How long the guest may take to answer.',
    '10 minutes',
  ),
  storage,
  policy,
  salvage,
});

const some = (what: string) => ({ maxItems: 200, description: `a list of at most 200 ${what}` });

export const holdMs = optional(
  between(0, 86_400_000),
  'How long the VMs then keep running, for their consoles and agents. Cancelling the task ends that sooner.',
  '0',
);

export const GroupTestRequestSchema = closed({
  ...repositoryKeys,
  backups: optional(Type.Array(BackupId, some('backups')), 'Backups to test.'),
  vms: optional(Type.Array(VmNameOrId, some('VMs')), 'VMs whose newest backups are tested too.'),
  timeoutMs: optional(
    between(1000, 86_400_000),
    'How long each guest may take to answer.',
    '10 minutes',
  ),
  holdMs,
  storage,
  policy,
  salvage,
});

export const TestResultSchema = closed({
  backup: text('Id of the backup.'),
  vmName: text('Name that its VM had.'),
  restoreMs: integer('How long the restore took.'),
  bootMs: integer('How long the guest then took to answer.'),
  hasScreenshot: boolean('The repository has kept a screenshot.'),
});

export const ScreenshotQuerySchema = closed(repositoryKeys);
export const ScreenshotSchema = closed({ png: text('A PNG file, in base64.') });

export type TestRequestBody = Infer<typeof TestRequestSchema>;
export type GroupTestRequest = Infer<typeof GroupTestRequestSchema>;
export type TestTaskResult = Infer<typeof TestResultSchema>;
