// One backup of one VM, as `backup create` and schedules order it.

import { type Annotation } from '../../../model/backup/backup.ts';
import type { VmId } from '../../../model/ids.ts';
import type { CreatedBackupReply } from '../../../schema/backup/create.ts';
import type { StartedTask } from '../../services/tasks/registry.ts';

export type BackupOrder = {
  readonly vm: VmId;
  /** The repository's path. It must exist, and have this id. */
  readonly directory: string;
  readonly repositoryId: string;
  readonly keyFile: string | null;
  /** The name of the schedule that orders it. */
  readonly schedule: string | null;
  readonly user: string | null;
  /** Unreadable blocks do not fail the backup. Absent: the command
   * that orders it has no such option. */
  readonly skipUnreadable?: boolean;
  /** It also has the disks with `backup=no`. */
  readonly hasAllDisks?: true;
  readonly annotation?: Annotation;
  /** See `BackupSource`. */
  readonly isFrequent?: boolean;
  /** The outcome that a frequent schedule has reported lately, which is no event again. A job's summary reports `both`. */
  readonly reported?: 'success' | 'failure' | 'both';
};

/** Backs up a VM that runs on this host or is off, as a task. It emits `backup.created` or `backup.failed`. */
export type RunBackup = (order: BackupOrder) => StartedTask<CreatedBackupReply>;
