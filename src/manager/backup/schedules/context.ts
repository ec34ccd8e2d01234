// What backup schedules get from their host.

import type { Ha } from '../../../ha/api.ts';
import type { Emit } from '../../../model/events.ts';
import type { HostId } from '../../../model/ids.ts';
import type { BackupRepositories } from '../../../ports/backup-repositories.ts';
import type { Log } from '../../../ports/log.ts';
import type { Runner } from '../../../runner/api.ts';
import type { Storage } from '../../../storage/api/storage.ts';
import type { Upgrade } from '../../settings/upgrade.ts';
import type { Tasks } from '../../tasks/tasks.ts';
import type { VmViews } from '../../vm/views.ts';
import type { BackupOrder, CreatedBackup } from '../order.ts';
import type { RecordsContext } from './records.ts';

export type MadeBackup = Pick<CreatedBackup, 'id' | 'missingDisks'>;

export interface ScheduleBackend {
  /** Absent if the host cannot use repositories. */
  readonly repositories?: Pick<BackupRepositories, 'open' | 'list' | 'prune'> | undefined;
  /** A `RunBackup`. */
  readonly runBackup: (order: BackupOrder) => { readonly done: Promise<MadeBackup> };
}

export interface ScheduleContext extends RecordsContext, ScheduleBackend {
  readonly self: HostId;
  readonly storage: Storage;
  readonly ha: Ha;
  readonly runner: Runner;
  readonly views: VmViews;
  readonly tasks: Tasks;
  readonly upgrade: Upgrade;
  readonly featureLevel: () => number;
  /** Since when this host listens to the others. */
  readonly upSinceMs: () => number;
  readonly isWitness: (host: HostId) => boolean;
  readonly emit: Emit;
  readonly log: Log;
}
