// Gives a promoted VM a schedule that backs it up to the repository that it has followed.

import { hasNewPeriods } from '../../../../model/backup/retention.ts';
import { planFrom, type Schedule } from '../../../../model/backup/schedule.ts';
import { parseCalendar, runsPerDay } from '../../../../model/calendar/calendar.ts';
import type { Standby } from '../../../../model/vm/standby-mark.ts';
import type { VmView } from '../../../../storage/api/storage.ts';
import { jobSchedulesOf } from '../../../services/records/backup-jobs.ts';
import { changeSchedule, ownSchedules } from '../../../services/records/backup-schedules.ts';
import { namedAddress } from '../../../services/records/ownership.ts';
import type { ManagerContext } from '../../../shared-context.ts';
import {
  restoreSchedules,
  type SavedSchedules,
  validSchedules,
} from '../../backup/restore/saved-schedules.ts';

export type IsSchedule = (settings: unknown) => boolean;

const fallback = { name: 'standby', calendar: 'hourly', keep: { last: 24 } };

/** The original may have reached the repository through a copy, or under another id. Its most frequent schedule is kept up. */
function standInFor(
  saved: SavedSchedules['valid'],
  repositoryId: string,
): Pick<Schedule, 'name' | 'calendar' | 'keep'> {
  const runsADay = ({ calendar }: { calendar: string }): number =>
    runsPerDay(parseCalendar(calendar));
  const same = saved.filter((one) => one.repositoryId === repositoryId);
  const [first] = (same.length > 0 ? same : saved).toSorted((a, b) => runsADay(b) - runsADay(a));
  if (first === undefined) return fallback;
  const keep = same.length > 0 ? first.keep : (first.copyKeep ?? first.keep);
  return { name: fallback.name, calendar: first.calendar, ...(keep && { keep }) };
}

/** A VM that has run here before keeps its own schedules and jobs, and gets one more if none of them writes to the
 * repository. Returns notes for the user. */
export async function takeOverSchedules(
  context: ManagerContext,
  view: VmView,
  { repository, schedules, at }: Standby,
  isSchedule: IsSchedule,
): Promise<string[]> {
  const now = context.clock.wallTime();
  const jobs = jobSchedulesOf(context, view.vm).filter(({ last }) => last !== null);
  const own = [...ownSchedules(context, [view.vm]), ...jobs.map((schedule) => ({ schedule }))];
  for (const { schedule } of own)
    await changeSchedule(
      context,
      view.vm,
      schedule.name,
      (it) => it && { ...it, ...planFrom(it, now) },
    );
  const { id: repositoryId } = namedAddress(context, repository);
  const reachesIt = ({
    schedule: { paused, copyTo, repositoryId: id },
  }: (typeof own)[number]): boolean =>
    paused === undefined && (id === repositoryId || copyTo === repository);
  if (own.some(reachesIt) || at?.vm === view.vm) return [];
  if (repositoryId === undefined)
    return [`It is not backed up: there is no repository ${repository}`];
  const saved = validSchedules(Array.isArray(schedules) ? schedules : [], isSchedule);
  const same = own.length > 0 ? [] : saved.valid.filter((one) => one.repositoryId === repositoryId);
  const notes: string[] = [];
  // Key files and the targets of copies belong to the other cluster.
  const wanted = same.map(
    ({ keyFile: _keyFile, copyTo, copyKeep: _copyKeep, copyUnencrypted: _plain, ...rest }) => {
      if (copyTo !== undefined)
        notes.push(`Its schedule ${rest.name} no longer copies to ${copyTo}`);
      return rest;
    },
  );
  for (const { keep, ...rest } of wanted.length > 0
    ? wanted
    : [standInFor(saved.valid, repositoryId)]) {
    const keepsAll = hasNewPeriods(keep) && !context.upgrade.has('retentionPeriods');
    if (keepsAll)
      notes.push(
        `Its schedule ${rest.name} keeps all backups, because the upgrade of this cluster is not finished`,
      );
    const settings = { ...rest, ...(keep && !keepsAll && { keep }) };
    const progress = {
      ...planFrom({ ...settings, repository }, now),
      running: null,
      last: null,
      lastSuccessAt: null,
    };
    await changeSchedule(context, view.vm, settings.name, () => ({
      ...settings,
      repository,
      repositoryId,
      ...progress,
    }));
    notes.push(`Schedule ${settings.name} backs it up to ${repository}: ${settings.calendar}`);
  }
  if (own.length > 0) return notes;
  const valid = saved.valid.filter(
    (one) => !same.includes(one) && (same.length > 0 || one.name !== fallback.name),
  );
  return [...notes, ...(await restoreSchedules(context, view, { ...saved, valid }))];
}
