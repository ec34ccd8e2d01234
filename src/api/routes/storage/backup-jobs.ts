// Routes for backup jobs.

import {
  BackupJobParamsSchema,
  BackupJobQuerySchema,
  BackupJobRequestSchema,
  BackupJobSchema,
  JobSavedSchema,
  JobVmParamsSchema,
} from '../../../schema/backup/jobs.ts';
import type { RouteTable } from '../route.ts';

const change = { role: 'admin', params: BackupJobParamsSchema, reply: JobSavedSchema } as const;

const extraRun =
  "Without the role `admin`, its backups count as made by hand: the job's retention ignores them.";

const settingKeys = [
  'calendar',
  'repository',
  'keyFile',
  'keep',
  'copyTo',
  'copyKeep',
  'copyUnencrypted',
  'verify',
  'test',
  'tag',
  'project',
  'exclude',
  'parallel',
  'retries',
];

export const backupJobRoutes = {
  'GET /v1/backup-jobs': {
    role: 'viewer',
    members: 'filtered',
    summary: 'List the backup jobs, with the state of each VM that they cover.',
    query: BackupJobQuerySchema,
    reply: [BackupJobSchema],
  },
  'GET /v1/backup-jobs/:job': {
    role: 'viewer',
    summary: 'Show a backup job.',
    params: BackupJobParamsSchema,
    reply: BackupJobSchema,
    settingKeys,
  },
  'PUT /v1/backup-jobs/:job': {
    ...change,
    summary: 'Create or replace a backup job.',
    details:
      'Without `tag` and `project`, it covers all VMs. An empty or missing directory becomes a repository, unless the cluster had one there.',
    body: BackupJobRequestSchema,
    settingKeys,
  },
  'POST /v1/backup-jobs/:job/run': {
    ...change,
    role: 'operator',
    summary: 'Begin a run of a backup job now. The reply does not wait for it.',
    details: extraRun,
    auditAs: 'run a backup job',
  },
  'POST /v1/vms/:vm/backup-jobs/:job/run': {
    role: 'operator',
    members: 'filtered',
    summary: "Make a job's backup of one VM due now. The reply does not wait for it.",
    details: extraRun,
    params: JobVmParamsSchema,
    reply: BackupJobSchema,
    auditAs: 'run a backup job for a VM',
  },
  'POST /v1/backup-jobs/:job/pause': {
    ...change,
    summary: 'Pause a backup job. Backups that have begun go on.',
  },
  'POST /v1/backup-jobs/:job/resume': {
    ...change,
    summary: 'Resume a backup job at its next time.',
    auditAs: 'resume a backup job',
  },
  'DELETE /v1/backup-jobs/:job': {
    ...change,
    summary: 'Remove a backup job. Its backups stay.',
  },
} satisfies RouteTable;
