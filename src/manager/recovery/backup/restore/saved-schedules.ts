// A backup keeps its VM's schedules, and a restore brings them back paused: their repositories may not exist in this
// cluster, and their paths come from an untrusted file. The jobs that covered the VM are saved with them, for a promotion.

import type { BackupDetail } from '../../../../model/backup/backup.ts';
import { jobNameOf } from '../../../../model/backup/job.ts';
import { isRepositoryName } from '../../../../model/backup/named-repository.ts';
import { hasNewPeriods } from '../../../../model/backup/retention.ts';
import {
  planFrom,
  type Schedule,
  type ScheduleSettings,
  scheduleLimits,
} from '../../../../model/backup/schedule.ts';
import { parseCalendar } from '../../../../model/calendar/calendar.ts';
import { asHoldfastError } from '../../../../model/errors.ts';
import type { VmId } from '../../../../model/ids.ts';
import { labelRule } from '../../../../model/names.ts';
import { jobSchedulesOf } from '../../../services/records/backup-jobs.ts';
import { changeSchedule, ownSchedules } from '../../../services/records/backup-schedules.ts';
import type { ManagerContext } from '../../../shared-context.ts';

type Definition = ScheduleSettings & Pick<Schedule, 'name' | 'repositoryId'>;

const progressKeys: Record<Exclude<keyof Schedule, keyof Definition>, true> = {
  nextAt: true,
  plannedAt: true,
  missedAt: true,
  running: true,
  last: true,
  lastSuccessAt: true,
  paused: true,
  checkedAt: true,
  retry: true,
  unsettledOn: true,
  settledAt: true,
  extraUntil: true,
  job: true,
};

export interface SavedSchedules {
  readonly valid: readonly Definition[];
  /** The jobs among them, by the name that each has as a schedule. */
  readonly jobs?: Readonly<Record<string, string>>;
  /** The VM had others, which the backup lacks or this release cannot read. */
  readonly isIncomplete: boolean;
}

/** For the key `backupSchedules` of a backup's definition. */
export function schedulesToSave(context: ManagerContext, vm: VmId): object[] {
  const own = ownSchedules(context, [vm]).map(({ schedule }) => schedule);
  const jobs = jobSchedulesOf(context, vm).sort(
    (a, b) => Number('paused' in a) - Number('paused' in b),
  );
  return [...own, ...jobs.slice(0, scheduleLimits.maxPerVm)].map((schedule) =>
    Object.fromEntries(Object.entries(schedule).filter(([key]) => !(key in progressKeys))),
  );
}

export function savedSchedulesOf(
  { backup, definition }: BackupDetail,
  isSchedule: (settings: unknown) => boolean,
): SavedSchedules {
  const { backupSchedules: saved } = definition as { readonly backupSchedules?: unknown };
  if (!Array.isArray(saved)) return { valid: [], isIncomplete: backup.schedule !== null };
  return validSchedules(saved, isSchedule);
}

export function validSchedules(
  saved: readonly unknown[],
  isSchedule: (settings: unknown) => boolean,
): SavedSchedules {
  const readable = saved
    .slice(0, 2 * scheduleLimits.maxPerVm)
    .filter((one: unknown): one is Definition => {
      const { name, repositoryId, ...settings } = (one ?? {}) as Record<string, unknown>;
      return (
        typeof name === 'string' &&
        labelRule.allows(jobNameOf(name) ?? name) &&
        typeof repositoryId === 'string' &&
        isSchedule(settings)
      );
    });
  const taken = new Set(readable.map(({ name }) => name));
  const jobs: Record<string, string> = {};
  const valid = readable.map((one) => {
    const job = jobNameOf(one.name);
    if (job === null) return one;
    let name = job;
    for (let count = 2; taken.has(name); count += 1) name = `${job.slice(0, 50)}-${count}`;
    taken.add(name);
    jobs[name] = job;
    return { ...one, name };
  });
  return { valid, jobs, isIncomplete: valid.length < saved.length };
}

/** For jobs that are restored after the VM, whose notes must not call them missing. */
export function withoutJobs(
  saved: SavedSchedules,
  jobs: ReadonlyMap<string, unknown>,
): SavedSchedules {
  return { ...saved, valid: saved.valid.filter(({ name }) => !jobs.has(saved.jobs?.[name] ?? '')) };
}

/** Returns the notes for the user. It never rejects, because the VM exists by now. */
export async function restoreSchedules(
  context: ManagerContext,
  { vm, name }: { readonly vm: VmId; readonly name: string },
  { valid, jobs = {}, isIncomplete }: SavedSchedules,
): Promise<string[]> {
  const setAgain = `set it again with \`holdfast backup schedule set ${name}\``;
  const notes = isIncomplete
    ? [`It had a backup schedule that cannot be restored; ${setAgain}`]
    : [];
  const covering = jobSchedulesOf(context, vm).flatMap(({ job }) => job?.name ?? []);
  notes.push(...covering.map((job) => `Backup job ${job} covers it`));
  for (const schedule of valid) {
    const job = Object.hasOwn(jobs, schedule.name) ? jobs[schedule.name] : undefined;
    if (job !== undefined) {
      const former = `Backup job ${job} (${schedule.calendar}, to ${schedule.repository})`;
      if (!covering.includes(job))
        notes.push(`${former} covered the original, but does not cover it`);
      continue;
    }
    const repository = repositoryHere(context, schedule);
    const subject = `Its backup schedule ${schedule.name} (${schedule.calendar}, to ${repository})`;
    try {
      for (const calendar of [schedule.verify, schedule.test])
        if (calendar) parseCalendar(calendar);
      if ([schedule.keep, schedule.copyKeep].some(hasNewPeriods))
        context.upgrade.require('retentionPeriods');
      await changeSchedule(context, vm, schedule.name, () => ({
        ...schedule,
        repository,
        ...planFrom(schedule, context.clock.wallTime()),
        paused: 'it was restored from a backup',
        running: null,
        last: null,
        lastSuccessAt: null,
      }));
      notes.push(
        `${subject} is paused; resume it with \`holdfast backup schedule resume ${name} ${schedule.name}\``,
      );
    } catch (error) {
      notes.push(`${subject} was not restored (${asHoldfastError(error).message}); ${setAgain}`);
    }
  }
  return notes;
}

/** This cluster may have given the schedule's repository another name. */
function repositoryHere(
  { settings }: ManagerContext,
  { repository, repositoryId }: Definition,
): string {
  const names = [...settings.all('backupRepository')].flatMap(([name, { id }]) =>
    id === repositoryId ? name : [],
  );
  return isRepositoryName(repository) && !names.includes(repository)
    ? (names[0] ?? repository)
    : repository;
}
