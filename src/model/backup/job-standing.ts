// How a backup job stands, for the CLI and the web UI alike. The API calls a job `running` for as long as its run is open,
// also while that only waits to try its failed VMs again.

import type { JobSummary } from './job.ts';
import { summaryText } from './job-run.ts';

interface Member {
  readonly state: string;
  readonly nextAt: number;
  readonly error: string | null;
}

interface ListedJob {
  readonly state: 'new' | 'ok' | 'running' | 'failed' | 'paused';
  readonly nextAt: number;
  readonly lastRun?: JobSummary | null;
  readonly vms: readonly Member[];
}

type TimeText = (at: number) => string;

const awaitsRetry = (job: ListedJob, { state, nextAt }: Member): boolean =>
  job.state !== 'paused' && state === 'failed' && nextAt < job.nextAt;

function retryAtOf(job: ListedJob): number | null {
  const times = job.vms.filter((vm) => awaitsRetry(job, vm)).map(({ nextAt }) => nextAt);
  return times.length === 0 ? null : Math.min(...times);
}

/** Like the status, it calls a job failed until each VM has a good backup. */
export function standingOf(
  job: ListedJob,
  timeText: TimeText,
): { readonly state: ListedJob['state']; readonly note: string | null } {
  const { state, vms, lastRun } = job;
  const left = vms.filter((vm) => vm.state === 'waiting' || vm.state === 'running').length;
  const failed = vms.filter(({ error }) => error !== null).length;
  if (failed > 0 && state !== 'paused') {
    const retryAt = retryAtOf(job);
    const retry = retryAt === null ? '' : `, waiting to retry at ${timeText(retryAt)}`;
    const rest = left > 0 ? `, ${left} to go` : retry;
    return { state: 'failed', note: `${failed} of ${vms.length} failed${rest}` };
  }
  if (state === 'running') return { state, note: `${left} of ${vms.length} to go` };
  return { state, note: lastRun ? summaryText(lastRun) : null };
}

export function nextBackupText(job: ListedJob, vm: Member, timeText: TimeText): string {
  return `${timeText(vm.nextAt)}${awaitsRetry(job, vm) ? ' (retry)' : ''}`;
}
