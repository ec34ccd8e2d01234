// Decides every kill of a guest that no user has asked for, and that is not fencing. A guest that cannot go on is killed at
// once. One that might is killed only on the order of HA's master, which gives it only if it will restart the VM.

import { HoldfastError } from '../model/errors.ts';
import type { Epoch, VmId } from '../model/ids.ts';
import { roughDuration } from '../model/text/rough-duration.ts';
import { mayWaitForCeph } from './ceph/stall.ts';
import type { RunnerContext } from './context.ts';
import type { LocalVm, LocalVms } from './local-vms.ts';
import type { Kill, Teardown } from './teardown.ts';

/** Kills a guest that cannot go on. */
export function killUnable(
  teardown: Teardown,
  entry: LocalVm,
  cause: 'halted' | 'storage',
  evidence: string,
): void {
  teardown.kill(entry, { cause, evidence });
}

/** Kills a guest as if it had crashed, if it is still hung or failing. Throws `conflict` if it is not. */
export async function killOnOrder(
  context: RunnerContext,
  { vms, teardown }: { readonly vms: LocalVms; readonly teardown: Teardown },
  vm: VmId,
  epoch: Epoch,
): Promise<void> {
  const entry = vms.get(vm);
  const verdict = entry?.epoch === epoch ? await verdictOn(context, entry) : null;
  if (entry === undefined || verdict === null || vms.isClosed || !entry.life.is('running')) {
    throw new HoldfastError('conflict', `VM ${entry?.name ?? vm} is not hung on this host`);
  }
  context.probe.reached({
    at: verdict.cause === 'hung' ? 'guest.hung' : 'guest.failing',
    vm,
    epoch,
  });
  entry.hang.stop();
  teardown.kill(entry, verdict);
}

/** The order may be older than a change of the VM's rules, or than a stall. */
async function verdictOn(context: RunnerContext, entry: LocalVm): Promise<Kill | null> {
  if (await mayWaitForCeph(context, entry)) return null;
  const { storage } = context;
  const { service, hang, guest, vm } = entry;
  if (storage.vm(vm)?.spec.protected === false) return null;
  if (service.isRestartDue) {
    const time = roughDuration(service.failedForMs ?? 0);
    return { cause: 'failing', evidence: `its service check keeps failing, for ${time} now` };
  }
  if (!(await hang.isStillHung())) return null;
  if (storage.vm(vm)?.spec.whenHung === 'leave' && !hang.isDownAfterPanic) return null;
  if (guest === null || guest.stalls.current.length > 0) return null;
  return { cause: 'hung', evidence: `its guest is hung: ${hang.evidence}` };
}
