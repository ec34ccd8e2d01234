// Snapshots as lists show them: with their VM, their space and their expiry.

import type { VmId } from '../../../model/ids.ts';
import { snapshotWarningMs } from '../../../model/settings/settings.ts';
import type { VmSnapshot } from '../../../model/vm/vm.ts';
import type { ListedSnapshot } from '../../../schema/vm/snapshots.ts';
import type { VmView } from '../../../storage/api/storage.ts';
import type { HostContext } from '../../context/host.ts';
import { type Measured, snapshotBytes } from '../../services/space/totals.ts';

/** A backup or an outage may delay an expiry for this long before the status warns. */
const overdueAfterMs = 86_400_000;

/** The oldest first. */
export function listedSnapshots(
  context: HostContext,
  { vm, name: vmName, spec }: VmView,
  measured: Measured,
): ListedSnapshot[] {
  const nowMs = context.clock.wallTime();
  return (spec.snapshots ?? []).map((snapshot) => {
    const expiry = context.runner.snapshots.expiries.stateOf(vm, snapshot.id);
    return {
      ...snapshot,
      vm,
      vmName,
      project: spec.project ?? null,
      ageMs: Math.max(0, Math.floor(nowMs - snapshot.createdAtMs)),
      usedBytes: snapshotBytes(vm, spec, snapshot.id, measured),
      expiresInMs: expiry && Math.max(0, expiry.leftMs),
      ...(expiry?.obstacle && { keptFor: expiry.obstacle }),
      isOld: isForgotten(context, vm, snapshot),
    };
  });
}

/** Whether the status warns of it. The recovery points of a standby VM remove themselves. */
export function isForgotten(context: HostContext, vm: VmId, snapshot: VmSnapshot): boolean {
  const { settings, storage, runner, clock } = context;
  const limitMs = snapshotWarningMs(settings);
  if (limitMs === 0 || snapshot.state !== 'ready' || snapshot.restore !== undefined) return false;
  if (storage.vm(vm)?.spec.standby !== undefined) return false;
  const expiry = runner.snapshots.expiries.stateOf(vm, snapshot.id);
  if (expiry === null) return clock.wallTime() - snapshot.createdAtMs > limitMs;
  return expiry.obstacle === null && expiry.leftMs < -overdueAfterMs;
}
