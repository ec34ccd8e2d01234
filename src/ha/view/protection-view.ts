// The protection states in this host's directory, with the restart attempts so far. The result of reading them all is
// cached for one turn of the event loop, because many callers in one turn (a list of all VMs) need the same answer.

import {
  haService,
  offAndUnprotected,
  type ProtectionState,
  type ProtectionStatus,
  protectionKey,
  readProtection,
} from '../../model/ha/protection.ts';
import { type Attempts, attemptsKey, isInForce, readAttempts } from '../../model/ha/restart.ts';
import type { VmId } from '../../model/ids.ts';
import type { Clock } from '../../ports/clock.ts';
import type { StorageCatalog, StorageMetadata, ValueOfVm } from '../../storage/api/storage.ts';

/** What HA has recorded about a VM. */
export interface HaState extends ProtectionState {
  /** Absent: no attempts have failed. */
  readonly attempts?: Attempts;
}

export interface HaStates {
  /** States of VMs whose namespace objects are accessible, whether their disks are or not. */
  readonly current: ReadonlyMap<VmId, HaState>;
  /** The last known states of the other VMs. These VMs may have been powered off since, or run elsewhere. */
  readonly lastKnown: ReadonlyMap<VmId, HaState>;
}

export class ProtectionView {
  readonly #storage: StorageCatalog & StorageMetadata;
  readonly #clock: Clock;
  #states: HaStates | null = null;

  constructor(storage: StorageCatalog & StorageMetadata, clock: Clock) {
    this.#storage = storage;
    this.#clock = clock;
    // The store maintains an index for each key that was once read for all VMs. Have it built now, so that a host that
    // becomes master later need not wait for it.
    this.#read();
  }

  /** The states of all VMs that have one. */
  all(): HaStates {
    if (this.#states !== null) return this.#states;
    this.#states = this.#read();
    this.#clock.defer(() => this.changed());
    return this.#states;
  }

  /** The states of these VMs, where they have one. The result may contain other VMs, too. */
  of(vms: readonly VmId[]): HaStates {
    return this.#states ?? this.#read(vms);
  }

  #read(vms?: readonly VmId[]): HaStates {
    const get = (key: string) => this.#storage.getMetadata(haService, key, vms, 'namespace');
    const { values, lastKnown } = get(protectionKey);
    const current = statesIn(values);
    for (const { vm, value } of get(attemptsKey).values) {
      const state = current.get(vm);
      if (state !== undefined) current.set(vm, { ...state, attempts: readAttempts(value) });
    }
    return { current, lastKnown: statesIn(lastKnown) };
  }

  changed(): void {
    this.#states = null;
  }

  /** A VM's protection as users see it. It is `protected` only if a committed record was seen. `here`: what is known
   * because the VM runs on this host; null if it does not. */
  status(vm: VmId, here: 'committed' | 'pending' | null): ProtectionStatus {
    const view = this.#storage.vm(vm);
    if (view === null) return unprotected('this host does not know the VM');
    // Also if HA is disabled for it: a cluster shutdown protects every VM until it runs again.
    const state = this.of([vm]).current.get(vm);
    if (state?.protected === true) {
      const error = state.attempts?.error;
      // A user may have started the VM, and its protection is not recorded yet.
      const isOff = view.lock.holder === null || view.lock.epoch <= (error?.epoch ?? 0);
      const isError = isInForce(error, state) && isOff;
      return isError ? { status: 'protected', error: error.text } : { status: 'protected' };
    }
    if (!view.spec.protected) return unprotected('HA is disabled for it');
    if (!view.accessible.accessible) {
      if (here === 'committed') return { status: 'protected' };
      const { text: reason } = view.accessible;
      return here === 'pending' ? { status: 'pending', reason } : unprotected(reason);
    }
    // A lock with a `use` is held for work on the disks, such as a backup, and not for a guest.
    if (view.lock.holder === null || view.lock.use !== undefined) return offAndUnprotected;
    return { status: 'pending', reason: 'the HA master has not recorded it yet' };
  }
}

function statesIn(values: readonly ValueOfVm[]): Map<VmId, HaState> {
  const states = new Map<VmId, HaState>();
  for (const { vm, value } of values) {
    const state = readProtection(value);
    if (state !== null) states.set(vm, state);
  }
  return states;
}

function unprotected(reason: string): ProtectionStatus {
  return { status: 'unprotected', reason };
}
