// A cluster shutdown protects every running VM, also one for which HA is disabled. HA then starts it again like any
// other: in order, within its rules, and unless its user stops it first. The host that runs it ends that protection.
//
// A planned shutdown is no failure, so a VM with a `maxRestarts` of 0 is recorded with one restart. The protection that
// is recorded at its next start has its own limit again.

import {
  haService,
  protectionKey,
  readProtection,
  restartFacts,
} from '../../model/ha/protection.ts';
import type { VmId } from '../../model/ids.ts';
import { within } from '../../ports/clock.ts';
import type { RunningVm } from '../../runner/api.ts';
import { knownValue } from '../../storage/api/metadata.ts';
import type { VmView } from '../../storage/api/storage.ts';
import type { HostContext } from '../context/host.ts';
import { temporaryMarks } from '../temporary/mark.ts';

export class TemporaryProtection {
  readonly #context: HostContext;
  readonly #writing = new Set<VmId>();

  constructor(context: HostContext) {
    this.#context = context;
  }

  /** Never rejects, and waits only briefly: the guest must be shut down even if its record is inaccessible. The shutdown
   * of a host leaves an unprotected VM so. */
  async begin(row: RunningVm, shutdownOf: 'cluster' | 'host'): Promise<void> {
    const { storage, clock, timings } = this.#context;
    const view = storage.vm(row.vm);
    if (view === null || temporaryMarks(storage).has(row.vm)) return;
    const isNeeded = this.#isProtected(row.vm)
      ? view.spec.maxRestarts === 0
      : shutdownOf === 'cluster';
    if (!isNeeded) return;
    await within(clock, timings.failAfterMs, this.#write(view, row, true));
  }

  /** Whether the VM is protected only because of a cluster shutdown. */
  has(vm: VmId): boolean {
    return this.#context.storage.vm(vm)?.spec.protected === false && this.#isProtected(vm);
  }

  /** Ends the protection of those that run here. Returns whether any are left. */
  endAll(): boolean {
    const { storage, runner } = this.#context;
    const rows = runner.running().filter(({ vm, state }) => state !== 'stopping' && this.has(vm));
    for (const row of rows) {
      const view = storage.vm(row.vm);
      if (view === null || row.state !== 'running' || this.#writing.has(row.vm)) continue;
      void this.#write(view, row, false);
    }
    return rows.length > 0 || this.#writing.size > 0;
  }

  #isProtected(vm: VmId): boolean {
    const value = knownValue(this.#context.storage, haService, protectionKey, vm);
    return readProtection(value)?.protected === true;
  }

  async #write(view: VmView, { vm, epoch }: RunningVm, isProtected: boolean): Promise<void> {
    const { storage, log } = this.#context;
    const facts = restartFacts(view.spec, view.needs);
    const limit = isProtected && facts.maxRestarts === 0 ? { maxRestarts: 1 } : {};
    const state = { ...facts, ...limit, protected: isProtected, epoch };
    const condition = { heldAtEpoch: epoch, specVersion: facts.specVersion ?? 0 };
    this.#writing.add(vm);
    try {
      await storage.setMetadata(vm, haService, protectionKey, state, condition);
    } catch (error) {
      log.warn(`cannot write the protection state of ${view.name}: ${String(error)}`, { vm });
    }
    this.#writing.delete(vm);
  }
}
