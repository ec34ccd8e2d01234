// Tries what a backup needs of a repository: listing, writing, reading and deleting.

import { isBucket, type RepositoryProbe } from '../../../model/backup/named-repository.ts';
import type { Repository } from '../repository.ts';
import { describeShare } from './share.ts';

export async function probe({ root, store }: Repository): Promise<RepositoryProbe> {
  const backups = (await store.backups()).length;
  const notes = await store.probe();
  return { backups, ...(isBucket(root) ? { freeBytes: null, notes } : describeShare(root)) };
}
