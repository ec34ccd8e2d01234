// Which host runs a task about a VM. The answer is advisory: the VM's lock decides, and a task that finds itself on the
// wrong host is placed again.

import type { HostId } from '../../../model/ids.ts';
import type { VmView } from '../../../storage/api/storage.ts';
import type { VmContext } from '../vm/context.ts';
import { assertAccessible } from '../vm/in-use.ts';

export function hostFor(
  context: VmContext,
  view: VmView,
  whileOff: 'lockHolder' | 'here',
  otherwise = context.peer.self,
): HostId {
  const { views } = context;
  const mayQueue = whileOff === 'lockHolder';
  return views.running(view)?.host ?? (mayQueue ? workerOn(context, view) : null) ?? otherwise;
}

/** The other host that has locked the stopped VM to work on it; null if there is none within reach. */
export function workerOn({ peer }: VmContext, { lock }: VmView): HostId | null {
  const { holder, use } = lock;
  const isOther = holder !== null && holder !== peer.self && peer.isConnected(holder);
  return isOther && use === 'serve' ? holder : null;
}

/** Throws if the VM is off, and this host must not lock it. */
export async function assertMayLock(
  { runner, views, diskServices, inUse }: VmContext,
  view: VmView,
  isBegun = false,
  toleratesLostDisks = false,
): Promise<void> {
  if (runner.isHere(view.vm) || views.running(view) !== null) return;
  // What may meet an operation of this host, such as the export of a snapshot, is for the runner to say.
  const isBusyHere = runner.operations.busyWith(view.vm) !== null;
  if (!isBusyHere && diskServices.isExported(view)) await inUse.assertNotExported(view);
  if (!isBegun) inUse.assertNotProtected(view);
  if (!toleratesLostDisks) assertAccessible(view);
}

/** Whether the VM is between two hosts or states, or the reports have not caught up with its lock. */
export function isInTransit({ peer, ha, runner, views }: VmContext, view: VmView): boolean {
  const { vm, lock } = view;
  const at = views.running(view);
  if (at === null) {
    const isForGuest = lock.holder !== null && lock.use === undefined;
    return isForGuest || ha.protectionStatus(vm).status === 'protected';
  }
  if (at.host === peer.self && !runner.isHere(vm)) return true;
  return at.host !== lock.holder || at.guest.state === 'starting' || at.guest.state === 'stopping';
}
