// The cheap invariants, asserted in production wherever a guest is about to run. None can fail unless
// Holdfast has a bug. Then only that VM fails: its start is torn down, or its paused guest is killed.

import { aboutVm, HoldfastError } from '../model/errors.ts';
import type { VmId } from '../model/ids.ts';
import type { RunnerContext } from './context.ts';
import type { LocalVm, LocalVms } from './local-vms.ts';

/** A host has at most one guest of a VM. Call this before an entry is added. */
export function assertNoEntry(context: RunnerContext, vms: LocalVms, vm: VmId): void {
  const entry = vms.get(vm);
  if (entry !== undefined) fail(context, entry, 'it is started a second time on this host');
}

/** A guest runs only under its VM's newest lock, and no longer than the lease. Await nothing between this call and
 * passing the deadline to the guest. */
export function assertMayRun(context: RunnerContext, entry: LocalVm, deadlineMs: number): void {
  const { storage, clock } = context;
  const { vm, epoch } = entry;
  if (storage.heldEpoch(vm) !== epoch) {
    fail(context, entry, `this host does not hold its lock of epoch ${epoch}`);
  }
  const newest = storage.vm(vm)?.lock.epoch ?? epoch;
  if (newest > epoch) fail(context, entry, `its epoch goes back from ${newest} to ${epoch}`);
  // The lease may have run out since the caller read it. The deadline has then passed too, and the guard enforces it.
  if (deadlineMs > (storage.leaseDeadline(vm) ?? clock.now())) {
    fail(context, entry, 'its guest would outlast its lease');
  }
}

/** Tests recognise `isAssertion` in the log, and fail. */
function fail({ log }: RunnerContext, { vm, name }: LocalVm, what: string): never {
  const error = new HoldfastError('internal', aboutVm(name, `assertion failed: ${what}`));
  log.error(error.message, { vm, isAssertion: true });
  throw error;
}
