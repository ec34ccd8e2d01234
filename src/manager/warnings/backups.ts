// Warnings about backup schedules and jobs whose last run has failed, or whose next run is overdue.

import { namesText } from '../../model/backup/job-run.ts';
import { utcText } from '../../model/calendar/local-time.ts';
import type { Warning } from '../../model/warnings.ts';
import type { BackupJobReply } from '../../schema/backup/jobs.ts';
import type { ScheduleInfo } from '../backup/schedules/api.ts';
import { firstFew } from './vms.ts';

export function backupWarnings(schedules: readonly ScheduleInfo[]): Warning[] {
  const all = schedules.flatMap((schedule) => [...ofFailure(schedule), ...ofMiss(schedule)]);
  const list = 'holdfast backup schedule list';
  return [...firstFew('backup-failed', all, list), ...firstFew('backup-missed', all, list)];
}

const maxNames = 5;

/** At most two for a job, however many VMs it has. The member of a project can run a job only for one VM. */
export function jobWarnings(jobs: readonly BackupJobReply[], isMember = false): Warning[] {
  return jobs.flatMap((job) =>
    job.state === 'paused' ? [] : [...ofJobFailures(job, isMember), ...ofJobMisses(job)],
  );
}

function vmsText(vms: BackupJobReply['vms']): string {
  const names = vms.map(({ vmName }) => vmName);
  return `${vms.length === 1 ? 'VM' : 'VMs'} ${namesText(names, maxNames)}`;
}

function ofJobFailures({ name, vms }: BackupJobReply, isMember: boolean): Warning[] {
  const failed = vms.filter(({ error }) => error !== null);
  const [first] = failed;
  if (first === undefined) return [];
  const isOne = failed.length === 1;
  const text = `Backup job ${name} failed for ${vmsText(failed)}${isOne ? '' : `. VM ${first.vmName}`}: ${first.error}`;
  const fix = `Remove the cause, then \`holdfast backup job run ${name}${isOne || isMember ? ` ${first.vmName}` : ''}\`.`;
  return [{ code: 'backup-failed', text, fix }];
}

function ofJobMisses({ name, vms }: BackupJobReply): Warning[] {
  const missed = vms.filter(({ state }) => state === 'missed');
  if (missed.length === 0) return [];
  const since = utcText(Math.min(...missed.map(({ nextAt }) => nextAt)));
  const text = `Backup job ${name} has been due for ${vmsText(missed)} since ${since}`;
  const fix = `It backs them up as soon as it can; \`holdfast backup job show ${name}\` lists them.`;
  return [{ code: 'backup-missed', text, fix }];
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
