// The backups of a repository by VM. A VM is its id: names are changed and used again.

import type { BackupReply } from '../../../../src/schema/backup/backups.ts';
import { formatTime } from '../../format.ts';

export interface BackupGroup {
  /** It stands for the VM. */
  readonly newest: BackupReply;
  /** The oldest first, as in the repository's list. */
  readonly backups: readonly BackupReply[];
}

export const nameOf = ({ currentName, vmName }: BackupReply): string => currentName ?? vmName;

function wordsOf(backup: BackupReply): string {
  const { id, vm, vmName, cluster, project, schedule, createdAt } = backup;
  const marks = [backup.isVmRemoved && 'removed', backup.damaged && 'damaged'];
  const facts = [id, vm, vmName, nameOf(backup), cluster, project, schedule, formatTime(createdAt)];
  return [...facts, ...marks].filter(Boolean).join(' ').toLowerCase();
}

/** The backups that have each word of the query. */
export function searchBackups(
  backups: readonly BackupReply[],
  query: string,
): readonly BackupReply[] {
  const words = query.toLowerCase().split(/\s+/).filter(Boolean);
  if (words.length === 0) return backups;
  return backups.filter((backup) => {
    const text = wordsOf(backup);
    return words.every((word) => text.includes(word));
  });
}

/** By name. Of VMs with the same name, the one with the newest backup is first. */
export function groupBackups(backups: readonly BackupReply[]): BackupGroup[] {
  const byVm = Map.groupBy(backups, ({ vm }) => vm);
  const { compare } = new Intl.Collator('en', { numeric: true });
  return [...byVm.values()]
    .map((own) => ({ backups: own, newest: own.at(-1) as BackupReply }))
    .sort(
      ({ newest: a }, { newest: b }) => compare(nameOf(a), nameOf(b)) || b.createdAt - a.createdAt,
    );
}
