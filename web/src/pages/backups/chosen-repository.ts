// The repository that the backup pages show. A cluster has no list of repositories, so the browser remembers the last.

import { signal } from '@preact/signals';
import type { BackupScheduleReply } from '../../../../src/schema/backup/schedules.ts';
import { type RepositoryForm, repositoryFormOf } from './backup-values.ts';

const storageKey = 'holdfast-repository';

function remembered(): RepositoryForm | null {
  try {
    const at = JSON.parse(localStorage.getItem(storageKey) ?? '') as RepositoryForm;
    return typeof at.repository === 'string' ? repositoryFormOf(at) : null;
  } catch {
    return null;
  }
}

const chosen = signal<RepositoryForm | null>(null);

export function chooseRepository(at: RepositoryForm): void {
  chosen.value = repositoryFormOf(at);
  try {
    localStorage.setItem(storageKey, JSON.stringify(chosen.value));
  } catch {
    // The browser may refuse storage.
  }
}

/** What the user has chosen since the page was loaded, else that of a schedule, else an earlier choice. */
export function shownRepository(schedules: readonly BackupScheduleReply[]): RepositoryForm {
  return chosen.value ?? repositoryFormOf(schedules[0] ?? remembered() ?? undefined);
}
