// HA's access to VMs in storage: their protection states, their locks, and whether their objects are accessible. By
// itself a host sees what its own store reaches. A master sees more, through proxy agents
// (`master/partition-vm-access.ts`).

import { haService, type ProtectionState, protectionKey } from '../../model/ha/protection.ts';
import { type Attempts, attemptsKey } from '../../model/ha/restart.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import type { Lock } from '../../model/record.ts';
import type {
  Accessibility,
  LockStatus,
  StorageAccess,
  StorageCatalog,
  StorageLocks,
  StorageMetadata,
  VmView,
} from '../../storage/api/storage.ts';
import type { HaStates, ProtectionView } from './protection-view.ts';

export interface SeenVm extends Pick<VmView, 'name' | 'revision' | 'dataHosts'> {
  readonly lock: Pick<Lock, 'holder' | 'epoch'>;
}

export interface VmAccess {
  /** Reads the protection states of these VMs, or of all that have one (null). */
  states(vms: readonly VmId[] | null): HaStates;
  /** Null: there is no such VM, or it is being created or removed. */
  vm(vm: VmId): SeenVm | null;
  accessibility(vms: readonly VmId[]): ReadonlyMap<VmId, Accessibility>;
  /** Whether this host or one of its proxy agents reaches `host` over the storage network. */
  reaches(host: HostId): boolean;
  /** Queries the voters. Rejects as the storage's `lockStatus` does, or because a proxy agent does not answer. */
  lockStatus(vm: VmId): Promise<LockStatus>;
  /** Writes the protection state, on condition that the lock is held at its epoch and that the VM's definition has not
   * changed since the state was derived from it. */
  protect(vm: VmId, state: ProtectionState): Promise<void>;
  /** Writes the restart attempts so far; null removes them. */
  saveAttempts(vm: VmId, attempts: Attempts | null): Promise<void>;
}

export function ownVmAccess(
  storage: StorageAccess & StorageCatalog & StorageLocks & StorageMetadata,
  view: ProtectionView,
): VmAccess {
  return {
    states: (vms) => (vms === null ? view.all() : view.of(vms)),
    vm(vm) {
      const found = storage.vm(vm);
      return found?.lifecycle === 'ready' ? found : null;
    },
    accessibility: (vms) => storage.accessibility(vms),
    reaches: (host) => storage.reachableHosts().includes(host),
    lockStatus: (vm) => storage.lockStatus(vm),
    protect: (vm, state) =>
      storage.setMetadata(
        vm,
        haService,
        protectionKey,
        { ...state },
        { heldAtEpoch: state.epoch, specVersion: state.specVersion ?? 0 },
      ),
    saveAttempts: (vm, attempts) =>
      storage.setMetadata(vm, haService, attemptsKey, attempts === null ? null : { ...attempts }),
  };
}
