// Backup schedules as text.

import { utcText } from '../../model/calendar/local-time.ts';
import type { BackupScheduleReply } from '../../schema/backup/schedules.ts';
import type { Io } from '../shell/io.ts';
import { columns } from '../shell/tables.ts';
import { inline } from '../shell/terminal.ts';

function keepText(keep: BackupScheduleReply['keep']): string {
  if (keep === undefined) return 'all';
  const rules = (['last', 'daily', 'weekly', 'monthly'] as const).filter((rule) => rule in keep);
  return rules.map((rule) => `${rule}=${keep[rule]}`).join(',');
}

function checksText({ verify, test }: BackupScheduleReply): string {
  return inline([verify && `verify ${verify}`, test && `test ${test}`].filter(Boolean).join(', '));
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
    return 'There are no backup schedules. Add one with `holdfast backup schedule set`.\n';
  }
  const table = columns(
    io,
    [
      'VM',
      'NAME',
      'CALENDAR',
      'KEEP',
      'STATE',
      'LAST BACKUP',
      'NEXT RUN',
      'REPOSITORY',
      'CHECKS',
      'COPIES',
    ],
    schedules.map((one) => [
      one.vmName,
      one.name,
      inline(one.calendar),
      keepText(one.keep),
      one.state === 'failed' || one.state === 'missed' ? io.style('red', one.state) : one.state,
      one.lastSuccessAt === null ? '-' : utcText(one.lastSuccessAt),
      one.paused === undefined ? utcText(one.nextAt) : '-',
      inline(one.repository),
      checksText(one) || '-',
      one.copyTo ? `${one.copyTo} (${keepText(one.copyKeep ?? one.keep)})` : '-',
    ]),
  );
  const errors = schedules.flatMap(({ vmName, name, last }) =>
    last === null || last.error === null
      ? []
      : `${vmName} ${name} failed at ${utcText(last.startedAt)}: ${inline(last.error)}\n`,
  );
  const notes = [...errors, ...schedules.map(pausedText)].join('');
  return notes === '' ? table : `${table}\n${notes}`;
}
