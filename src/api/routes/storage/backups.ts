// Routes for backups, their repositories and their schedules.
// A request that names a path on the host needs `admin`, whatever its route needs.

import {
  BackupListSchema,
  BackupQuerySchema,
  BackupSchema,
  NoteRequestSchema,
  PinRequestSchema,
  PruneRequestSchema,
  VerifyRequestSchema,
} from '../../../schema/backup/backups.ts';
import {
  GroupTestRequestSchema,
  ScreenshotQuerySchema,
  ScreenshotSchema,
  TestRequestSchema,
  TestResultSchema,
} from '../../../schema/backup/boot-test.ts';
import { BackupRequestSchema, CreatedBackupSchema } from '../../../schema/backup/create.ts';
import { PruneResultSchema, VerifyResultSchema } from '../../../schema/backup/results.ts';
import {
  BackupScheduleQuerySchema,
  BackupScheduleRequestSchema,
  BackupScheduleSchema,
} from '../../../schema/backup/schedules.ts';
import { OutcomesSchema } from '../../../schema/standby/promotion.ts';
import type { RouteTable } from '../route.ts';

const resultKeys = Object.keys(CreatedBackupSchema.properties).join(', ');

const annotation = {
  role: 'operator',
  members: 'checked',
  needs: 'backupPins',
  reply: BackupSchema,
} as const;

export const backupRoutes = {
  'POST /v1/vms/:vm/backups': {
    role: 'operator',
    members: 'checked',
    checks: { standby: 'asBackup', temporary: 'skip' },
    summary: 'Back up a VM, also while it runs.',
    details: `A directory needs the role \`admin\`, and becomes a repository if it is new or empty. The reply is the task that does the backup. Its result is \`{${resultKeys}}\`.`,
    body: BackupRequestSchema,
    taskResult: CreatedBackupSchema,
  },
  'GET /v1/backups': {
    role: 'viewer',
    members: 'filtered',
    summary: 'List the backups in a repository.',
    details: 'A directory needs the role `admin`.',
    operationId: 'listBackups',
    query: BackupQuerySchema,
    reply: BackupListSchema,
  },
  'POST /v1/backups/:backup/pin': {
    ...annotation,
    summary: 'Pin a backup, so that no prune removes it.',
    body: PinRequestSchema,
  },
  'POST /v1/backups/:backup/unpin': {
    role: 'admin',
    summary: 'Unpin a backup, so that a prune may remove it.',
    body: PinRequestSchema,
    reply: BackupSchema,
  },
  'PUT /v1/backups/:backup/note': {
    ...annotation,
    summary: 'Set the note of a backup.',
    body: NoteRequestSchema,
  },
  'POST /v1/backups/verify': {
    role: 'admin',
    summary: 'Read and check the data of backups.',
    details:
      'The reply is the task that does it. It also succeeds if it finds damage. Its result is `{backups, readBytes, damagedCount, damaged, problems}`: how many backups and bytes it checked, the number of damaged backups and the ids of up to 1000, and up to 100 `{file, chunk, text}`.',
    body: VerifyRequestSchema,
    taskResult: VerifyResultSchema,
    auditAs: 'verify backups',
  },
  'POST /v1/backups/prune': {
    role: 'admin',
    summary: 'Remove backups, and free the data that no other backup uses.',
    details:
      'Without `keep` and `backups`, it only frees unused data. That of an interrupted backup stays for 36 hours, unless `interrupted` is set. The reply is the task that does it. Its result is `{dryRun, removed, kept, freedBytes, backups}`, with the ids of up to 1000 removed backups.',
    body: PruneRequestSchema,
    taskResult: PruneResultSchema,
    auditAs: 'prune backups',
  },
  'POST /v1/backups/test': {
    role: 'admin',
    summary: 'Boot a backup in a temporary VM without network.',
    details:
      'The reply is the task that does it. It fails unless the guest answers in time. The VM is removed in any case.',
    body: TestRequestSchema,
    taskResult: TestResultSchema,
    auditAs: 'test a backup',
  },
  'POST /v1/backups/group-test': {
    role: 'admin',
    summary: 'Boot the backups of several VMs together, on temporary private networks.',
    details:
      'The reply is the task that does it. The copies keep their MAC and IP addresses, and start in order. The failure of one does not stop the others.',
    operationId: 'testBackupGroup',
    body: GroupTestRequestSchema,
    taskResult: OutcomesSchema,
    auditAs: 'test several backups together',
  },
  'GET /v1/backups/:backup/screenshot': {
    role: 'admin',
    members: 'checked',
    summary: "Get the display at the end of a backup's last test.",
    query: ScreenshotQuerySchema,
    reply: ScreenshotSchema,
  },
  'GET /v1/backup-schedules': {
    role: 'viewer',
    members: 'filtered',
    summary: 'List the backup schedules, with their last and next runs.',
    query: BackupScheduleQuerySchema,
    reply: [BackupScheduleSchema],
  },
  'PUT /v1/vms/:vm/backup-schedules/:schedule': {
    role: 'admin',
    members: 'checked',
    summary: 'Create or replace a backup schedule of a VM.',
    details:
      'An empty or missing directory becomes a repository, unless the cluster had one there.',
    body: BackupScheduleRequestSchema,
    reply: BackupScheduleSchema,
  },
  'POST /v1/vms/:vm/backup-schedules/:schedule/run': {
    role: 'admin',
    members: 'checked',
    summary: 'Make a run of a backup schedule due now. The reply does not wait for it.',
    reply: BackupScheduleSchema,
    auditAs: 'run a backup schedule of a VM',
  },
  'POST /v1/vms/:vm/backup-schedules/:schedule/pause': {
    role: 'admin',
    members: 'checked',
    summary: 'Pause a backup schedule. A backup that has begun goes on.',
    reply: BackupScheduleSchema,
  },
  'POST /v1/vms/:vm/backup-schedules/:schedule/resume': {
    role: 'admin',
    members: 'checked',
    summary: 'Resume a backup schedule at its next time.',
    reply: BackupScheduleSchema,
    auditAs: 'resume a backup schedule of a VM',
  },
  'DELETE /v1/vms/:vm/backup-schedules/:schedule': {
    role: 'admin',
    members: 'checked',
    checks: { standby: 'skip' },
    summary: 'Remove a backup schedule. Its backups stay.',
    reply: BackupScheduleSchema,
  },
} satisfies RouteTable;
