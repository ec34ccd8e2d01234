// The recovery points of a standby VM. Each is a snapshot that was taken after a backup had been applied in full.

import { assertWhole, lackText, mayLackOn } from '../backup/losses.ts';
import { HoldfastError } from '../errors.ts';
import { advise, option } from '../facts/action.ts';
import { withRevertBegun } from '../snapshots/edits.ts';
import { withNextGeneration } from '../vm/generation.ts';
import { type RecoveryPoint } from '../vm/standby-mark.ts';
import type { VmSnapshot, VmSpec } from '../vm/vm.ts';
import { standbyOf } from './standby.ts';

/** With `maxRecoveryPoints`, this leaves free snapshots for an update. */
const maxFullerPoints = 4;

/** `snapshot` is null while only the present disks have it. */
export type KeptPoint = RecoveryPoint & { readonly snapshot: string | null };

/** The oldest first. */
export function recoveryPoints({ snapshots = [], standby }: VmSpec): KeptPoint[] {
  const kept = snapshots.flatMap(({ name, state, recovery }) =>
    recovery && (state === 'ready' || state === 'reverting') ? { ...recovery, snapshot: name } : [],
  );
  const at = standby?.at;
  return at && at.backup !== kept.at(-1)?.backup ? [...kept, { ...at, snapshot: null }] : kept;
}

const lackedBytes = ({ lacks }: RecoveryPoint): number => lacks?.bytes ?? 0;

/** The points that lack less than every later one, the most complete first. They may have the last copy of a block, so no
 * later point displaces them. `points` are oldest first. */
export function fullerPoints<Point extends RecoveryPoint>(points: readonly Point[]): Point[] {
  const isFuller = (point: Point, at: number): boolean =>
    points.slice(at + 1).every((later) => lackedBytes(later) > lackedBytes(point));
  return points.slice(0, -1).filter(isFuller).slice(0, maxFullerPoints);
}

/** The sentences for whoever uses this point: what it lacks, and which of `points` has more. None if it is whole. */
export function lacksOfPoint(point: RecoveryPoint, points: readonly RecoveryPoint[]): string[] {
  if (point.lacks === undefined) return [];
  const leastBytes = Math.min(...points.map(lackedBytes));
  const best = points.findLast((one) => lackedBytes(one) === leastBytes);
  const own = `Recovery point ${point.backup} ${lackText(point.lacks)}`;
  if (best === undefined || leastBytes >= point.lacks.bytes) return [own];
  return [own, `Recovery point ${best.backup} ${leastBytes === 0 ? 'is whole' : 'lacks less'}`];
}

/** For a promotion or a test that has not been told to accept zeros. */
export function assertWholePoint(point: RecoveryPoint, points: readonly RecoveryPoint[]): void {
  const whole = points.findLast(({ lacks }) => lacks === undefined);
  const other = whole ? ` Or choose a whole one: \`--at ${whole.backup}\`.` : '';
  const hint = advise`To accept zeros in the place of those blocks, give ${option('salvage', '--salvage')}.${other}`;
  assertWhole(`Recovery point ${point.backup}`, point.lacks, hint);
}

/** For whoever reads a snapshot, which may be a recovery point. Without `disk`, all its disks are read. */
export function assertWholeSnapshot({ name, recovery }: VmSnapshot, disk?: string): void {
  if (disk !== undefined && !mayLackOn(recovery?.lacks, disk)) return;
  const hint = advise`Use an earlier snapshot. To accept zeros in the place of those blocks, clone it with ${option('skipUnreadable', '--skip-unreadable')}.`;
  assertWhole(`Snapshot ${name}`, recovery?.lacks, hint);
}

/** `lacksOfPoint` for the newest of these points, as one text; null if that is whole. */
export function incompleteText(points: readonly RecoveryPoint[]): string | null {
  const newest = points.at(-1);
  return newest?.lacks === undefined ? null : lacksOfPoint(newest, points).join('. ');
}

/** Whether an update has left its snapshot to take, or old points to remove. A VM that was just demoted is left alone, and so are
 * the snapshots with a `needed` id. */
export function isUnfinished(vm: string, spec: VmSpec, needed: readonly number[]): boolean {
  const { at, keep } = standbyOf(spec);
  const points = recoveryPoints(spec);
  const fuller = fullerPoints(points);
  const isNeeded = ({ snapshot }: KeptPoint) =>
    spec.snapshots?.some(({ id, name }) => name === snapshot && needed.includes(id));
  const hasOld = points
    .slice(0, -keep)
    .some((point) => !fuller.includes(point) && !isNeeded(point));
  return at !== null && at.vm !== vm && (hasOld || points.at(-1)?.snapshot === null);
}

export function withContent(spec: VmSpec, at: RecoveryPoint | null): VmSpec {
  return { ...spec, standby: { ...standbyOf(spec), at } };
}

/** The snapshot to which a promotion at this backup reverts; null if the present disks have that content. */
export function snapshotFor(spec: VmSpec, backup: string): string | null {
  if (standbyOf(spec).at?.backup === backup) return null;
  const point = recoveryPoints(spec).findLast((one) => one.backup === backup);
  if (point !== undefined) return point.snapshot;
  throw new HoldfastError('unknown-object', `VM ${spec.name} has no recovery point ${backup}`, {
    hint: `\`holdfast standby show ${spec.name}\` lists them.`,
  });
}

/** The commit point of a promotion. It may be applied twice. */
export function withPromotion(before: VmSpec, backup: string): VmSpec {
  if (before.standby === undefined) return before;
  const snapshot = snapshotFor(before, backup);
  const { standby: _, ...spec } =
    snapshot === null ? before : withRevertBegun(before, snapshot, true);
  return snapshot !== null || spec.generation === undefined ? spec : withNextGeneration(spec);
}

/** The id of the backup, unless a snapshot that was given up still has that name. */
export function pointName(
  { snapshots = [] }: VmSpec,
  { backup }: RecoveryPoint,
  id: number,
): string {
  return snapshots.some(({ name }) => name === backup) ? `${backup}-${id}` : backup;
}

/** Gives up all but the newest recovery points and the `fullerPoints`, and resumes the removals that a full device has stopped. While the
 * snapshot with the id `read` is being read, the points up to it stay, and the newest. So do the `needed` ones. */
export function withOldPointsRemoving(
  spec: VmSpec,
  read?: number,
  needed: readonly number[] = [],
): VmSpec {
  const ready =
    spec.snapshots?.filter(({ recovery, state }) => recovery && state === 'ready') ?? [];
  const old =
    read === undefined
      ? ready.slice(0, -standbyOf(spec).keep)
      : ready.slice(0, -1).filter(({ id }) => id > read);
  const fuller = fullerPoints(recoveryPoints(spec)).map(({ snapshot }) => snapshot);
  const snapshots = spec.snapshots?.map((one) => {
    const { stopped: _, ...resumed } = one;
    if (old.includes(one) && !fuller.includes(one.name) && !needed.includes(one.id))
      return { ...one, state: 'removing' as const };
    return one.recovery ? resumed : one;
  });
  return snapshots === undefined ? spec : { ...spec, snapshots };
}
