// Backup schedules as text.

import { utcText } from '../../model/calendar/local-time.ts';
import type { BackupScheduleReply } from '../../schema/backup/schedules.ts';
import type { Io } from '../shell/io.ts';
import { columns } from '../shell/tables.ts';
import { inline } from '../shell/terminal.ts';

function keepText({ keep }: BackupScheduleReply): string {
  if (keep === undefined) return 'all';
  const rules = (['last', 'daily', 'weekly', 'monthly'] as const).filter((rule) => rule in keep);
  return rules.map((rule) => `${rule}=${keep[rule]}`).join(',');
}

export function scheduleSetText(schedule: BackupScheduleReply): string {
  const { name, vmName, repository, nextAt } = schedule;
  const what = `Schedule ${name} backs up VM ${vmName} to ${inline(repository)}, and keeps ${keepText(schedule)}`;
  return `${what}. Next run: ${utcText(nextAt)}.\n`;
}

export function scheduleTable(io: Io, schedules: readonly BackupScheduleReply[]): string {
  if (schedules.length === 0) {
    return 'There are no backup schedules. Add one with `holdfast backup schedule set`.\n';
  }
  const table = columns(
    io,
    ['VM', 'NAME', 'CALENDAR', 'KEEP', 'STATE', 'LAST BACKUP', 'NEXT RUN', 'REPOSITORY'],
    schedules.map((one) => [
      one.vmName,
      one.name,
      inline(one.calendar),
      keepText(one),
      one.state === 'failed' || one.state === 'missed' ? io.style('red', one.state) : one.state,
      one.lastSuccessAt === null ? '-' : utcText(one.lastSuccessAt),
      utcText(one.nextAt),
      inline(one.repository),
    ]),
  );
  const errors = schedules.flatMap(({ vmName, name, last }) =>
    last === null || last.error === null
      ? []
      : `${vmName} ${name} failed at ${utcText(last.startedAt)}: ${inline(last.error)}\n`,
  );
  return errors.length === 0 ? table : `${table}\n${errors.join('')}`;
}
