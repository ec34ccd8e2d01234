// Places and releases readers' holds in an open repository.

import { HoldfastError, isError } from '../../model/errors.ts';
import { type Holds, holding } from '../holding.ts';
import { nullIfLost } from './files.ts';
import type { Job } from './job.ts';
import { packsOf, StoredBackup, sealJson } from './manifest.ts';
import type { Repository } from './repository.ts';
import { backupName, forEachAtOnce, type HeldFiles } from './store/store.ts';

export function holdsIn(repository: Repository, job: Job): Holds {
  const { store } = repository;
  // A job that was cancelled still releases its hold.
  const uncancelled = { ...job, step: () => job.step().catch(() => undefined) };
  const forEach = (backups: readonly string[], work: (id: string) => Promise<void>) =>
    forEachAtOnce(
      backups.filter((id) => backupName.test(id)),
      uncancelled,
      work,
    );
  return {
    hold: ({ reader, backups }) =>
      forEach(backups, (id) => store.hold(id, reader, () => filesOf(repository, id))),
    release: ({ reader, backups }) => forEach(backups, (id) => store.release(id, reader)),
  };
}

/** Null if the backup is gone or damaged, which must not keep the others from being held. */
async function filesOf(repository: Repository, id: string): Promise<HeldFiles | null> {
  try {
    const [{ manifest }, packs] = await Promise.all([
      StoredBackup.open(repository, id),
      packsOf(repository)(id),
    ]);
    return packs && { manifest: sealJson(repository, id, 'manifest', manifest), packs };
  } catch (error) {
    return nullIfLost(error);
  }
}

/** Opens the backup, and holds it for as long as `read` takes. */
export function reading<Result>(
  repository: Repository,
  id: string,
  job: Job,
  read: (backup: StoredBackup) => Promise<Result>,
): Promise<Result> {
  return holding(holdsIn(repository, job), [id], async () => {
    const backup = await StoredBackup.open(repository, id);
    return read(backup).catch((cause: unknown) => {
      if (!isError(cause, 'unknown-backup')) throw cause;
      const text = `Backup ${id} was removed from ${repository.root} while it was being read`;
      const hint =
        'Use another backup. A prune leaves the data only for a reader that may write to the repository.';
      throw new HoldfastError('unknown-backup', text, { cause, hint });
    });
  });
}
