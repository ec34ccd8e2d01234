// Backup schedules as text.

import { retentionRules } from '../../model/backup/backup.ts';
import { utcText } from '../../model/calendar/local-time.ts';
import type { BackupScheduleBody, BackupScheduleReply } from '../../schema/backup/schedules.ts';
import type { Io } from '../shell/io.ts';
import { tableOf } from '../shell/tables.ts';
import { inline } from '../shell/terminal.ts';

export function keepText(keep: BackupScheduleReply['keep']): string {
  if (keep === undefined) return 'all';
  const rules = retentionRules.filter((rule) => rule in keep);
  return rules.map((rule) => `${rule}=${keep[rule]}`).join(',');
}

export function checksText({ verify, test }: BackupScheduleBody): string {
  return inline([verify && `verify ${verify}`, test && `test ${test}`].filter(Boolean).join(', '));
}

export function copiesText({ copyTo, keep, copyKeep = keep }: BackupScheduleBody): string {
  return copyTo ? `${copyTo} (${keepText(copyKeep)})` : '-';
}

export function stateText(io: Io, state: string): string {
  return state === 'failed' || state === 'missed' ? io.style('red', state) : state;
}

function pausedText({ vmName, name, paused }: BackupScheduleReply): string {
  if (paused === undefined) return '';
  return `Schedule ${name} of VM ${vmName} is paused: ${inline(paused)}. To resume it: \`holdfast backup schedule resume ${vmName} ${name}\`.\n`;
}

export function scheduleSetText(schedule: BackupScheduleReply): string {
  const { name, vmName, repository, nextAt, keep, copyTo, copyKeep = keep } = schedule;
  const what = `Schedule ${name} backs up VM ${vmName} to ${inline(repository)}, and keeps ${keepText(keep)}`;
  const copies = copyTo ? ` It copies to ${copyTo}, and keeps ${keepText(copyKeep)} there.` : '';
  const checks = checksText(schedule) && ` Checks: ${checksText(schedule)}.`;
  return pausedText(schedule) || `${what}.${copies}${checks} Next run: ${utcText(nextAt)}.\n`;
}

export function scheduleTable(io: Io, schedules: readonly BackupScheduleReply[]): string {
  if (schedules.length === 0) {
    return 'There are no backup schedules. Add one with `holdfast backup schedule set`. For jobs, see `holdfast backup job list`.\n';
  }
  const table = tableOf(io, schedules, (one) => ({
    VM: one.vmName,
    NAME: one.name,
    CALENDAR: one.calendar,
    KEEP: keepText(one.keep),
    STATE: stateText(io, one.state),
    'LAST BACKUP': one.lastSuccessAt === null ? '-' : utcText(one.lastSuccessAt),
    'NEXT RUN': one.paused === undefined ? utcText(one.nextAt) : '-',
    REPOSITORY: one.repository,
    CHECKS: checksText(one) || '-',
    COPIES: copiesText(one),
  }));
  const errors = schedules.flatMap(({ vmName, name, last }) =>
    last === null || last.error === null
      ? []
      : `${vmName} ${name} failed at ${utcText(last.startedAt)}: ${inline(last.error)}\n`,
  );
  const notes = [...errors, ...schedules.map(pausedText)].join('');
  return notes === '' ? table : `${table}\n${notes}`;
}
