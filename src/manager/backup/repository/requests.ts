// What users can ask of a backup repository. It is done by the host that is asked.

import type { Backup, RepositoryAddress } from '../../../model/backup/backup.ts';
import type { ManagerContext } from '../../context/manager.ts';
import { requireRepositories } from './access.ts';

export interface RepositoryRequest {
  readonly repository: string;
  readonly keyFile?: string | undefined;
}

export function addressOf({ repository: path, keyFile }: RepositoryRequest): RepositoryAddress {
  return keyFile === undefined ? { path } : { path, keyFile };
}

export function repositoriesOf(
  context: ManagerContext,
): NonNullable<ManagerContext['repositories']> {
  context.upgrade.require('backupRepository');
  return requireRepositories(context);
}

/** Keeps prunes from the backup's data between the restores of its disks, each of which holds it by itself. */
export function betweenDisks<Result>(
  context: ManagerContext,
  at: RepositoryAddress,
  { id, disks }: Pick<Backup, 'id' | 'disks'>,
  work: () => Promise<Result>,
): Promise<Result> {
  return disks.length > 1 ? repositoriesOf(context).holding(at, [id], work) : work();
}
