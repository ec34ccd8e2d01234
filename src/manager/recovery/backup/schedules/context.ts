// What backup schedules get from their host.

import type { BackupRepositories } from '../../../../ports/backup-repositories.ts';
import type { VerifyRequestBody } from '../../../../schema/backup/backups.ts';
import type { TestRequestBody } from '../../../../schema/backup/boot-test.ts';
import type { CreatedBackupReply } from '../../../../schema/backup/create.ts';
import type { VerifyTaskResult } from '../../../../schema/backup/results.ts';
import type { Task } from '../../../../schema/tasks.ts';
import type { VmContext } from '../../../services/vm/context.ts';
import type { BackupCopies } from '../copy/backup-copies.ts';
import type { BackupOrder } from '../order.ts';

export type MadeBackup = Pick<CreatedBackupReply, 'id'>;

export interface ScheduleBackend {
  /** Absent if the host cannot use repositories. */
  readonly repositories?: Pick<BackupRepositories, 'open' | 'list' | 'prune'> | undefined;
  /** A `RunBackup`. */
  readonly runBackup: (order: BackupOrder) => { readonly done: Promise<MadeBackup> };
}

/** Each begins its task on this host. */
interface FollowUpTasks {
  readonly backupCopies: BackupCopies;
  readonly verifyBackups: (
    request: VerifyRequestBody,
    user: null,
  ) => Promise<Task<VerifyTaskResult>>;
  readonly testBackup: (request: TestRequestBody, user: null) => Promise<Task<unknown>>;
}

export type ScheduleContext = Omit<VmContext, 'repositories'> & ScheduleBackend & FollowUpTasks;
