// How a request reaches a backup repository: through the host that is asked.

import type { Backup, RepositoryAddress } from '../../../model/backup/backup.ts';
import { HoldfastError } from '../../../model/errors.ts';
import type { HostId } from '../../../model/ids.ts';
import type { HostContext } from '../../context/host.ts';

export interface RepositoryRequest {
  readonly repository: string;
  readonly keyFile?: string | undefined;
}

export function addressOf({ repository: path, keyFile }: RepositoryRequest): RepositoryAddress {
  return keyFile === undefined ? { path } : { path, keyFile };
}

/** Keeps prunes from the backup's data between the restores of its disks, each of which holds it by itself. */
export function betweenDisks<Result>(
  context: HostContext,
  at: RepositoryAddress,
  { id, disks }: Pick<Backup, 'id' | 'disks'>,
  work: () => Promise<Result>,
): Promise<Result> {
  return disks.length > 1 ? requireRepositories(context).holding(at, [id], work) : work();
}

export function requireRepositories<Port>(host: {
  readonly self: HostId;
  readonly repositories?: Port | undefined;
}): Port {
  if (host.repositories !== undefined) return host.repositories;
  throw new HoldfastError('bad-request', `${host.self} cannot use backup repositories`);
}
