// A backup job is one schedule for many VMs. Its settings are a cluster setting, and its progress with a VM is in that VM's
// record. Together they make an ordinary `Schedule`, which the scheduler runs like any other.
// See docs/internals/protocols/backup-schedules.md.

import type { VmId } from '../ids.ts';
import { definedOf } from '../json.ts';
import type { VmSpec } from '../vm/vm.ts';
import {
  nextAfter,
  type Schedule,
  type ScheduleProgress,
  type ScheduleSettings,
  scheduleLimits,
} from './schedule.ts';

export const jobLimits = {
  maxJobs: 100,
  maxInBackup: 20,
  maxExclusions: 1000,
  defaultParallel: 4,
  maxParallel: 64,
  defaultRetries: 2,
  maxRetries: 10,
  retryAfterMs: 600_000,
} as const;

/** A new calendar, a resumption and `backup job run` each begin a plan, which overrides the due times of all VMs. */
export type JobPlan = { readonly id: string; readonly nextAt: number; readonly plannedAt: number };

export type StoredJob = {
  /** Random. A later job of the same name inherits no progress. */
  readonly id: string;
  readonly settings: ScheduleSettings;
  readonly repositoryId: string;
  readonly tag?: string;
  readonly project?: string;
  readonly exclude: readonly VmId[];
  readonly parallel: number;
  readonly retries: number;
  readonly isPaused: boolean;
  readonly plan: JobPlan;
  /** See `ScheduleProgress`. */
  readonly extraUntil?: number;
};

/** The counts are of VMs. */
export type JobSummary = {
  readonly dueAt: number;
  readonly endedAt: number;
  readonly backedUp: number;
  readonly failed: number;
  readonly unfinished: number;
};

/** What is written when a run ends. It is a setting of its own, so that it cannot undo a user's change of the job. */
export type JobRuns = {
  readonly job: string;
  /** `nextAt` is the due time of the first run that has not ended. */
  readonly plan: JobPlan;
  /** By VM: the due times that ended runs have left unserved. */
  readonly owed: Readonly<Record<string, number>>;
  readonly last: JobSummary | null;
};

/** `plan` is as the runs so far have left it. */
export type Job = StoredJob &
  Pick<JobRuns, 'owed' | 'last'> & {
    readonly name: string;
    /** When the run after that of `plan.nextAt` is due. */
    readonly followingAt: number;
  };

/** What a VM's record has of a job. */
export type JobProgress = ScheduleProgress & {
  readonly jobId: string;
  readonly planId: string;
  readonly repositoryId: string;
};

const prefix = 'job:';

/** No schedule of a single VM can have such a name, so each prunes only its own backups. */
const scheduleNameOf = (job: string): string => prefix + job;

/** Null: it is the schedule of a single VM. */
export const jobNameOf = (schedule: string): string | null =>
  schedule.startsWith(prefix) ? schedule.slice(prefix.length) : null;

export const progressKeyOf = (job: string): string => `job-${job}`;

export function jobOf(name: string, stored: StoredJob, runs: JobRuns | null): Job {
  const { plan, owed } = runs?.plan.id === stored.plan.id ? runs : { ...stored, owed: {} };
  const last = runs?.job === stored.id ? runs.last : null;
  const followingAt = nextAfter(stored.settings, plan.nextAt);
  return { ...stored, name, plan, owed, last, followingAt };
}

export function selects({ tag, project, exclude }: StoredJob, vm: VmId, spec: VmSpec): boolean {
  return (
    (tag === undefined || spec.tags?.includes(tag) === true) &&
    (project === undefined || spec.project === project) &&
    !exclude.includes(vm)
  );
}

/** A VM that is new to the job, or to its plan, takes part in the first run that has not ended. */
export function scheduleOf(job: Job, vm: VmId, stored: JobProgress | null, now: number): Schedule {
  const { name, settings, repositoryId, plan, retries, isPaused } = job;
  const own = stored?.jobId === job.id ? stored : null;
  const { running = null, last = null, unsettledOn, settledAt } = own ?? {};
  const { lastSuccessAt = null, checkedAt } = own?.repositoryId === repositoryId ? own : {};
  const { nextAt, plannedAt, retry } =
    own?.planId === plan.id
      ? own
      : { ...plan, nextAt: job.owed[vm] ?? plan.nextAt, retry: undefined };
  const { extraUntil = job.extraUntil } = own?.planId === plan.id ? own : {};
  const isQueued = nextAt >= plan.nextAt && now - job.followingAt <= scheduleLimits.missedAfterMs;
  return {
    ...settings,
    name: scheduleNameOf(name),
    repositoryId,
    job: { name, retries, runAt: plan.nextAt, isQueued },
    ...(isPaused && { paused: 'a user has paused it' }),
    nextAt,
    plannedAt,
    missedAt: null,
    running,
    last,
    lastSuccessAt,
    ...definedOf({ checkedAt, retry, unsettledOn, settledAt, extraUntil }),
  };
}

export function progressOf({ id, plan, repositoryId }: Job, schedule: Schedule): JobProgress {
  const { nextAt, plannedAt, missedAt, running, last, lastSuccessAt } = schedule;
  const { checkedAt, retry, unsettledOn, settledAt, extraUntil } = schedule;
  return {
    jobId: id,
    planId: plan.id,
    repositoryId,
    nextAt,
    plannedAt,
    missedAt,
    running,
    last,
    lastSuccessAt,
    ...definedOf({ checkedAt, retry, unsettledOn, settledAt, extraUntil }),
  };
}

/** Ends an attempt, with all steps after its backup. If it has made no backup, it plans a retry before the next run. */
export function settled(schedule: Schedule, now: number): Schedule {
  const { unsettledOn: _, retry = 0, ...rest } = schedule;
  const retryAt = now + jobLimits.retryAfterMs;
  const isRetried =
    rest.last?.backup === null && retry < (rest.job?.retries ?? 0) && retryAt < rest.nextAt;
  return { ...rest, settledAt: now, ...(isRetried && { nextAt: retryAt, retry: retry + 1 }) };
}

/** Whether the summary of a run will tell of the attempt that has begun at this time. */
export const isSummarised = ({ job, paused }: Schedule, startedAt: number): boolean =>
  job !== undefined && paused === undefined && job.runAt <= startedAt;
