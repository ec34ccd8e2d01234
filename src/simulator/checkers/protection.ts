// Checks that acknowledged protection lasts until a user ends it. Each new record of a VM is compared with the latest
// acknowledgement, and must carry that state or a later one. Protection may end only as in a power-off: in the change
// that releases the lock, after the guest is gone.

import { protectionOf } from '../../model/ha/protection.ts';
import type { Epoch, HostId, VmId } from '../../model/ids.ts';
import type { NamespaceRecord } from '../../model/record.ts';
import { isSuspendedByUser } from '../../model/snapshots/saved-memory.ts';
import { pathDisks, specOf } from '../../model/vm/vm.ts';
import { Checker, type Watch } from './checker.ts';

interface Acknowledged {
  readonly epoch: Epoch;
  readonly protected: boolean;
}

export class Protection extends Checker {
  /** The host on which a guest of that epoch has not exited; null: there is none. */
  readonly #aliveAt: (vm: VmId, epoch: Epoch) => HostId | null;
  readonly #acknowledged = new Map<VmId, Acknowledged>();
  readonly #removed = new Set<VmId>();

  constructor(watch: Watch, aliveAt: (vm: VmId, epoch: Epoch) => HostId | null) {
    super(watch);
    this.#aliveAt = aliveAt;
  }

  set(vm: VmId, isProtected: boolean, epoch: Epoch): void {
    if (this.#removed.has(vm)) return; // reported late: the VM has been removed since
    const before = this.#acknowledged.get(vm);
    // Within one epoch the end of protection is final: the metadata write that began it may be reported late.
    const isNews =
      before === undefined ||
      epoch > before.epoch ||
      (epoch === before.epoch && before.protected && !isProtected);
    if (isNews) this.#acknowledged.set(vm, { epoch, protected: isProtected });
    const record = this.ledger.namespace(vm);
    if (record !== null) this.#check(record, null);
    else if (isNews) this.#say(vm, `epoch ${epoch} was acknowledged and nothing is committed`);
  }

  /** The record has become the newest; `before` was the newest until then. */
  committed(record: NamespaceRecord, before: NamespaceRecord | null): void {
    this.#check(record, before);
  }

  /** HA has taken the lock. The record must be protected: the one that it replaced was, and taking the lock does not
   * change that. */
  takenByHa(vm: VmId, epoch: Epoch): void {
    const record = this.ledger.namespace(vm);
    if (record === null || record.lock.epoch !== epoch || protectionOf(record)?.protected === true)
      return;
    this.report(
      'ha-starts-protected',
      `HA has taken the lock of ${record.name} at epoch ${epoch}, and its record is not protected`,
    );
  }

  removed(vm: VmId): void {
    this.#acknowledged.delete(vm);
    this.#removed.add(vm);
  }

  #check(record: NamespaceRecord, before: NamespaceRecord | null): void {
    const { vm, name, lock } = record;
    const state = protectionOf(record);
    if (state !== null && state.epoch > lock.epoch) {
      this.#say(name, `its state is of epoch ${state.epoch}, and its lock of ${lock.epoch}`);
    }
    const known = this.#acknowledged.get(vm);
    if (known === undefined) return;
    if (specOf(record).protected === false) {
      // Its user has turned protection off, which is the one way to end it while the guest runs.
      this.#acknowledged.delete(vm);
      if (state?.protected === true) this.#say(name, 'it is protected against its definition');
      return;
    }
    if (isSuspendedByUser(specOf(record))) {
      // The commit of the saved memory ends it, while the guest is still there with its processors stopped.
      this.#acknowledged.delete(vm);
      if (state?.protected === true) this.#say(name, 'it is protected while it is suspended');
      return;
    }
    if (state === null || state.epoch < known.epoch) {
      const what = state === null ? 'no state' : `the state of epoch ${state.epoch}`;
      this.#say(
        name,
        `epoch ${known.epoch} was acknowledged; revision ${record.revision} has ${what}`,
      );
      return;
    }
    if (state.epoch > known.epoch || state.protected === known.protected) {
      if (before !== null) this.#checkEnd(record, before);
      return;
    }
    if (state.protected) {
      this.#say(
        name,
        `it was powered off at epoch ${state.epoch}, but is protected again at that epoch`,
      );
    } else if (lock.epoch === state.epoch && lock.holder !== null && !hasPaths(record)) {
      // If a later epoch has the lock, the change that ended this state was not reported. A killed guest with a disk at a
      // path keeps the lock while the kernel has a request of it.
      this.#say(name, `its state ended at epoch ${state.epoch} while ${lock.holder} has its lock`);
    } else if (before !== null) this.#checkEnd(record, before);
  }

  /** The user powered the VM off, so its guest must be gone. */
  #checkEnd(record: NamespaceRecord, before: NamespaceRecord): void {
    const state = protectionOf(record);
    if (state === null || state.protected) return;
    if (protectionOf(before)?.protected !== true) return;
    const host = this.#aliveAt(record.vm, state.epoch);
    if (host === null) return;
    this.#say(
      record.name,
      `its state ended at epoch ${state.epoch}, and its guest of that epoch is there on ${host}`,
    );
  }

  #say(name: string, text: string): void {
    this.report('protection-kept', `VM ${name}: ${text}`);
  }
}

function hasPaths(record: NamespaceRecord): boolean {
  return pathDisks(specOf(record).disks ?? []).length > 0;
}
