// The results of restores, as text.

import { type Losses, lossLines, lossText } from '../../../model/backup/losses.ts';
import type { RestoreAllResult } from '../../../schema/backup/restore.ts';
import { dataCell } from '../../shell/cells.ts';
import type { Io } from '../../shell/io.ts';
import { columns } from '../../shell/tables.ts';
import { inline } from '../../shell/terminal.ts';
import { timeText } from '../../shell/texts.ts';
import { ageText } from '../../tables/vm-backups.ts';

export function lossReport(lost: Losses | null | undefined): string {
  if (!lost) return '';
  const lines = lossLines(lost).map((line) => `  ${inline(line)}\n`);
  return `The backup is damaged or incomplete. ${lossText(lost)}:\n${lines.join('')}`;
}

export function outcomeTable(
  io: Io,
  { vms, jobs = [], unusedHosts = [] }: RestoreAllResult,
): string {
  const rows = vms.map(({ name, backup, createdAt, outcome, host }) => [
    name,
    backup,
    dataCell(`${timeText(createdAt)} (${ageText(createdAt)})`, { '*': timeText(createdAt) }),
    outcome === 'failed' ? io.style('red', outcome) : outcome + (host ? ` by ${host}` : ''),
  ]);
  const remarks = vms.flatMap(({ name, error, notes }) =>
    (error === null ? notes : [error]).map((text) => `${inline(`${name}: ${text}`)}.\n`),
  );
  for (const { name, outcome, text } of jobs)
    remarks.push(`${inline(`Backup job ${name}: ${outcome}. ${text}`)}.\n`);
  for (const text of unusedHosts) remarks.push(`${inline(`Not used: ${text}`)}.\n`);
  return columns(io, ['VM', 'BACKUP', 'CREATED', 'OUTCOME'], rows) + remarks.join('');
}
