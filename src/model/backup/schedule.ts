// A VM's backup schedules as its record keeps them, and the steps of a run. Each step is a compare-and-swap of the whole
// list. See docs/internals/protocols/backup-schedules.md. Times are milliseconds since 1970.

import { nextOccurrence, parseCalendar } from '../calendar/calendar.ts';
import type { HostId } from '../ids.ts';
import type { Retention } from './backup.ts';

/** Not `backup`, which users' own metadata may well have taken. */
export const scheduleService = 'holdfast-backup';
export const schedulesKey = 'schedules';

export const scheduleLimits = {
  maxPerVm: 4,
  /** A run that has not begun this long after its time is missed. */
  missedAfterMs: 3_600_000,
  /** As in cron, a clock that steps back further than this was wrong. */
  clockCorrectionMs: 3 * 3_600_000,
  maxMessageLength: 300,
} as const;

export type ScheduleSettings = {
  readonly calendar: string;
  readonly repository: string;
  readonly keyFile?: string;
  /** Absent: nothing is pruned. */
  readonly keep?: Retention;
  /** The named repository that gets copies after each run. */
  readonly copyTo?: string;
  /** Absent: like `keep`. */
  readonly copyKeep?: Retention;
  /** The copies of encrypted backups may be plain. */
  readonly copyUnencrypted?: boolean;
  /** Calendars. The first run after each occurrence also verifies the schedule's backups, or tests its new one. */
  readonly verify?: string;
  readonly test?: string;
};

/** Host and time identify the run. */
export type ScheduledRun = { readonly host: HostId; readonly startedAt: number };

export type RunResult = ScheduledRun & {
  /** Null: it has failed. */
  readonly backup: string | null;
  /** Why the backup has failed, or else a step after it. */
  readonly error: string | null;
  /** One of the failed steps was a pruning. */
  readonly pruneFailed?: true;
};

export type ScheduleProgress = {
  /** It stays in the past until that run is claimed. */
  readonly nextAt: number;
  /** When `nextAt` was chosen. */
  readonly plannedAt: number;
  /** When a missed run was last reported; null if none was since the last claim. */
  readonly missedAt: number | null;
  readonly running: ScheduledRun | null;
  readonly last: RunResult | null;
  readonly lastSuccessAt: number | null;
  /** When the last run that has passed each check began. */
  readonly checkedAt?: Readonly<Partial<Record<ScheduledCheck, number>>>;
  /** Only in a job, like the next two: the number of the retry that is due or running. */
  readonly retry?: number;
  /** The host that has claimed an attempt, until the steps after its backup have ended too. */
  readonly unsettledOn?: HostId;
  readonly settledAt?: number;
  /** Attempts before this time, the next of the calendar, belong to an *extra run*: one that an operator has begun. Their
   * backups count as made by hand, so that no number of such runs can push older backups out of the retention. */
  readonly extraUntil?: number;
};

export type Schedule = ScheduleSettings &
  ScheduleProgress & {
    readonly name: string;
    readonly repositoryId: string;
    /** Why it does not run, as a clause. */
    readonly paused?: string;
    /** It stands for a job that covers the VM (job.ts). */
    readonly job?: {
      readonly name: string;
      readonly retries: number;
      /** The due time of the job's first run that has not ended. */
      readonly runAt: number;
      /** It waits for its turn in that run, which is no miss. */
      readonly isQueued: boolean;
    };
  };

export type ScheduledCheck = 'verify' | 'test';

/** A check that has failed stays due. */
export function isCheckDue(schedule: Schedule, check: ScheduledCheck, now: number): boolean {
  const calendar = schedule[check];
  const last = schedule.checkedAt?.[check];
  if (calendar === undefined) return false;
  return last === undefined || last > now || nextOccurrence(parseCalendar(calendar), last) <= now;
}

