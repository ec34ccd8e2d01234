// Chooses the store for an address.

import type { RepositoryAccess } from '../../../model/backup/backup.ts';
import type { Job } from '../job.ts';
import { DirectoryStore } from './directory-store.ts';
import type { Store, Urgency } from './store.ts';
import { createThrottle } from './throttle.ts';

export async function openStore(at: RepositoryAccess, job: Job, urgency: Urgency): Promise<Store> {
  const throttle = createThrottle(at.maxBytesPerSecond, job);
  if (!at.path.startsWith('s3://')) return new DirectoryStore(at.path, throttle);
  const { BucketStore } = await import('../s3/bucket-store.ts');
  return BucketStore.open(at, job, throttle, urgency);
}
