// The pin and the note of a backup: two files beside its manifest. A pin and a prune exclude each other as in Dekker's
// algorithm: each writes its file, and only then looks for the other's (docs/internals/protocols/backup-repository.md).

import { randomBytes } from 'node:crypto';
import type { PruneResult } from '../../model/backup/backup.ts';
import { HoldfastError } from '../../model/errors.ts';
import type { Calls } from '../calls.ts';
import type { Job } from './job.ts';
import { assertBackupExists } from './manifest.ts';
import type { Repository } from './repository.ts';
import { backupName, forEachAtOnce, unusable } from './store/store.ts';

/** Begins the name of a prune's announcement. Each prune has its own, so that none takes back that of another. */
const intentPrefix = 'removing-';

export async function annotate(
  repository: Repository,
  { backup: id, pinned, note }: Calls['annotate']['args'],
): Promise<null> {
  const { store, codec } = repository;
  async function change(name: string, content: Buffer | null): Promise<void> {
    const file = `backups/${id}/${name}`;
    if (content !== null) return store.writeAttachment(id, name, content);
    await store.setNote(file, false);
    if (await store.hasNote(file))
      throw unusable(`${file} cannot be deleted from ${repository.root}`);
  }
  await assertBackupExists(repository, id);
  let isContested = false;
  try {
    if (pinned !== undefined) await change('pinned', pinned ? Buffer.alloc(0) : null);
    if (note !== undefined)
      await change('note', note === '' ? null : codec.seal(`${id}/note`, Buffer.from(note)));
    if (pinned) isContested = (await store.filesOf(id)).some((it) => it.startsWith(intentPrefix));
  } finally {
    // This comes last, because announcements go with their backup. A removal also explains any other failure.
    await assertBackupExists(repository, id);
  }
  if (!isContested) return null;
  const text = `A prune has begun to remove backup ${id}, so the pin may come too late`;
  throw new HoldfastError('conflict', text, {
    hint: 'If `holdfast backup list` still shows the backup when no prune is running, it is pinned.',
  });
}

/** The first step of a prune. After a failure its announcements stay, because a removal may still arrive. */
export async function withdrawUnpinned(
  { store }: Repository,
  backups: readonly string[],
  job: Job,
): Promise<Pick<PruneResult, 'locked' | 'pinned'>> {
  const intent = intentPrefix + randomBytes(8).toString('hex');
  const ids = backups.filter((id) => backupName.test(id));
  const spared = new Set<string>();
  await forEachAtOnce(ids, job, async (id) => {
    // A full share may refuse this, and the prune must still free space there.
    await store.setNote(`backups/${id}/${intent}`, true);
    if (await store.hasNote(`backups/${id}/pinned`)) spared.add(id);
  });
  const locked = await store.withdraw(
    ids.filter((id) => !spared.has(id)),
    job,
  );
  const pinned = [...spared].sort();
  await forEachAtOnce([...pinned, ...locked.map(({ id }) => id)], job, (id) =>
    store.setNote(`backups/${id}/${intent}`, false),
  );
  return { ...(locked.length > 0 && { locked }), ...(pinned.length > 0 && { pinned }) };
}
