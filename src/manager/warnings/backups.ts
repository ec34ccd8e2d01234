// Warnings about backup schedules whose last run has failed, or whose next run is overdue.

import { utcText } from '../../model/calendar/local-time.ts';
import type { Warning } from '../../model/warnings.ts';
import type { ScheduleInfo } from '../backup/schedules/api.ts';
import { firstFew } from './vms.ts';

export function backupWarnings(schedules: readonly ScheduleInfo[]): Warning[] {
  const all = schedules.flatMap((schedule) => [...ofFailure(schedule), ...ofMiss(schedule)]);
  const list = 'holdfast backup schedule list';
  return [...firstFew('backup-failed', all, list), ...firstFew('backup-missed', all, list)];
}

function ofFailure({ vmName, name, last, paused }: ScheduleInfo): Warning[] {
  if (paused !== undefined || last === null || last.error === null) return [];
  const text = `Backup schedule ${name} of VM ${vmName} failed at ${utcText(last.startedAt)}: ${last.error}`;
  const fix = `Remove the cause, then \`holdfast backup schedule run ${vmName} ${name}\`.`;
  return [{ code: 'backup-failed', text, fix }];
}

function ofMiss({ vmName, name, state, nextAt }: ScheduleInfo): Warning[] {
  if (state !== 'missed') return [];
  const text = `Backup schedule ${name} of VM ${vmName} has been due since ${utcText(nextAt)}`;
  const fix = `It runs as soon as it can; \`holdfast events --vm ${vmName}\` shows what it waits for.`;
  return [{ code: 'backup-missed', text, fix }];
}
