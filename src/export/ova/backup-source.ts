// Reads a backup for its OVA, through the NBD exports of a backup worker. It needs no cluster.

import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { BackupDetail, RepositoryAddress } from '../../model/backup/backup.ts';
import { assertWhole } from '../../model/backup/losses.ts';
import { excludedNotes } from '../../model/backup/missing-disks.ts';
import { HoldfastError, isError } from '../../model/errors.ts';
import { vmNameRule } from '../../model/names.ts';
import { diskNames } from '../../model/storage/disk-list.ts';
import type { VmSpec } from '../../model/vm/vm.ts';
import { makeTemporaryFolder } from '../../platform/disk/temporary-folder.ts';
import { connectNbd } from '../../platform/net/nbd-socket.ts';
import type { BackupRepositories } from '../../ports/backup-repositories.ts';
import { baseAllocation } from '../../ports/nbd/wire.ts';
import type { OvaSource } from './archive.ts';
import type { DiskContent } from './stream-vmdk.ts';

const pollMs = 10;
const salvageHint =
  '`holdfast backup export --salvage` writes what is intact of a disk to an image.';

/** Keeps prunes from the backup while `use` runs. */
export function withBackupSource<Result>(
  repositories: BackupRepositories,
  at: RepositoryAddress,
  id: string,
  use: (source: OvaSource) => Promise<Result>,
): Promise<Result> {
  return repositories.holding(at, [id], async () => {
    const detail = await repositories.read(at, id);
    const { backup } = detail;
    assertWhole(`Backup ${id}`, backup.lacks, salvageHint);
    const spec = specOf(detail);
    await using folder = await makeTemporaryFolder('holdfast-export-');
    const served = backup.disks
      .filter(({ name }) => diskNames.includes(name))
      .map((disk) => ({ ...disk, socketPath: join(folder.path, disk.name), exportName: '' }));
    // A worker whose repository fails answers no read, so its end closes the connections.
    const ended = new AbortController();
    const { signal } = ended;
    const job = repositories.serve(at, id, served, () => {});
    const done = job.done.catch((error: unknown) => ended.abort(error));
    const errorOf = (disk: string) => (_what: string, errno: number | null) =>
      errno === null
        ? new HoldfastError('repository-unusable', `Reading ${disk} of backup ${id} has broken off`)
        : new HoldfastError('backup-damaged', `${disk} of backup ${id} is damaged`, {
            hint: salvageHint,
          });
    try {
      const disks = new Map<string, DiskContent>();
      for (const { name, socketPath } of served) {
        const options = { exportName: '', context: baseAllocation.name, errorOf: errorOf(name) };
        // The worker does not say when it listens.
        while (!disks.has(name)) {
          await connectNbd(socketPath, options, signal).then(
            (client) => disks.set(name, client),
            () => sleep(pollMs, null, { signal }),
          );
        }
      }
      const notes = backup.consistency === 'crash' ? ['Its disks are as after a power cut'] : [];
      return await use({ spec, disks, notes: [...notes, ...excludedNotes(backup.excludedDisks)] });
    } catch (error) {
      // A worker closes its sockets before it gives the reason.
      if (isError(error, 'repository-unusable')) await Promise.race([done, sleep(1000)]);
      signal.throwIfAborted();
      throw error;
    } finally {
      job.cancel();
      await done;
    }
  });
}

/** The definition is untrusted, and its name becomes that of files. */
function specOf({ backup, definition }: BackupDetail): VmSpec {
  const spec = definition as Partial<VmSpec> | null;
  const isSized = [spec?.cpus, spec?.memoryBytes].every(Number.isSafeInteger);
  if (isSized && Array.isArray(spec?.disks) && vmNameRule.allows(backup.vmName))
    return { ...(spec as VmSpec), name: backup.vmName };
  throw new HoldfastError('backup-damaged', `The definition in backup ${backup.id} is invalid`, {
    hint: 'A newer release may have written it.',
  });
}
