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

type Candidate = Pick<Backup, 'createdAt' | 'damaged' | 'lacks' | 'disks' | 'missingDisks'>;

/** For each rule, the period that a backup of this local day falls into. */
const periods: Record<keyof Retention, (day: number, index: number) => number> = {
  last: (_day, index) => index,
  daily: (day) => day,
  weekly: (day) => day - weekdayOf(day),
  monthly: (day) => day - dateOf(day).day,
};

/** `backups` are oldest first. A damaged backup never displaces an intact one, nor does one that lacks blocks displace a
 * whole one, nor one that misses a disk those that have it. Without a rule, nothing expires. */
export function expiredBackups<One extends Candidate>(
  backups: readonly One[],
  keep: Retention,
  zone: Zone = utc,
): One[] {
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
  const dated = backups.map((one) => ({
    one,
    day: Math.floor(zone(Math.floor(one.createdAt / minuteMs)) / minutesPerDay),
  }));
  return Object.entries(periods).flatMap(([rule, periodOf]) => {
    // From the newest back, because a clock that was corrected returns to earlier days.
    const newest = new Map<number, One>();
    for (const [index, { one, day }] of dated.toReversed().entries()) {
      if (!newest.has(periodOf(day, index))) newest.set(periodOf(day, index), one);
    }
    return [...newest.values()].slice(0, keep[rule as keyof Retention] ?? 0);
  });
}
