// What keeps a host from handing a guest over, whichever host would take it.

import type { RunningVm } from '../../runner/api.ts';
import type { StuckContext } from './context.ts';

/** Returns a clause about the VM; null if the guest may leave. */
export function obstacleToLeaving(
  { protection, evacuation, isArmed }: StuckContext,
  row: RunningVm,
  nowMs: number,
): string | null {
  const state = protection.of([row.vm]).current.get(row.vm);
  if (state?.protected !== true) return 'it is not protected';
  if (!isArmed()) return 'HA is disarmed';
  if ((state.attempts?.spent ?? 0) >= (state.maxRestarts ?? Number.POSITIVE_INFINITY))
    return 'it has reached its limit of restarts';
  if (row.migratingTo !== undefined) return `it is migrating to ${row.migratingTo}`;
  if (evacuation.hasOffered(row.vm, nowMs))
    return 'HA has tried that, and tries again within 5 min';
  return null;
}
