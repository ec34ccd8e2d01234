// When a run of a backup job ends, and what its summary says. Both follow from the records of the job's VMs, so any host
// can take over the job in the middle of a run.

import type { VmId } from '../ids.ts';
import { counted } from '../text/counted.ts';
import type { Job, JobRuns, JobSummary } from './job.ts';
import { nextAfter, type Schedule, scheduleLimits } from './schedule.ts';

export interface JobMember {
  readonly vm: VmId;
  readonly name: string;
  readonly schedule: Schedule;
  /** A host that is in reach makes its backup, or a step after that. */
  readonly isActive: boolean;
  /** Why the VM is inaccessible; null if it is not. */
  readonly problem: string | null;
}

export type JobFailure = { readonly vm: VmId; readonly name: string; readonly error: string };

export interface EndedRun {
  readonly runs: JobRuns & { readonly last: JobSummary };
  readonly failures: readonly JobFailure[];
}

const { missedAfterMs, clockCorrectionMs } = scheduleLimits;

export const isRunOpen = ({ plan, isPaused }: Job, now: number): boolean =>
  !isPaused && plan.nextAt <= now;

const isWaiting = (job: Job, { nextAt }: Schedule): boolean => nextAt < job.followingAt;

export const hasEndedRun = (job: Job, { schedule }: JobMember): boolean =>
  !isWaiting(job, schedule) && schedule.unsettledOn === undefined;

export const isRunComplete = (job: Job, members: readonly JobMember[]): boolean =>
  members.every((member) => hasEndedRun(job, member));

/** A run waits for its VMs until the next one is due, or until nothing has happened for an hour. */
export function isRunOverdue(job: Job, members: readonly JobMember[], now: number): boolean {
  if (now >= job.followingAt) return true;
  const times = members
    .map(({ schedule }) => schedule.settledAt ?? 0)
    .filter((at) => at - now <= clockCorrectionMs);
  const isIdle = !members.some(({ isActive }) => isActive);
  return isIdle && now - Math.max(job.plan.nextAt, ...times) > missedAfterMs;
}

type Outcome = 'backedUp' | 'unfinished' | { readonly error: string };

function outcomeOf(job: Job, { schedule, isActive, problem }: JobMember, now: number): Outcome {
  const { last, running, nextAt } = schedule;
  const result = last !== null && last.startedAt >= job.plan.nextAt ? last : null;
  if (result !== null && result.error !== null) return { error: result.error };
  if (result !== null && !isWaiting(job, schedule)) return 'backedUp';
  if (running !== null && !isActive) return { error: `It was interrupted on ${running.host}` };
  if (now - nextAt <= missedAfterMs) return 'unfinished';
  if (running !== null) return { error: `Its previous backup on ${running.host} has not ended` };
  return { error: `Its backup has not begun${problem === null ? '' : `: ${problem}`}` };
}

/** If the run has lasted beyond later occurrences, one run stands for them, unless their work is done already. */
function nextRunAt(job: Job, members: readonly JobMember[], now: number): number {
  const { settings, followingAt } = job;
  if (followingAt > now) return followingAt;
  const hasWork = members.some(({ schedule, isActive }) => isActive || schedule.nextAt <= now);
  if (!hasWork) return nextAfter(settings, now);
  return nextAfter(settings, followingAt) > now ? followingAt : now;
}

export function endedRun(job: Job, members: readonly JobMember[], now: number): EndedRun {
  const outcomes = members.map((member) => ({ ...member, outcome: outcomeOf(job, member, now) }));
  const count = (wanted: Outcome): number =>
    outcomes.filter(({ outcome }) => outcome === wanted).length;
  const failures = outcomes.flatMap(({ vm, name, outcome }) =>
    typeof outcome === 'string' ? [] : { vm, name, error: outcome.error },
  );
  const waiting = members.filter(({ schedule }) => isWaiting(job, schedule));
  const runs = {
    job: job.id,
    plan: { id: job.plan.id, nextAt: nextRunAt(job, members, now), plannedAt: now },
    owed: Object.fromEntries(waiting.map(({ vm, schedule }) => [vm, schedule.nextAt])),
    last: {
      dueAt: job.plan.nextAt,
      endedAt: now,
      backedUp: count('backedUp'),
      failed: failures.length,
      unfinished: count('unfinished'),
    },
  };
  return { runs, failures };
}

export function summaryText({ backedUp, failed, unfinished }: JobSummary): string {
  const total = backedUp + failed + unfinished;
  return [
    `${backedUp} of ${counted(total, 'VM')} backed up`,
    ...(failed > 0 ? [`${failed} failed`] : []),
    ...(unfinished > 0 ? [`${unfinished} not finished`] : []),
  ].join(', ');
}

export function selectionText({ tag, project }: Pick<Job, 'tag' | 'project'>): string {
  const parts = [project && `of project ${project}`, tag && `with the tag ${tag}`].filter(Boolean);
  return parts.length === 0 ? 'all VMs' : `the VMs ${parts.join(' ')}`;
}
