// Keeps this host's leases and the committed lock records consistent, in both directions.
//
// A lease ends when a record shows that its lock is over. And after a boot, a failed start or an unknown outcome, a
// record may name this host as the holder of a VM that it does not run: such stale locks are released.

import { HoldfastError, isError } from '../../model/errors.ts';
import type { Epoch, VmId } from '../../model/ids.ts';
import type { JsonValue } from '../../model/json.ts';
import { type NamespaceRecord, type ObjectRecord, votingOf } from '../../model/record.ts';
import { atTick, type Timer } from '../../ports/clock.ts';
import type { DirectoryParts } from '../directory/parts.ts';
import type { LeaseHolder } from './holder.ts';
import { isLockedBy } from './record-edits.ts';

const intervalMs = 1000;

interface ReconcilerOptions
  extends Pick<DirectoryParts, 'self' | 'clock' | 'log' | 'directory' | 'records'> {
  readonly holder: LeaseHolder;
  /** VMs whose lock this host is changing or uses without a guest. They are left alone. */
  readonly busy: ReadonlySet<VmId>;
  readonly unlock: (vm: VmId, epoch: Epoch, protection?: JsonValue) => Promise<void>;
}

export class LockReconciler {
  readonly #options: ReconcilerOptions;
  /** Releases that are not committed yet, and what they are to write. */
  readonly #releases = new Map<VmId, { epoch: Epoch; protection: JsonValue | undefined }>();
  /** Locks to adopt as soon as the directory knows the VM. */
  readonly #adoptions = new Map<VmId, Epoch>();
  /** VMs whose record in the directory names this host as the holder. */
  readonly #lockedHere = new Set<VmId>();
  readonly #reconfirming = new Set<VmId>();
  #timer: Timer | null = null;

  constructor(options: ReconcilerOptions) {
    this.#options = options;
    for (const record of options.directory.namespaces()) this.#trackHolder(record, null);
    options.directory.onChange((record, previous) => this.#recordChanged(record, previous));
  }

  start(): void {
    this.#timer = atTick(this.#options.clock, intervalMs, () => this.start());
    this.#releaseStale();
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /** Starts the lease of a lock that this host holds. */
  hold(record: NamespaceRecord, epoch: Epoch): void {
    // The release of an earlier lock may still be pending. It is void now and must not end this lock.
    this.cancelRelease(record.vm);
    this.#options.holder.hold(record.vm, record.id, epoch, votingOf(record));
  }

  adopt(vm: VmId, epoch: Epoch): void {
    const { directory } = this.#options;
    const record = directory.namespace(vm);
    if (record === null) {
      this.#adoptions.set(vm, epoch);
      if (directory.isRemoved(vm)) this.#removed(vm);
      return;
    }
    this.#adoptions.delete(vm);
    this.hold(record, epoch);
    this.#endLeaseIfOver(record, null);
  }

  /** Retries this release until `cancelRelease`. */
  expectRelease(vm: VmId, epoch: Epoch, protection: JsonValue | undefined): void {
    this.#adoptions.delete(vm);
    this.#releases.set(vm, { epoch, protection });
  }

  cancelRelease(vm: VmId): void {
    this.#releases.delete(vm);
  }

  reconfirm(vm: VmId, epoch: Epoch): void {
    if (this.#reconfirming.has(vm)) return;
    this.#reconfirming.add(vm);
    void this.#rewrite(vm, epoch).finally(() => this.#reconfirming.delete(vm));
  }

  async #rewrite(vm: VmId, epoch: Epoch): Promise<void> {
    const { self, log, records, holder } = this.#options;
    const isOurs = (record: ObjectRecord | null) => isLockedBy(record, self, epoch);
    let committed: ObjectRecord;
    try {
      committed = await records.changeNamespace(
        vm,
        (current) => {
          if (!isOurs(current))
            throw new HoldfastError('fenced', `${self} no longer holds the lock`);
          return current;
        },
        isOurs,
      );
    } catch (error) {
      if (isError(error, 'fenced') || isError(error, 'unknown-vm')) holder.lost(vm, epoch);
      else log.debug(`cannot check the lock of ${vm}: ${String(error)}`);
      return;
    }
    if (!isOurs(committed)) holder.lost(vm, epoch);
  }

  #recordChanged(record: ObjectRecord, previous: ObjectRecord | null): void {
    const { directory, holder } = this.#options;
    this.#trackHolder(record, previous);
    this.#endLeaseIfOver(record, previous);
    if (record.kind === 'namespace' && holder.heldEpoch(record.vm) === record.lock.epoch) {
      holder.reseat(record.vm, votingOf(record));
    }
    const epoch = this.#adoptions.get(record.vm);
    if (epoch !== undefined) this.adopt(record.vm, epoch);
    else if (directory.isRemoved(record.vm)) this.#removed(record.vm);
  }

  #trackHolder(record: ObjectRecord, previous: ObjectRecord | null): void {
    if (record.kind === 'namespace' && record.lock.holder === this.#options.self) {
      this.#lockedHere.add(record.vm);
    } else if (record.kind === 'namespace' || previous?.kind === 'namespace') {
      // Records and tombstones of disks say nothing about the lock.
      this.#lockedHere.delete(record.vm);
    }
  }

  /** Ends a lease if a committed record shows that its lock is over. No voter needs to be asked, which a host without a
   * store could not do. */
  #endLeaseIfOver(record: ObjectRecord, previous: ObjectRecord | null): void {
    const { holder } = this.#options;
    const epoch = holder.heldEpoch(record.vm);
    if (epoch === null) return;
    const isOver =
      record.kind === 'namespace' ? record.lock.epoch > epoch : previous?.kind === 'namespace';
    if (isOver) holder.lost(record.vm, epoch);
  }

  /** Drops all state of a removed VM: this host may have missed the removal. */
  #removed(vm: VmId): void {
    this.#adoptions.delete(vm);
    this.#releases.delete(vm);
    this.#options.holder.removed(vm);
  }

  /** Releases locks that name this host as the holder of VMs that it does not run. */
  #releaseStale(): void {
    const { holder } = this.#options;
    // VMs that do not concern this host are not read at all: there may be 10,000. Locks that are held and are to stay
    // so are skipped, too: these are 156 records on each of 64 hosts, which nothing else reads.
    const due = new Set<VmId>();
    for (const vm of this.#lockedHere)
      if (!holder.isHeld(vm) || this.#releases.has(vm)) due.add(vm);
    for (const vm of this.#releases.keys()) due.add(vm);
    for (const vm of holder.disowned()) due.add(vm);
    for (const vm of due) this.#releaseIfStale(vm);
  }

  #releaseIfStale(vm: VmId): void {
    const { self, log, directory, holder, busy } = this.#options;
    const record = directory.namespace(vm);
    if (record === null) {
      if (directory.isRemoved(vm)) this.#removed(vm);
      return;
    }
    if (busy.has(vm)) return;
    const pending = this.#releases.get(vm);
    if (pending === undefined) {
      if (holder.isHeld(vm)) return;
      if (record.lock.holder !== self) return holder.forget(vm);
    }
    holder.disown(vm);
    const epoch = pending?.epoch ?? record.lock.epoch;
    this.#options.unlock(vm, epoch, pending?.protection).catch((error: unknown) => {
      log.debug(`lock of ${record.name} is not released yet: ${String(error)}`);
    });
  }
}
