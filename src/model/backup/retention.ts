// Which backups of one VM a retention policy gives up.

import type { Backup, Retention } from './backup.ts';

type Candidate = Pick<Backup, 'createdAt' | 'damaged'>;

const dayOf = (ms: number): number => Math.floor(ms / 86_400_000);

/** For each rule, the period that a backup falls into. */
const periods: Record<keyof Retention, (ms: number, index: number) => number | string> = {
  last: (_ms, index) => index,
  daily: dayOf,
  // 1 January 1970 was a Thursday.
  weekly: (ms) => Math.floor((dayOf(ms) + 3) / 7),
  // oxlint-disable-next-line no-restricted-globals -- it formats the given time, and reads no clock
  monthly: (ms) => new Date(ms).toISOString().slice(0, 7),
};

/** `backups` are oldest first. A damaged backup never displaces an intact one. Without a rule, nothing expires. */
export function expiredBackups<One extends Candidate>(
  backups: readonly One[],
  keep: Retention,
): One[] {
  const intact = backups.filter(({ damaged }) => !damaged);
  const kept = new Set([...keptOf(backups, keep), ...keptOf(intact, keep)]);
  return kept.size === 0 ? [] : backups.filter((backup) => !kept.has(backup));
}

function keptOf<One extends Candidate>(backups: readonly One[], keep: Retention): One[] {
  return Object.entries(periods).flatMap(([rule, periodOf]) => {
    const newest = new Map(backups.map((one, index) => [periodOf(one.createdAt, index), one]));
    return [...newest.values()].reverse().slice(0, keep[rule as keyof Retention] ?? 0);
  });
}
