// The protection states in the directory, with the attempts so far. The result of the generic GET is kept for one turn
// of the event loop, because many questions in one turn (a list of all VMs) want the same answer.

import type { VmId } from '../../model/ids.ts';
import {
  haService,
  type ProtectionState,
  type ProtectionStatus,
  protectionKey,
  readProtection,
} from '../../model/protection.ts';
import { type Attempts, attemptsKey, readAttempts } from '../../model/restart.ts';
import type { Clock } from '../../ports/clock.ts';
import type { Storage, ValueOfVm } from '../../storage/api/storage.ts';

/** What HA has recorded about a VM, for masters to go by. */
export interface HaState extends ProtectionState {
  /** Absent: no attempts have failed. */
  readonly attempts?: Attempts;
}

export interface HaStates {
  /** States of VMs whose namespace objects are accessible, whether their disks are or not. */
  readonly current: ReadonlyMap<VmId, HaState>;
  /** States of the other VMs, as the directory heard them last. These VMs may have been switched off since, or run
   * elsewhere. */
  readonly hearsay: ReadonlyMap<VmId, HaState>;
}

export class ProtectionView {
  readonly #storage: Storage;
  readonly #clock: Clock;
  #states: HaStates | null = null;

  constructor(storage: Storage, clock: Clock) {
    this.#storage = storage;
    this.#clock = clock;
    // The store keeps up to date what was once asked for all VMs. A host that becomes master later must not wait for
    // that.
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
    const { values, hearsay } = get(protectionKey);
    const current = statesIn(values);
    for (const { vm, value } of get(attemptsKey).values) {
      const state = current.get(vm);
      if (state !== undefined) current.set(vm, { ...state, attempts: readAttempts(value) });
    }
    return { current, hearsay: statesIn(hearsay) };
  }

  changed(): void {
    this.#states = null;
  }

  /** What users are told about a VM's protection. It is `protected` only if a committed record was seen. `here`:
   * what is known of the VM because it runs here; null: it does not. */
  status(vm: VmId, here: 'committed' | 'pending' | null): ProtectionStatus {
    const view = this.#storage.vm(vm);
    if (view === null) return unprotected('this host does not know the VM');
    if (!view.spec.protected) return unprotected('its specification says so');
    if (this.of([vm]).current.get(vm)?.protected === true) return { status: 'protected' };
    if (!view.accessible.accessible) {
      if (here === 'committed') return { status: 'protected' };
      const { text: reason } = view.accessible;
      return here === 'pending' ? { status: 'pending', reason } : unprotected(reason);
    }
    if (view.lock.holder === null) return unprotected('it is powered off');
    return { status: 'pending', reason: 'no master has recorded it yet' };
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
