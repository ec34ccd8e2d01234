// The results of the tasks that work on a backup repository.

/** Of `backup.verify`. */
export interface VerifyTaskResult {
  readonly backups: number;
  readonly readBytes: number;
  readonly damagedCount: number;
  /** The ids of the first 1000. */
  readonly damaged: readonly string[];
  /** One per file; at most 100. */
  readonly problems: readonly {
    readonly file: string;
    readonly chunk: string | null;
    readonly text: string;
  }[];
}

/** Of `backup.prune`. */
export interface PruneTaskResult {
  readonly dryRun: boolean;
  readonly removed: number;
  readonly kept: number;
  readonly freedBytes: number;
  /** The ids of the first 1000 that were removed. */
  readonly backups: readonly string[];
}

/** Of `backup.restore`. */
export interface RestoreTaskResult {
  readonly vm: string;
  readonly name: string;
  readonly backup: string;
  /** How the VM differs from the one that was backed up, as sentences without a full stop. */
  readonly notes: readonly string[];
}
