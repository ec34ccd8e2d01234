// Schemas of the test of a backup, and of the screenshot that it keeps.

import {
  between,
  boolean,
  closed,
  type Infer,
  integer,
  optional,
  text,
  VmNameOrId,
} from '../common.ts';
import { BackupId, RestoreRequestSchema, repositoryKeys } from './backups.ts';

const { storage, policy } = RestoreRequestSchema.properties;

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
export type TestTaskResult = Infer<typeof TestResultSchema>;
