// What backup schedules get from their host.

import type { BackupRepositories } from '../../../ports/backup-repositories.ts';
import type { CreatedBackupReply } from '../../../schema/backup/create.ts';
import type { VmContext } from '../../context/vm.ts';
import type { BackupOrder } from '../order.ts';

export type MadeBackup = Pick<CreatedBackupReply, 'id' | 'missingDisks'>;

export interface ScheduleBackend {
  /** Absent if the host cannot use repositories. */
  readonly repositories?: Pick<BackupRepositories, 'open' | 'list' | 'prune'> | undefined;
  /** A `RunBackup`. */
  readonly runBackup: (order: BackupOrder) => { readonly done: Promise<MadeBackup> };
}

export type ScheduleContext = Omit<VmContext, 'repositories'> & ScheduleBackend;
