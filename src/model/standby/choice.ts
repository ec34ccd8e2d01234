// Which backup a standby VM applies next.

import type { LabelledBackup } from '../backup/backup.ts';
import { type Handover, isFollowed, lastHandover } from '../backup/handover.ts';
import type { VmSpec } from '../vm/vm.ts';
import { recoveryPoints } from './recovery-points.ts';
import { originOf, standbyOf } from './standby.ts';

/** A recovery point from a clock that is further ahead would seem fresh, and keep the later backups out. */
const maxLeadMs = 5 * 60_000;

/** What a repository had at the wall-clock time `now`. */
export interface Listing {
  /** By origin, the oldest first. */
  readonly backups: ReadonlyMap<string, readonly LabelledBackup[]>;
  readonly handovers: readonly Handover[];
  readonly now: number;
}

export interface Choice {
  readonly backup: LabelledBackup | null;
  /** Why a newer one is passed over. */
  readonly problem: string | null;
}

export function newestOf({ backups, handovers, now }: Listing, origin: string): Choice {
  const last = lastHandover(handovers, origin);
  // The backup that was handed over precedes those of its receiver, whatever the two clocks say.
  const rank = ({ id }: LabelledBackup): number => (id === last?.backup ? 0 : 1);
  const followed = (backups.get(origin) ?? [])
    .filter((one) => isFollowed(last, one))
    .sort((a, b) => rank(a) - rank(b));
  const backup =
    followed.findLast((one) => !one.damaged && one.createdAt <= now + maxLeadMs) ?? null;
  const newest = followed.at(-1) ?? null;
  if (newest === null || newest === backup) return { backup, problem: null };
  const why = newest.damaged
    ? 'is damaged'
    : 'is dated in the future; check the clocks of both clusters';
  return { backup, problem: `Backup ${newest.id} ${why}` };
}

export function nextBackup(listing: Listing, vm: string, spec: VmSpec): Choice {
  const origin = originOf(vm, spec);
  const last = lastHandover(listing.handovers, origin);
  // Nobody has taken over from this copy, so it has the newest data.
  if ((last?.vm ?? origin) === vm || standbyOf(spec).demoting !== undefined)
    return { backup: null, problem: null };
  if (!listing.backups.has(origin))
    return { backup: null, problem: 'The repository has no backup of it' };
  const { backup, problem } = newestOf(listing, origin);
  const point = recoveryPoints(spec).at(-1);
  if (backup === null || backup.id === standbyOf(spec).at?.backup) return { backup: null, problem };
  const isStepBack =
    point !== undefined &&
    point.backup !== last?.backup &&
    isFollowed(last, { ...backup, ...point, id: point.backup }) &&
    (point.createdAt > backup.createdAt || backup.id === last?.backup);
  return { backup: isStepBack ? null : backup, problem };
}
