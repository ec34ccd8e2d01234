// The ages of a VM's backups, for `vm list` and `vm show`.

import { clusterTime } from '../../api/client/cluster-time.ts';
import { roundSize } from '../../model/quantities.ts';
import { restoredPercent } from '../../model/text/live-restore-text.ts';
import { backupFailureText, backupFailureWord, backupWord } from '../../model/vm/vm-words.ts';
import { csvTime } from '../../report/csv-rows.ts';
import type { LiveRestoreReply } from '../../schema/vm/live-restore.ts';
import type { VmReply } from '../../schema/vm/vm.ts';
import { type Cell, dataCell } from '../shell/cells.ts';
import type { Io } from '../shell/io.ts';
import type { Pair } from '../shell/tables.ts';
import { inline } from '../shell/terminal.ts';
import { timeText } from '../shell/texts.ts';
import { wordText } from './vm-word.ts';

export function ageText(at: number): string {
  const minutes = Math.max(0, Math.floor((clusterTime() - at) / 60_000));
  if (minutes === 0) return 'just now';
  if (minutes < 120) return `${minutes}min ago`;
  return minutes < 2880 ? `${Math.floor(minutes / 60)}h ago` : `${Math.floor(minutes / 1440)}d ago`;
}

export function backupCell(io: Io, vm: VmReply): Cell {
  const at = vm.backups?.lastGoodAt ?? null;
  const age = at === null ? 'never' : ageText(at);
  const word = backupWord(vm);
  const data = { 'LAST * (UTC)': csvTime(at), '* STATE': word?.[0] ?? null };
  return dataCell(word === null ? age : `${age}, ${wordText(io, word)}`, data);
}

const dated = (at: number): string => `${ageText(at)} (${timeText(at)} UTC)`;

export function backupRows(io: Io, vm: VmReply): Pair[] {
  if (vm.backups === undefined) return [];
  const { lastGoodAt, lastTestedAt, lastTest, failure } = vm.backups;
  const problem = failure
    ? [`${wordText(io, backupFailureWord(failure))}: ${backupFailureText(failure, dated)}`]
    : [];
  const last: Pair = ['Backup', [lastGoodAt === null ? 'never' : dated(lastGoodAt), ...problem]];
  if (lastGoodAt === null) return [last];
  const failedTest = lastTest?.error ? inline(`${lastTest.backup}: ${lastTest.error}`) : null;
  return [
    last,
    ['Tested backup', lastTestedAt === null ? 'never' : dated(lastTestedAt)],
    ['Failed test', failedTest && io.style('red', failedTest)],
  ];
}

export function liveRestoreText(restore: LiveRestoreReply): string {
  const { totalBytes, problem, damage } = restore;
  const faults = [
    restore.isCopied && "merging the guest's writes",
    problem && `stalled: ${problem}`,
    damage && `damaged: ${damage}`,
  ];
  return [`${restoredPercent(restore)}% of ${roundSize(totalBytes)}`, ...faults]
    .filter(Boolean)
    .join('; ');
}
