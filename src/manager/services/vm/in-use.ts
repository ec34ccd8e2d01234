// Checks that a VM is not in use, for the requests that need it powered off: start, disk export and removal.

import { aboutVm, HoldfastError } from '../../../model/errors.ts';
import { stillProtectedError } from '../../../model/ha/protection.ts';
import { chainOf } from '../../../model/snapshots/chain.ts';
import type { StorageInventory, VmView } from '../../../storage/api/storage.ts';
import type { HostContext } from '../../context/host.ts';
import type { Place, VmViews } from './views.ts';

export function createInUseChecks({ storage, ha }: HostContext, views: VmViews) {
  return {
    /** Whether the VM was powered off on a host that cannot record that, and whose lease has expired. */
    async isOffUnrecorded({ vm, accessible, lock }: VmView, { guest }: Place): Promise<boolean> {
      // The release of the lock may arrive before any report of the stop.
      if (guest.state === 'running') return lock.holder === null && lock.epoch === guest.epoch;
      if (guest.state !== 'stopping' || !accessible.accessible) return false;
      return (await storage.lockStatus(vm)).remainingMs === 0;
    },
    /** Rejects with `lock-held` while a disk of the VM is exported. */
    async assertNotExported(view: VmView): Promise<void> {
      const served = views.servedBy(view);
      if (served === null) return;
      // A host that cannot reach the VM's voters cannot release the lock either, but its lease expires.
      const { accessible } = view.accessible;
      if (accessible && (await storage.lockStatus(view.vm)).remainingMs === 0) return;
      throw new HoldfastError('lock-held', aboutVm(view.name, served), {
        hint: 'Stop that command first.',
      });
    },
    /** Throws if HA is to restart the VM: it may be off only because its host has just failed. */
    assertNotProtected({ vm, name }: VmView): void {
      if (ha.protectionStatus(vm).status === 'protected') throw stillProtectedError(name);
    },
  };
}

export function assertAccessible({ name, accessible }: VmView): void {
  if (accessible.accessible) return;
  throw new HoldfastError('inaccessible', aboutVm(name, accessible.text));
}

/** One disk, as it is now or in a snapshot, can be read whatever has become of the VM's other disks. */
export function assertReadable(
  storage: Pick<StorageInventory, 'objects'>,
  view: VmView,
  disk: string,
  snapshot?: number,
): void {
  const chain = chainOf(view.spec, disk, snapshot);
  for (const { kind, name, accessible } of storage.objects(view.vm)) {
    if (kind === 'namespace' || chain.includes(name)) assertAccessible({ ...view, accessible });
  }
}

export function assertReady({ name, lifecycle }: VmView): void {
  if (lifecycle === 'ready') return;
  throw new HoldfastError('conflict', `VM ${name} is being created or removed`);
}
