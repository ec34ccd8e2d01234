// A disk of a backup as the content of a new disk.

import type { Backup, RepositoryAddress } from '../../../../model/backup/backup.ts';
import { abridged, lossLines, lossText, namedRanges } from '../../../../model/backup/losses.ts';
import { isError } from '../../../../model/errors.ts';
import { diskNames } from '../../../../model/storage/disk-list.ts';
import { refreshStatus } from '../../../services/records/backup-status.ts';
import { requireRepositories } from '../../../services/repositories/requests.ts';
import type { TaskControl } from '../../../services/tasks/registry.ts';
import type { ManagerContext } from '../../../shared-context.ts';
import type { DiskContent, SourceFacts } from './content.ts';
import { hardDiskNamed } from './vm-source.ts';

export interface BackupSource extends SourceFacts {
  readonly at: RepositoryAddress;
  readonly backup: Backup['id'];
  readonly disk: string;
  readonly salvage?: boolean;
}

export async function findBackupSource(
  context: ManagerContext,
  at: RepositoryAddress,
  id: string,
  disk: string,
): Promise<BackupSource> {
  const { backup } = await requireRepositories(context).read(at, id);
  const disks = backup.disks.filter(({ name }) => diskNames.includes(name));
  const { sizeBytes } = hardDiskNamed(`Backup ${id}`, disks, disk);
  return { at, backup: id, disk, sizeBytes, text: `${disk} of backup ${id}` };
}

export function backupContent(
  context: ManagerContext,
  source: BackupSource,
  task: TaskControl,
): DiskContent {
  const { at, backup, disk: name, sizeBytes } = source;
  return {
    ...source,
    async copyTo({ socket: socketPath, name: exportName }, until) {
      const job = requireRepositories(context).restore(
        at,
        backup,
        [{ name, sizeBytes, socketPath, exportName }],
        ({ doneBytes }) => task.control.reportBytes(doneBytes, sizeBytes),
        { salvage: source.salvage === true },
      );
      until.catch(() => job.cancel());
      const lacks = await job.done.catch((error: unknown) => {
        // A damaged backup is no longer its VM's last good one.
        if (isError(error, 'backup-damaged')) void refreshStatus(context, at);
        throw error;
      });
      if (lacks !== null)
        task.warn(`${lossText(lacks)}: ${lossLines(abridged(lacks, namedRanges)).join('; ')}`);
    },
  };
}
