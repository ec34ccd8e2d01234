// Backups, and the results of `backup verify` and `backup prune`, as text.

import { roundSize } from '../../model/quantities.ts';
import type { BackupListReply, BackupReply } from '../../schema/backup/backups.ts';
import type { PruneTaskResult, VerifyTaskResult } from '../../schema/backup/results.ts';
import { type Cell, sizeCell } from '../shell/cells.ts';
import type { Io } from '../shell/io.ts';
import { columns, textLines } from '../shell/tables.ts';
import { counted, timeText } from '../shell/texts.ts';

function stateText(io: Io, backup: BackupReply): string {
  const { pinned, excludedDisks } = backup;
  const parts = [
    healthText(io, backup),
    pinned && 'pinned',
    excludedDisks && `without ${excludedDisks.join(',')}`,
  ];
  return parts.filter(Boolean).join(', ');
}

function healthText(io: Io, { damaged, abandoned, lacks, missingDisks }: BackupReply): string {
  if (damaged) return io.style('red', 'damaged');
  if (missingDisks && !abandoned) return io.style('yellow', `lacks ${missingDisks.join(',')}`);
  if (lacks && !abandoned) return io.style('yellow', `lacks ${roundSize(lacks.bytes)}`);
  return abandoned ? io.style('yellow', 'abandoned') : 'ok';
}

export function backupTable(io: Io, { backups, unreadable = [] }: BackupListReply): string {
  if (backups.length + unreadable.length === 0) return 'There are no backups.\n';
  const row = (backup: BackupReply): Cell[] => [
    backup.id,
    backup.currentName ? `${backup.currentName} (was ${backup.vmName})` : backup.vmName,
    timeText(backup.createdAt),
    sizeCell(backup.disks.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)),
    sizeCell(backup.storedBytes),
    backup.consistency,
    backup.schedule ?? '-',
    stateText(io, backup),
    backup.cluster,
    backup.vm,
    backup.note ?? '-',
  ];
  const head = ['ID', 'VM', 'CREATED', 'SIZE', 'ADDED', 'CONSISTENCY', 'SCHEDULE', 'STATE'];
  const unknown = head.slice(2).map(() => '-');
  return columns(
    io,
    [...head, 'CLUSTER', 'VM ID', 'NOTE'],
    [
      ...backups.map(row),
      ...unreadable.map(({ id }) => [id, ...unknown, io.style('red', 'unreadable'), '-', '-', '-']),
    ],
  );
}

export function verifyText(result: VerifyTaskResult): string {
  const { backups, readBytes, damagedCount, damaged, problems } = result;
  const checked = `Checked ${counted(backups, 'backup')} (${roundSize(readBytes)} read)`;
  if (damagedCount === 0) return `${checked}, and found no damage.\n`;
  return textLines([
    ...problems.map(({ text }) => `${text}.`),
    `${checked}. These are damaged:`,
    ...damaged.map((id) => `  ${id}`),
  ]);
}

export function pruneText({
  dryRun,
  removed,
  kept,
  freedBytes,
  foreign,
  pinned,
  locked,
  held = [],
  resumable,
  backups,
}: PruneTaskResult): string {
  const summary = dryRun
    ? `Would remove ${counted(removed, 'backup')}, and keep ${kept}.`
    : `Removed ${counted(removed, 'backup')}, kept ${kept}, and freed ${roundSize(freedBytes)}.`;
  return textLines([
    ...backups,
    removed > backups.length && `and ${removed - backups.length} more`,
    !!foreign && `Left ${counted(foreign, 'backup')} of other clusters alone.`,
    !!pinned && `Left ${counted(pinned, 'pinned backup')} alone.`,
    !!locked &&
      `Object Lock keeps ${counted(locked.count, 'backup')} until ${timeText(locked.until)} UTC at the latest.`,
    ...held.map((id) => `Backup ${id} is being read, so its data stays. A later prune frees it.`),
    !!resumable &&
      `The data of ${counted(resumable, 'unfinished backup')} stays for a next attempt. --interrupted gives it up.`,
    summary,
  ]);
}
