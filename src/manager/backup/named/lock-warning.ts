// No prune can remove a locked backup, so a frequent schedule and a long lock pile up backups, whatever the schedule keeps.

import { type Calendar, parseCalendar } from '../../../model/calendar/calendar.ts';
import type { ScheduleInfo } from '../schedules/api.ts';

const maxLockedBackups = 1000;
const daysPerMonth = 365.25 / 12;

function runsPerDay({ weekdays, months, days, minutesOfDay }: Calendar): number {
  const share =
    (weekdays.length / 7) * (months.length / 12) * Math.min(1, days.length / daysPerMonth);
  return share * minutesOfDay.length;
}

/** `schedules` are those that write or copy to the repository. */
export function lockWarnings(
  repository: string,
  lockDays: number,
  schedules: readonly Pick<ScheduleInfo, 'vmName' | 'name' | 'calendar'>[],
): string[] {
  const [worst, ...others] = schedules
    .map((one) => ({
      ...one,
      count: Math.round(lockDays * runsPerDay(parseCalendar(one.calendar))),
    }))
    .filter(({ count }) => count > maxLockedBackups)
    .sort((a, b) => b.count - a.count);
  if (worst === undefined) return [];
  const more =
    others.length === 0
      ? ''
      : `, and ${others.length} more will keep over ${maxLockedBackups} each`;
  return [
    `With a lock of ${lockDays === 1 ? '1 day' : `${lockDays} days`}, schedule ${worst.vmName}/${worst.name} will keep about ${worst.count} backups that no prune can remove${more}. Run it less often, or shorten the lock: \`holdfast backup repository set ${repository} --lock-days DAYS\`.`,
  ];
}
