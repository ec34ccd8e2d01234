// Backup jobs as text.

import { selectionText, summaryText } from '../../model/backup/job-run.ts';
import { nextBackupText, standingOf } from '../../model/backup/job-standing.ts';
import { isRepositoryName } from '../../model/backup/named-repository.ts';
import { utcText } from '../../model/calendar/local-time.ts';
import type { BackupJobReply } from '../../schema/backup/jobs.ts';
import type { Io } from '../shell/io.ts';
import { pairs, tableOf, withNotes } from '../shell/tables.ts';
import { inline } from '../shell/terminal.ts';
import { checksText, copiesText, keepText, stateText } from './schedule-text.ts';

const nextText = ({ state, nextAt }: BackupJobReply): string =>
  state === 'paused' ? '-' : utcText(nextAt);

export function jobSetText(job: BackupJobReply): string {
  const { name, repository, keep, vms, exclude } = job;
  if (job.state === 'paused')
    return `Backup job ${name} is paused. To resume it: \`holdfast backup job resume ${name}\`.\n`;
  const counts = `${vms.length} now${exclude.length === 0 ? '' : `, ${exclude.length} excluded`}`;
  return `Backup job ${name} backs up ${selectionText(job)} (${counts}) to ${inline(repository)}, and keeps ${keepText(keep)}. Next run: ${nextText(job)}.\n`;
}

export function jobTable(io: Io, jobs: readonly BackupJobReply[], vm?: string): string {
  if (jobs.length === 0 && vm !== undefined) return `No backup job covers VM ${vm}.\n`;
  if (jobs.length === 0)
    return 'There are no backup jobs. Add one with `holdfast backup job set`.\n';
  return tableOf(io, jobs, (job) => ({
    NAME: job.name,
    COVERS: selectionText(job),
    VMS: job.vms.length,
    CALENDAR: job.calendar,
    KEEP: keepText(job.keep),
    STATE: stateText(io, standingOf(job, utcText).state),
    'LAST RUN': standingOf(job, utcText).note ?? '-',
    'NEXT RUN': nextText(job),
    REPOSITORY: job.repository,
  }));
}

export function jobText(io: Io, job: BackupJobReply): string {
  const { lastRun, exclude, excludedNames } = job;
  const excluded = exclude.map((id, at) => excludedNames[at] ?? `${id} (removed)`);
  const { state, note } = standingOf(job, utcText);
  const isOpen = job.state === 'running';
  const facts = pairs(io, [
    ['Job', job.name],
    [
      'State',
      `${stateText(io, state)}${note !== null && (isOpen || state === 'failed') ? `: ${note}` : ''}`,
    ],
    ['Covers', selectionText(job)],
    ['Excludes', excluded.join(', ') || '-'],
    ['Calendar', inline(job.calendar)],
    ['Repository', inline(job.repository)],
    ['Keeps', keepText(job.keep)],
    ['Copies', copiesText(job)],
    ['Checks', checksText(job) || '-'],
    ['Parallel', String(job.parallel)],
    ['Retries', String(job.retries)],
    [
      isOpen ? 'Run before' : 'Last run',
      lastRun ? `${utcText(lastRun.dueAt)}: ${summaryText(lastRun)}` : '-',
    ],
    ['Next run', nextText(job)],
  ]);
  if (job.vms.length === 0) return `${facts}\nIt covers no VM.\n`;
  const table = tableOf(io, job.vms, (vm) => ({
    VM: vm.vmName,
    STATE: stateText(io, vm.state),
    'LAST BACKUP': vm.lastSuccessAt === null ? '-' : utcText(vm.lastSuccessAt),
    'NEXT BACKUP': vm.state === 'paused' ? '-' : nextBackupText(job, vm, utcText),
    ERROR: vm.error ?? '-',
  }));
  return `${facts}\n${withNotes(table, nextSteps(job))}`;
}

function nextSteps({ name, repository, state, vms }: BackupJobReply): string[] {
  if (state === 'paused' || vms.every(({ error }) => error === null)) return [];
  const check = `To try the repository from every host: \`holdfast backup repository check ${repository}\`.`;
  const run = `When the cause is removed: \`holdfast backup job run ${name}\`.`;
  return isRepositoryName(repository) ? [check, run] : [run];
}
