// What users can ask of a backup repository. It is done by the host that is asked.

import type { Retention } from '../../../model/backup/backup.ts';

export interface RepositoryRequest {
  readonly repository: string;
  readonly keyFile?: string;
}

export interface BackupSelection extends RepositoryRequest {
  /** The name or id that the VM had. */
  readonly vm?: string;
  readonly backups?: readonly string[];
}

export interface PruneRequest extends BackupSelection {
  readonly keep?: Retention;
  readonly dryRun?: boolean;
}

export interface RestoreRequest extends RepositoryRequest {
  readonly name?: string;
  readonly storage?: string;
  readonly policy?: string;
  readonly identity?: 'keep' | 'new';
  readonly bridge?: string;
  readonly allowDegraded?: boolean;
}

/** Says what is wrong with a VM request that was derived from a repository's content; null if nothing is. */
export type RequestCheck = (request: object) => string | null;
