// Chooses a backup for each VM of one cluster.

import type { Backup, BackupList } from '../../../model/backup/backup.ts';
import { HoldfastError } from '../../../model/errors.ts';
import { foldName } from '../../../model/names.ts';
import { append } from '../../../model/primitives/multimap.ts';
import type { RestoreAllRequestBody } from '../../../schema/backup/restore.ts';

const dayMs = 86_400_000;
/** Longer than between two weekly backups. */
const staleAfterDays = 8;

export interface Choice {
  /** The VM's last name, which an earlier backup may not have. */
  readonly name: string;
  readonly backup: Backup;
  /** Another VM has had its name since. */
  readonly isSuperseded: boolean;
  readonly notes: readonly string[];
}

/** The VM that was backed up last comes first. */
export function newestBackups(list: BackupList, request: RestoreAllRequestBody): Choice[] {
  const { repository, vms, salvage } = request;
  const byVm = new Map<string, Backup[]>();
  for (const backup of ofOneCluster(list, request).toReversed()) append(byVm, backup.vm, backup);
  const all = [...byVm.values()] as [Backup, ...Backup[]][];
  const isCalled = ({ vm, vmName }: Backup, name: string): boolean =>
    vm === name || foldName(vmName) === foldName(name);
  const unknown = vms?.find((name) => !all.some(([newest]) => isCalled(newest, name)));
  if (unknown !== undefined) {
    throw new HoldfastError(
      'unknown-backup',
      `There is no matching backup of VM ${unknown} in ${repository}`,
    );
  }
  const lastAt = all[0]?.[0].createdAt ?? 0;
  const names = new Set<string>();
  return all
    .filter(([newest]) => vms?.some((name) => isCalled(newest, name)) ?? true)
    .map((own) => {
      const [newest] = own;
      const name = newest.vmName;
      const backup = own.find(({ damaged }) => salvage === true || !damaged) ?? newest;
      const isSuperseded = names.has(foldName(name));
      names.add(foldName(name));
      const notes = backup === newest ? [] : [`Its newest backup, ${newest.id}, is damaged`];
      const days = Math.floor((lastAt - newest.createdAt) / dayMs);
      if (days >= staleAfterDays) {
        notes.push(
          `Its backups end ${days} days before the cluster's last one, so it may have been removed on purpose`,
        );
      }
      return { name, backup, isSuperseded, notes };
    });
}

function ofOneCluster(
  { backups }: BackupList,
  { repository, cluster, before = Number.POSITIVE_INFINITY }: RestoreAllRequestBody,
): Backup[] {
  const found = backups.filter(
    (one) => one.createdAt < before && one.cluster === (cluster ?? one.cluster),
  );
  const clusters = [...new Set(found.map((one) => one.cluster))];
  if (clusters.length === 1) return found;
  if (clusters.length === 0)
    throw new HoldfastError('unknown-backup', `There is no matching backup in ${repository}`);
  const text = `${repository} has backups of several clusters: ${clusters.join(', ')}`;
  throw new HoldfastError('bad-request', text, { todo: 'Choose one with --cluster.' });
}
