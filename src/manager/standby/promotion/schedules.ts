// Gives a promoted VM a schedule that backs it up to the repository that it has followed.

import { planFrom } from '../../../model/backup/schedule.ts';
import type { Standby } from '../../../model/standby/standby.ts';
import type { VmView } from '../../../storage/api/storage.ts';
import { restoreSchedules, validSchedules } from '../../backup/restore/saved-schedules.ts';
import { changeSchedule, readSchedules } from '../../backup/schedules/records.ts';
import type { ManagerContext } from '../../context/manager.ts';
import { namedAddress } from './ownership.ts';

export type IsSchedule = (settings: unknown) => boolean;

const fallback = { name: 'standby', calendar: 'hourly', keep: { last: 24 } };

/** A VM that has run here before keeps its own schedules. Returns notes for the user. */
export async function takeOverSchedules(
  context: ManagerContext,
  view: VmView,
  { repository, schedules, at }: Standby,
  isSchedule: IsSchedule,
): Promise<string[]> {
  const now = context.clock.wallTime();
  const own = readSchedules(context, [view.vm]);
  for (const { schedule } of own)
    await changeSchedule(
      context,
      view.vm,
      schedule.name,
      (it) => it && { ...it, ...planFrom(it, now) },
    );
  if (own.length > 0 || at?.vm === view.vm) return [];
  const { id: repositoryId } = namedAddress(context, repository);
  if (repositoryId === undefined)
    return [`It is not backed up: there is no repository ${repository}`];
  const saved = validSchedules(Array.isArray(schedules) ? schedules : [], isSchedule);
  const same = saved.valid.filter((one) => one.repositoryId === repositoryId);
  const notes: string[] = [];
  // Key files and the targets of copies belong to the other cluster.
  const wanted = same.map(({ keyFile: _keyFile, copyTo, copyKeep: _copyKeep, ...rest }) => {
    if (copyTo !== undefined) notes.push(`Its schedule ${rest.name} no longer copies to ${copyTo}`);
    return rest;
  });
  for (const settings of wanted.length > 0 ? wanted : [fallback]) {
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
  const valid = saved.valid.filter(
    (one) => !same.includes(one) && (same.length > 0 || one.name !== fallback.name),
  );
  return [...notes, ...(await restoreSchedules(context, view, { ...saved, valid }))];
}