/** Whether it runs more than 12 times in an hour. */
export function isFrequent({ calendar }: Pick<ScheduleSettings, 'calendar'>): boolean {
  const { minutesOfDay } = parseCalendar(calendar);
  return minutesOfDay.some((minute, at) => (minutesOfDay[at + 12] ?? Infinity) - minute < 60);
}

/** The last run of a frequent schedule, if it began in the same period of so many minutes as this one. */
export function runInSamePeriod(
  schedule: Schedule,
  run: ScheduledRun,
  minutes: number,
): RunResult | null {
  const { last } = schedule;
  const periodOf = ({ startedAt }: ScheduledRun): number =>
    Math.floor(startedAt / (minutes * 60_000));
  return last !== null && periodOf(last) === periodOf(run) && isFrequent(schedule) ? last : null;
}

export const isDue = ({ nextAt, paused }: Schedule, now: number): boolean =>
  paused === undefined && nextAt <= now;

export const scheduleStates = ['new', 'ok', 'running', 'failed', 'missed', 'paused'] as const;
export type ScheduleState = (typeof scheduleStates)[number];

const isOverdue = ({ nextAt, paused, job }: Schedule, now: number): boolean =>
  paused === undefined && job?.isQueued !== true && now - nextAt > scheduleLimits.missedAfterMs;

const hasFailed = ({ last }: Schedule): boolean => last !== null && last.error !== null;

export function stateOf(schedule: Schedule, now: number): ScheduleState {
  if (isOverdue(schedule, now)) return 'missed';
  if (schedule.running !== null) return 'running';
  if (schedule.paused !== undefined) return 'paused';
  if (schedule.last === null) return 'new';
  return hasFailed(schedule) ? 'failed' : 'ok';
}

export function nextAfter({ calendar }: ScheduleSettings, time: number): number {
  return nextOccurrence(parseCalendar(calendar), time);
}

export function planFrom(
  settings: ScheduleSettings,
  now: number,
): Pick<Schedule, 'nextAt' | 'plannedAt' | 'missedAt'> {
  return { nextAt: nextAfter(settings, now), plannedAt: now, missedAt: null };
}

export const wasPlannedByFastClock = (
  { plannedAt }: Pick<Schedule, 'plannedAt'>,
  now: number,
): boolean => plannedAt - now > scheduleLimits.clockCorrectionMs;

/** One run stands for all that are due. */
export function claimed(schedule: Schedule, run: ScheduledRun): Schedule {
  const unsettled = schedule.job && { unsettledOn: run.host };
  return { ...schedule, ...planFrom(schedule, run.startedAt), running: run, ...unsettled };
}

/** The time of the first missed run that has not been reported; null if there is none. */
export function unreportedMiss(schedule: Schedule, now: number): number | null {
  const { missedAfterMs } = scheduleLimits;
  const { nextAt, missedAt } = schedule;
  if (!isOverdue(schedule, now)) return null;
  const dueAt = missedAt === null ? nextAt : nextAfter(schedule, missedAt - missedAfterMs);
  return now - dueAt > missedAfterMs ? dueAt : null;
}

export const isSameRun = (a: ScheduledRun | null, b: ScheduledRun): boolean =>
  a?.host === b.host && a.startedAt === b.startedAt;

export const interruption = (run: ScheduledRun): RunResult => ({
  ...run,
  backup: null,
  error: `It was interrupted on ${run.host}`,
});

/** A result also replaces an earlier one of the same run, which another host may have taken for interrupted. */
export function finished(schedule: Schedule, result: RunResult): Schedule {
  const isRunning = isSameRun(schedule.running, result);
  if (!isRunning && !isSameRun(schedule.last, result)) return schedule;
  return {
    ...schedule,
    running: isRunning ? null : schedule.running,
    last: { ...result, error: result.error?.slice(0, scheduleLimits.maxMessageLength) ?? null },
    lastSuccessAt: result.backup === null ? schedule.lastSuccessAt : result.startedAt,
  };
}
