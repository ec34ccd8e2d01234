// Which backups of one VM a retention policy gives up.

import {
  dateOf,
  minuteMs,
  minutesPerDay,
  utc,
  weekdayOf,
  type Zone,
} from '../calendar/local-time.ts';
import type { Backup, Retention } from './backup.ts';

type Candidate = Pick<
  Backup,
  'createdAt' | 'damaged' | 'lacks' | 'disks' | 'missingDisks' | 'pinned'
>;

/** `hour` is the instant at which the local hour began, because a change of the clocks repeats an hour. */
type Place = { readonly index: number; readonly hour: number; readonly day: number };

/** For each rule, the period that a backup falls into. */
const periods: Record<keyof Retention, (place: Place) => number> = {
  last: ({ index }) => index,
  hourly: ({ hour }) => hour,
  daily: ({ day }) => day,
  weekly: ({ day }) => day - weekdayOf(day),
  monthly: ({ day }) => day - dateOf(day).day,
  yearly: ({ day }) => dateOf(day).year,
};

/** Whether it needs the feature `retentionPeriods`. A host that ignored those rules would remove too much. */
export const hasNewPeriods = (keep?: Retention): boolean =>
  (keep?.hourly ?? keep?.yearly) !== undefined;

/** `all` are oldest first. A damaged backup never displaces an intact one, nor does one that lacks blocks displace a
 * whole one, nor one that misses a disk those that have it. A pinned one stays, and displaces none. Without a rule,
 * nothing expires. */
export function expiredBackups<One extends Candidate>(
  all: readonly One[],
  keep: Retention,
  zone: Zone = utc,
): One[] {
  const backups = all.filter(({ pinned }) => !pinned);
  const intact = backups.filter(({ damaged }) => !damaged);
  const whole = intact.filter(({ lacks }) => lacks === undefined);
  const missed = [...new Set(backups.flatMap(({ missingDisks = [] }) => missingDisks))];
  const series = [backups, intact, whole].flatMap((some) => [
    some,
    ...missed.map((disk) => some.filter(({ disks }) => disks.some(({ name }) => name === disk))),
  ]);
  const kept = new Set(series.flatMap((some) => keptOf(some, keep, zone)));
  return kept.size === 0 ? [] : backups.filter((backup) => !kept.has(backup));
}

function keptOf<One extends Candidate>(
  backups: readonly One[],
  keep: Retention,
  zone: Zone,
): One[] {
  const dated = backups.map((one, index) => {
    const minute = Math.floor(one.createdAt / minuteMs);
    const local = zone(minute);
    return { one, index, hour: minute - (local % 60), day: Math.floor(local / minutesPerDay) };
  });
  return Object.entries(periods).flatMap(([rule, periodOf]) => {
    // From the newest back, because a clock that was corrected returns to earlier days.
    const newest = new Map<number, One>();
    for (const place of dated.toReversed()) {
      if (!newest.has(periodOf(place))) newest.set(periodOf(place), place.one);
    }
    return [...newest.values()].slice(0, keep[rule as keyof Retention] ?? 0);
  });
}
