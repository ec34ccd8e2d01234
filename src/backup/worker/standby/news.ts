// Lists a repository for a host that polls it. Only the manifests that the host does not know are read.

import type { BackupNews, LabelledBackup } from '../../../model/backup/backup.ts';
import { lineageIdOf } from '../../../model/backup/lineage.ts';
import { nullIfLost } from '../files.ts';
import type { Job } from '../job.ts';
import { StoredBackup } from '../manifest.ts';
import type { Repository } from '../repository.ts';
import { forEachAtOnce } from '../store/store.ts';

export async function listNews(
  repository: Repository,
  known: readonly string[],
  job: Job,
): Promise<BackupNews> {
  const unknown = new Set(await repository.store.backups());
  const removed = known.filter((id) => !unknown.delete(id));
  const added: LabelledBackup[] = [];
  await forEachAtOnce([...unknown], job, async (id) => {
    const backup = await StoredBackup.open(repository, id).then(labelled).catch(nullIfLost);
    if (backup !== null) added.push(backup);
  });
  return { added, removed };
}

async function labelled(stored: StoredBackup): Promise<LabelledBackup> {
  const { tags } = (stored.manifest.definition ?? {}) as { tags?: unknown };
  const backup = await stored.summary();
  return {
    ...backup,
    origin: lineageIdOf(backup),
    tags: Array.isArray(tags) ? tags.filter((tag) => typeof tag === 'string') : [],
  };
}
