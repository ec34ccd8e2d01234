// Removes backups and frees packs, without a lock. A prune may stop for any time between two steps, or for ever: see
// docs/internals/protocols/backup-repository.md.

import { lstatSync, renameSync, rmdirSync, rmSync, unlinkSync } from 'node:fs';
import { exists, gone, syncDirectory, unless, unlessDamaged } from './files.ts';
import type { Job } from './job.ts';
import { backupName, packName, readPackList } from './manifest.ts';
import type { Repository } from './repository.ts';

/** A backup that is being written touches its directory much more often. A wrong guess only makes that backup fail. */
const abandonedAfterMs = 3_600_000;

export async function prune(
  repository: Repository,
  backups: readonly string[],
  job: Job,
): Promise<{ readonly freedBytes: number }> {
  repository.prepareForWriting();
  for (const id of backups.filter((name) => backupName.test(name))) {
    await job.step();
    withdraw(repository, 'backups', id);
  }
  for (const id of repository.names('incoming', backupName)) {
    const status = lstatSync(repository.path('incoming', id), { throwIfNoEntry: false });
    if (status === undefined || Date.now() - status.mtimeMs < abandonedAfterMs) continue;
    await job.step();
    withdraw(repository, 'incoming', id);
  }
  const removed = repository.names('removed', backupName);
  syncWithdrawals(repository);
  for (const id of removed) await dropReferences(repository, id, job);
  return { freedBytes: await sweep(repository, job) };
}

/** Returns whether it was this call that moved the backup to `removed`, from where it never returns. */
export function withdraw(
  repository: Repository,
  from: 'backups' | 'incoming',
  id: string,
): boolean {
  return unless(gone, () => renameSync(repository.path(from, id), repository.path('removed', id)));
}

/** A backup must not come back after a power cut once its references are gone. */
export function syncWithdrawals(repository: Repository): void {
  syncDirectory(repository.path('backups'));
  syncDirectory(repository.path('removed'));
}

export function deleteWithdrawn(repository: Repository, id: string): void {
  // A file that is still open on NFS keeps its directory until the next prune.
  unless([...gone, 'ENOTEMPTY', 'EBUSY'], () =>
    rmSync(repository.path('removed', id), { recursive: true, force: true }),
  );
}

async function dropReferences(repository: Repository, id: string, job: Job): Promise<void> {
  const listed = unlessDamaged(() => readPackList(repository, id, 'removed'));
  for (const pack of listed?.map((use) => use.id) ?? repository.names('refs', packName)) {
    await job.step();
    unless([...gone, 'ENOTDIR'], () => unlinkSync(repository.path('refs', pack, id)));
  }
  deleteWithdrawn(repository, id);
}

async function sweep(repository: Repository, job: Job): Promise<number> {
  const unused = new Set(
    (['packs', 'refs', 'damaged'] as const).flatMap((one) => repository.names(one, packName)),
  );
  // The references alone decide. The lists spare most attempts, and protect a copy that was made without empty files.
  for (const id of repository.names('backups', backupName)) {
    await job.step();
    for (const use of unlessDamaged(() => readPackList(repository, id)) ?? [])
      unused.delete(use.id);
  }
  let freedBytes = 0;
  for (const pack of unused) {
    await job.step();
    if (!closePack(repository, pack)) continue;
    await job.step();
    freedBytes += deletePack(repository, pack);
  }
  return freedBytes;
}

/** Returns true if the pack has no references, and can never get one again. */
export function closePack(repository: Repository, pack: string): boolean {
  const refs = repository.path('refs', pack);
  const remove = (): boolean => unless(gone, () => rmdirSync(refs));
  if (!unless(['ENOTEMPTY', 'EEXIST', 'ENOTDIR'], remove)) return false;
  // The directory also seems to be gone while the share is being mounted again.
  repository.assertPresent();
  return !exists(refs);
}

/** For a pack that is closed. Returns the bytes freed. */
export function deletePack(repository: Repository, pack: string): number {
  const path = repository.path('packs', pack);
  let freedBytes = 0;
  unless([...gone, 'EISDIR'], () => {
    const { size } = lstatSync(path);
    unlinkSync(path);
    freedBytes = size;
  });
  unless([...gone, 'EISDIR'], () => unlinkSync(repository.path('damaged', pack)));
  return freedBytes;
}
