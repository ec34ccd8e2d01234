// The repository that the backup pages show. The browser remembers the last choice.

import { signal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import type { RepositoryReply } from '../../../../src/schema/backup/repositories.ts';
import type { BackupScheduleBody } from '../../../../src/schema/backup/schedules.ts';
import { type Resource, useResource } from '../../api/resource.ts';
import { refusal } from '../../api/session.ts';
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

const lastNamed = signal<readonly RepositoryReply[] | undefined>(undefined);

/** It begins with the last reply, so that a dialog opens with its choices. */
export function useNamedRepositories(): Resource<readonly RepositoryReply[]> {
  const resource = useResource('GET /v1/backup-repositories', {
    when: ({ type }) => type.startsWith('backup.'),
  });
  useEffect(() => {
    if (resource.data) lastNamed.value = resource.data;
  }, [resource.data]);
  return { ...resource, data: resource.data ?? lastNamed.value };
}

export function forgetRepository(name: string): void {
  if (chosen.value?.repository === name) chosen.value = null;
}

/** What the user has chosen since the page was loaded, else that of a schedule, an earlier choice or the first name. */
export function shownRepository(schedules: readonly BackupScheduleBody[]): RepositoryForm {
  const named = (lastNamed.value ?? []).map(({ name }) => ({ repository: name }));
  const earlier = remembered();
  const isUsable = (at: { repository: string } | null): boolean =>
    at?.repository.startsWith('/')
      ? refusal({ role: 'admin' }) === null
      : named.some(({ repository }) => repository === at?.repository);
  return chosen.value ?? repositoryFormOf([...schedules, earlier].find(isUsable) ?? named[0]);
}
