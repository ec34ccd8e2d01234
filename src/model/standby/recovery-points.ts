// The recovery points of a standby VM. Each is a snapshot that was taken after a backup had been applied in full.

import { HoldfastError } from '../errors.ts';
import { withRevertBegun } from '../snapshots/edits.ts';
import { withNextGeneration } from '../vm/generation.ts';
import { type RecoveryPoint } from '../vm/standby-mark.ts';
import type { VmSpec } from '../vm/vm.ts';
import { standbyOf } from './standby.ts';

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

/** Whether an update has left its snapshot to take, or old points to remove. A VM that was just demoted is left alone. */
export function isUnfinished(vm: string, spec: VmSpec): boolean {
  const { at, keep } = standbyOf(spec);
  const points = recoveryPoints(spec);
  return at !== null && at.vm !== vm && (points.length > keep || points.at(-1)?.snapshot === null);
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
  const { standby, ...spec } = before;
  if (standby === undefined) return before;
  const snapshot = snapshotFor(before, backup);
  if (snapshot !== null) return withRevertBegun(spec, snapshot, true);
  return spec.generation === undefined ? spec : withNextGeneration(spec);
}

/** The id of the backup, unless a snapshot that was given up still has that name. */
export function pointName(
  { snapshots = [] }: VmSpec,
  { backup }: RecoveryPoint,
  id: number,
): string {
  return snapshots.some(({ name }) => name === backup) ? `${backup}-${id}` : backup;
}

/** Gives up all but the newest recovery points, and resumes the removals that a full device has stopped. While the
 * snapshot with the id `read` is being read, the points up to it stay, and the newest. */
export function withOldPointsRemoving(spec: VmSpec, read?: number): VmSpec {
  const ready =
    spec.snapshots?.filter(({ recovery, state }) => recovery && state === 'ready') ?? [];
  const old =
    read === undefined
      ? ready.slice(0, -standbyOf(spec).keep)
      : ready.slice(0, -1).filter(({ id }) => id > read);
  const snapshots = spec.snapshots?.map((one) => {
    const { stopped: _, ...resumed } = one;
    if (old.includes(one)) return { ...one, state: 'removing' as const };
    return one.recovery ? resumed : one;
  });
  return snapshots === undefined ? spec : { ...spec, snapshots };
}
