// Chooses the store for an address.

import type { RepositoryAccess } from '../../../../model/backup/backup.ts';
import type { Job } from '../job.ts';
import { DirectoryStore } from './directory-store.ts';
import type { Store } from './store.ts';

export async function openStore(at: RepositoryAccess, _job: Job): Promise<Store> {
  return new DirectoryStore(at.path);
}
