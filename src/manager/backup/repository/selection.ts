// Which backups of a repository a request means.

import type { Backup, BackupList } from '../../../model/backup/backup.ts';
import { expiredBackups } from '../../../model/backup/retention.ts';
import { HoldfastError } from '../../../model/errors.ts';
import { append } from '../../../model/primitives/multimap.ts';
import type { PruneRequestBody, VerifyRequestBody } from '../../../schema/backup/backups.ts';
import { refused } from '../../vm/refused.ts';

export function backupsOf({ backups }: BackupList, vm: string | undefined): readonly Backup[] {
  return backups.filter((one) => vm === undefined || one.vm === vm || one.vmName === vm);
}

/** Without `vm`, it includes the backups that cannot be read. */
export function selected(
  list: BackupList,
  { repository, vm, backups }: VerifyRequestBody,
): string[] {
  const all = [...backupsOf(list, vm), ...(vm === undefined ? list.unreadable : [])];
  const ids = new Set(all.map(({ id }) => id));
  const owner = vm === undefined ? '' : ` of VM ${vm}`;
  const unknown = backups?.find((id) => !ids.has(id));
  if (unknown !== undefined || (vm !== undefined && ids.size === 0)) {
    const what = unknown === undefined ? 'backup' : `backup ${unknown}`;
    throw new HoldfastError('unknown-backup', `There is no ${what}${owner} in ${repository}`);
  }
  return [...new Set(backups ?? ids)];
}

export function assertPruneRequest({ vm, keep, backups }: PruneRequestBody): void {
  if (backups !== undefined && (keep ?? vm) !== undefined) {
    throw refused('backups', 'it excludes keep and vm');
  }
  if (keep === undefined ? vm !== undefined : Object.keys(keep).length === 0) {
    throw refused('keep', 'expected at least one of last, daily, weekly and monthly');
  }
}

/** The retention applies to each VM by its id, so a new VM with an old name displaces nothing. */
export function toPrune(list: BackupList, request: PruneRequestBody): string[] {
  const { vm, keep, backups } = request;
  const ids = selected(list, request);
  if (keep === undefined) return backups === undefined ? [] : ids;
  const byVm = new Map<string, Backup[]>();
  for (const backup of backupsOf(list, vm)) {
    append(byVm, backup.vm, backup);
  }
  return [...byVm.values()].flatMap((own) => expiredBackups(own, keep)).map(({ id }) => id);
}
