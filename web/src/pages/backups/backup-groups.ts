// The backups of a repository by VM. A VM is its id: names are changed and used again.

import { limits } from '../../../../src/model/limits.ts';
import { foldName } from '../../../../src/model/names.ts';
import type { BackupReply } from '../../../../src/schema/backup/backups.ts';

export interface BackupGroup {
  /** It stands for the VM. */
  readonly newest: BackupReply;
  /** The oldest first, as in the repository's list. */
  readonly backups: readonly BackupReply[];
}

export const nameOf = ({ currentName, vmName }: BackupReply): string => currentName ?? vmName;

/** A shorter word, such as `db`, occurs in ids by chance. */
const minIdLength = 6;
/** A shorter word must be a whole part of a date, so that `9` does not find the 19th. */
const minDateLength = 3;

const dateFormats = [
  new Intl.DateTimeFormat(undefined, { dateStyle: 'medium', timeStyle: 'medium' }),
  new Intl.DateTimeFormat(undefined),
  new Intl.DateTimeFormat('sv'), // ISO 8601, in the browser's time zone
];

const wordsIn = (text: string): string[] =>
  text
    .toLowerCase()
    .split(/[\s,]+/)
    .filter(Boolean);

function hasWords(backup: BackupReply, words: readonly string[]): boolean {
  const { id, vm, vmName, cluster, project, schedule, createdAt } = backup;
  const isToday = new Date(createdAt).toDateString() === new Date().toDateString();
  const marks = [
    backup.isVmRemoved && 'removed',
    backup.damaged && 'damaged',
    backup.pinned && 'pinned',
    isToday && 'today',
  ];
  const facts = [vmName, nameOf(backup), cluster, project, schedule, backup.note, ...marks];
  const text = facts.filter(Boolean).join(' ').toLowerCase();
  const dates = wordsIn(dateFormats.map((it) => it.format(createdAt)).join(' '));
  return words.every(
    (word) =>
      text.includes(word) ||
      (word.length >= minIdLength && `${id} ${vm}`.toLowerCase().includes(word)) ||
      dates.some((part) => (word.length < minDateLength ? part === word : part.startsWith(word))),
  );
}

/** The backups that have each word of the query. */
export function searchBackups(
  backups: readonly BackupReply[],
  query: string,
): readonly BackupReply[] {
  const words = wordsIn(query);
  return words.length === 0 ? backups : backups.filter((backup) => hasWords(backup, words));
}

/** The VM's name, or else the first of `NAME-restored`, `NAME-restored-2` and so on that none of the VMs has. */
export function freeName(backup: BackupReply, vms: readonly { readonly name: string }[]): string {
  const taken = new Set(vms.map(({ name }) => foldName(name)));
  for (let attempt = 0; ; attempt += 1) {
    const suffix = ['', '-restored'][attempt] ?? `-restored-${attempt}`;
    const name = nameOf(backup).slice(0, limits.maxNameLength - suffix.length) + suffix;
    if (!taken.has(foldName(name))) return name;
  }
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
