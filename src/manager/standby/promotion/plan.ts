// Decides whether a promotion is safe, and what it loses.

import type { Handover } from '../../../model/backup/handover.ts';
import { HoldfastError } from '../../../model/errors.ts';
import { type KeptPoint, recoveryPoints } from '../../../model/standby/recovery-points.ts';
import { originOf } from '../../../model/standby/standby.ts';
import type { PlanRequest, PromotionPlan } from '../../../schema/standby/promotion.ts';
import type { VmView } from '../../../storage/api/storage.ts';
import { takeoverText } from './ownership.ts';

export type Choice = Pick<PlanRequest, 'backup' | 'before'>;

export function chosenPoint(
  points: readonly KeptPoint[],
  { backup, before }: Choice,
): KeptPoint | undefined {
  return points.findLast(
    (one) => one.backup === (backup ?? one.backup) && one.createdAt <= (before ?? one.createdAt),
  );
}

export function noPoint(name: string, { backup, before }: Choice): HoldfastError {
  const which =
    (backup ?? before) === undefined ? 'no recovery point yet' : 'no such recovery point';
  return new HoldfastError('unknown-object', `VM ${name} has ${which}`, {
    todo: `\`holdfast standby show ${name}\` lists them.`,
  });
}

export function isOwner({ vm, spec }: VmView, last: Handover | null): boolean {
  return (last?.vm ?? originOf(vm, spec)) === vm;
}

/** For a VM that is no standby, or whose demotion has not made its backup. It has released nothing, and keeps its disks. */
export function planWithoutPoint(
  { vm, name, spec }: VmView,
  successor: Handover | null,
  choice: Choice,
): PromotionPlan {
  const subject = { vm, name, backup: null, createdAt: null };
  if ((choice.backup ?? choice.before) !== undefined && successor !== null)
    return { ...subject, mode: 'impossible', lossMs: null, text: noPoint(name, choice).message };
  if (successor !== null)
    return { ...subject, mode: 'forced', lossMs: null, text: takeoverText(successor) };
  const text = spec.standby
    ? 'its demotion is called off'
    : 'it is no standby VM, and keeps its present disks';
  return { ...subject, mode: 'planned', lossMs: 0, text };
}

/** `last` is a text if the log cannot be used, and says why. */
export function planOf(
  view: VmView,
  last: Handover | null | string,
  choice: Choice,
  now: number,
): PromotionPlan {
  const { vm, name, spec } = view;
  const points = recoveryPoints(spec);
  const point = chosenPoint(points, choice);
  const release = typeof last !== 'string' && last?.kind === 'released' ? last : null;
  const isOwn = typeof last !== 'string' && isOwner(view, last);
  const text = isOwn
    ? 'no other cluster has taken it over'
    : `cluster ${release?.cluster} has released it`;
  if (
    release &&
    (choice.backup ?? release.backup) === release.backup &&
    release.at <= (choice.before ?? release.at)
  )
    return {
      vm,
      name,
      backup: release.backup,
      createdAt: release.at,
      mode: 'planned',
      lossMs: 0,
      text,
    };
  if (point === undefined) {
    const { message } = noPoint(name, choice);
    return {
      vm,
      name,
      backup: null,
      createdAt: null,
      mode: 'impossible',
      lossMs: null,
      text: message,
    };
  }
  const { backup, createdAt } = point;
  const subject = { vm, name, backup, createdAt };
  // The clocks of two clusters differ, and 0 would promise that nothing is lost.
  const lossUntil = (at: number): number => Math.max(1, Math.round(at - createdAt));
  if (release) return { ...subject, mode: 'planned', lossMs: lossUntil(release.at), text };
  if (isOwn)
    return {
      ...subject,
      mode: 'planned',
      lossMs: point === points.at(-1) ? 0 : lossUntil(now),
      text,
    };
  return { ...subject, mode: 'forced', lossMs: lossUntil(now), text: doubtOf(last, point) };
}

function doubtOf(last: Handover | null | string, point: KeptPoint): string {
  if (typeof last === 'string') return last;
  if (last?.kind === 'damaged') return 'its last handover in the repository is damaged';
  return `cluster ${(last ?? point).cluster} has not released it`;
}
