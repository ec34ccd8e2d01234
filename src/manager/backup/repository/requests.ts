// What users can ask of a backup repository. It is done by the host that is asked.

export interface RepositoryRequest {
  readonly repository: string;
  readonly keyFile?: string;
}
