// What users can ask of a backup repository. It is done by the host that is asked.

export interface RepositoryRequest {
  readonly repository: string;
  readonly keyFile?: string;
}

/** Says what is wrong with a VM request that was derived from a repository's content; null if nothing is. */
export type RequestCheck = (request: object) => string | null;
