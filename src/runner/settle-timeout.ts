// Decides when a QEMU that keeps failing to end a move, a hold or a merge has had enough time. It answers nothing while it
// is paused or drains a stalled disk, so such a time starts the count afresh.

import { mayWaitForCeph, waitsForCeph } from './ceph/stall.ts';
import type { RunnerContext } from './context.ts';
import type { LocalVm } from './local-vms.ts';

const timeoutMs = 60_000;

/** Returns whether the timeout has passed. Call that after each failed attempt, with `isExcused` if the failure has another known cause. */
export function settleTimeout(context: RunnerContext, entry: LocalVm) {
  let sinceMs = context.clock.now();
  /** Ceph has passed a full probe before the latest attempt. */
  let hasCephAnswered = false;
  return async (isExcused = false): Promise<boolean> => {
    if (!isExcused && entry.guest?.state !== 'paused' && !waitsForCeph(context, entry)) {
      if (context.clock.now() - sinceMs <= timeoutMs) return false;
      if (hasCephAnswered) return true;
      hasCephAnswered = !(await mayWaitForCeph(context, entry));
      if (hasCephAnswered) return false;
    }
    sinceMs = context.clock.now();
    hasCephAnswered = false;
    return false;
  };
}
