// What a VM's record remembers of its backups, so that their ages can be shown without reading a repository. It only
// informs: no backup is removed because of it. Times are milliseconds since 1970.

import type { Schedule } from './schedule.ts';

export const statusKey = 'status';

/** So that the value fits into the record. */
const maxRepositories = 6;

export type BackupRef = { readonly id: string; readonly createdAt: number };

export type RepositoryStatus = {
  readonly repository: string;
  readonly repositoryId: string;
  /** The VM's newest backup there that is not known to be damaged. */
  readonly newest: BackupRef | null;
  /** `newest` is null, and has not always been. */
  readonly hadBackup?: true;
  readonly asOf: number;
};

export type TestOutcome = {
  readonly backup: string;
  readonly repository: string;
  readonly at: number;
  /** Null: it has passed. */
  readonly error: string | null;
};

export type BackupStatus = {
  /** The most recently changed comes last. */
  readonly repositories: readonly RepositoryStatus[];
  /** The newest backup that has passed a test. It may have been pruned since. */
  readonly tested: BackupRef | null;
  readonly lastTest: TestOutcome | null;
};

export const noStatus: BackupStatus = { repositories: [], tested: null, lastTest: null };

export function statusIn(status: BackupStatus, repositoryId: string): RepositoryStatus | null {
  return status.repositories.find((it) => it.repositoryId === repositoryId) ?? null;
}

export function withRepository(status: BackupStatus, entry: RepositoryStatus): BackupStatus {
  const others = status.repositories.filter((it) => it.repositoryId !== entry.repositoryId);
  return { ...status, repositories: [...others, entry].slice(-maxRepositories) };
}

export function withTest(
  status: BackupStatus,
  lastTest: TestOutcome,
  createdAt: number,
): BackupStatus {
  const before = status.tested?.id === lastTest.backup ? null : status.tested;
  const isNewest = lastTest.error === null && createdAt >= (before?.createdAt ?? 0);
  return { ...status, lastTest, tested: isNewest ? { id: lastTest.backup, createdAt } : before };
}

/** Release 0.3.0 recorded a backup only in its schedule. */
export function lastGoodAt(status: BackupStatus, schedules: readonly Schedule[]): number | null {
  const unrecorded = schedules.flatMap(({ repositoryId, lastSuccessAt: at }) =>
    at !== null && at > (statusIn(status, repositoryId)?.asOf ?? 0) ? at : [],
  );
  const recorded = status.repositories.flatMap(({ newest }) => newest?.createdAt ?? []);
  return recorded.length + unrecorded.length === 0 ? null : Math.max(...recorded, ...unrecorded);
}
