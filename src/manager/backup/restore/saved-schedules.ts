// A backup keeps its VM's schedules, and a restore brings them back paused: their repositories may not exist in this
// cluster, and their paths come from an untrusted file.

import type { BackupDetail } from '../../../model/backup/backup.ts';
import {
  planFrom,
  type Schedule,
  type ScheduleSettings,
  scheduleLimits,
} from '../../../model/backup/schedule.ts';
import { parseCalendar } from '../../../model/calendar/calendar.ts';
import { asHoldfastError } from '../../../model/errors.ts';
import type { VmId } from '../../../model/ids.ts';
import { labelRule } from '../../../model/names.ts';
import type { ManagerContext } from '../../context/manager.ts';
import { changeSchedule, readSchedules } from '../schedules/records.ts';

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
};

export interface SavedSchedules {
  readonly valid: readonly Definition[];
  /** The VM had others, which the backup lacks or this release cannot read. */
  readonly isIncomplete: boolean;
}

/** For the key `backupSchedules` of a backup's definition. */
export function schedulesToSave(context: ManagerContext, vm: VmId): object[] {
  return readSchedules(context, [vm]).map(({ schedule }) =>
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
  const valid = saved
    .slice(0, scheduleLimits.maxPerVm)
    .filter((one: unknown): one is Definition => {
      const { name, repositoryId, ...settings } = (one ?? {}) as Record<string, unknown>;
      return (
        typeof name === 'string' &&
        labelRule.allows(name) &&
        typeof repositoryId === 'string' &&
        isSchedule(settings)
      );
    });
  return { valid, isIncomplete: valid.length < saved.length };
}

/** Returns the notes for the user. It never rejects, because the VM exists by now. */
export async function restoreSchedules(
  context: ManagerContext,
  { vm, name }: { readonly vm: VmId; readonly name: string },
  { valid, isIncomplete }: SavedSchedules,
): Promise<string[]> {
  const setAgain = `set it again with \`holdfast backup schedule set ${name}\``;
  const notes = isIncomplete
    ? [`It had a backup schedule that cannot be restored; ${setAgain}`]
    : [];
  for (const schedule of valid) {
    const subject = `Its backup schedule ${schedule.name} (${schedule.calendar}, to ${schedule.repository})`;
    try {
      context.upgrade.require('A paused backup schedule');
      for (const calendar of [schedule.verify, schedule.test])
        if (calendar) parseCalendar(calendar);
      await changeSchedule(context, vm, schedule.name, () => ({
        ...schedule,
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
