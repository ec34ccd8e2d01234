// What users can ask of a backup repository. It is done by the host that is asked.

import type { RepositoryAddress } from '../../../model/backup/backup.ts';

export interface RepositoryRequest {
  readonly repository: string;
  readonly keyFile?: string;
}

export function addressOf({ repository: path, keyFile }: RepositoryRequest): RepositoryAddress {
  return keyFile === undefined ? { path } : { path, keyFile };
}
