// Schemas of backup jobs.

import { Type } from 'typebox';
import { jobLimits } from '../../model/backup/job.ts';
import { scheduleStates } from '../../model/backup/schedule.ts';
import {
  between,
  closed,
  field,
  forCluster,
  type Infer,
  integer,
  marked,
  Name,
  nullable,
  number,
  numberOrNull,
  objectOrNull,
  optional,
  text,
  textOrNull,
  texts,
  VmNameOrId,
  written,
} from '../common.ts';
import { Tag } from '../vm/settings.ts';
import { newRepository } from './backups.ts';
import { scheduleSettings, unencrypted } from './schedules.ts';

const { maxExclusions, maxParallel, defaultParallel, maxRetries, defaultRetries } = jobLimits;

const selection = {
  tag: optional(Tag, 'Cover only the VMs with this tag.', 'any'),
  project: optional(Name, 'Cover only the VMs of this project.', 'any'),
};

const parallel = 'How many of its backups run at a time in the cluster.';
const retries = 'How often a failed backup is tried again before the next run.';

export const BackupJobRequestSchema = closed({
  ...scheduleSettings,
  ...selection,
  exclude: optional(
    Type.Array(VmNameOrId, {
      maxItems: maxExclusions,
      description: `a list of at most ${maxExclusions} VMs`,
    }),
    'The names or ids of VMs to leave out. The job keeps their ids.',
    'none',
  ),
  parallel: optional(between(1, maxParallel), parallel, `\`${defaultParallel}\``),
  retries: optional(between(0, maxRetries), retries, `\`${defaultRetries}\``),
  newRepository,
  unencrypted,
});

const JobVmSchema = closed({
  vm: text('Id of the VM.'),
  vmName: text('Name of the VM.'),
  state: field(
    Type.Enum([...scheduleStates, 'waiting']),
    '`waiting`: its backup is due. `missed`: it has been due for more than an hour, and its run has ended.',
  ),
  nextAt: number('When its next backup or retry is due, in milliseconds since 1970.'),
  lastSuccessAt: numberOrNull('When its last good backup by this job began.'),
  error: textOrNull('Why its last backup has failed, or else a step after it.'),
});

export const BackupJobSchema = closed({
  name: text('Name of the job.'),
  ...scheduleSettings,
  repositoryId: text('A backup fails unless it finds this repository at the path.'),
  ...selection,
  exclude: texts('The ids of the VMs that it leaves out.'),
  excludedNames: field(
    Type.Array(nullable(Type.String())),
    'Their names, in the same order; null for a VM that was removed.',
  ),
  parallel: integer(parallel),
  retries: integer(retries),
  state: field(
    Type.Enum(['new', 'ok', 'running', 'failed', 'paused']),
    '`new`: it has not run yet. `failed`: the backup of a VM has failed or was missed.',
  ),
  nextAt: number('When the next run is due, in milliseconds since 1970.'),
  lastRun: forCluster(
    objectOrNull('The summary of the last run that has ended.', {
      dueAt: number('Milliseconds since 1970.'),
      endedAt: number('Milliseconds since 1970.'),
      backedUp: integer('The number of VMs that were backed up without an error.'),
      failed: integer('The number of VMs that have failed or were missed.'),
      unfinished: integer('The number of VMs that were still running or waiting.'),
    }),
  ),
  vms: field(Type.Array(JobVmSchema), 'The VMs that it covers now, by name.'),
});

export const JobSavedSchema = closed({
  ...BackupJobSchema.properties,
  ...written,
});

export const BackupJobQuerySchema = closed({
  vm: optional(VmNameOrId, 'Only the jobs that cover this VM, each with this VM alone.'),
});

export const BackupJobParamsSchema = closed({
  job: field(marked('backupJob', Name), 'Name of the job.'),
});

export const JobVmParamsSchema = closed({
  vm: field(VmNameOrId, 'Name or id of the VM.'),
  ...BackupJobParamsSchema.properties,
});

export type BackupJobBody = Infer<typeof BackupJobRequestSchema>;
export type BackupJobReply = Infer<typeof BackupJobSchema>;
export type JobVmReply = Infer<typeof JobVmSchema>;
export type JobSavedReply = Infer<typeof JobSavedSchema>;
