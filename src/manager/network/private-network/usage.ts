// Which VMs have a card on which private bridge, as far as this host's directory knows. Only VMs that have changed are
// read again.

import type { VmId } from '../../../model/ids.ts';
import { privateBridgesOf } from '../../../model/network/private-networks.ts';
import { inSlices, type Work } from '../../../ports/slices.ts';
import type { HostContext } from '../../context/host.ts';

/** Collects the changes of a busy moment. */
const delayMs = 250;

export class BridgeUsage {
  readonly #context: HostContext;
  readonly #onChange: () => void;
  readonly #vms = new Map<string, Set<VmId>>();
  readonly #bridges = new Map<VmId, readonly string[]>();
  readonly #stale = new Set<VmId>();

  /** `onChange` is called after each reading, the first of which needs no change. */
  constructor(context: HostContext, onChange: () => void) {
    this.#context = context;
    this.#onChange = onChange;
    const run = () => this.refresh().then(() => 'idle');
    const job = context.jobs.start('bridge-usage', { intervalMs: delayMs, run });
    context.storage.watchCatalog((vm) => {
      this.#stale.add(vm);
      job.wake();
    });
  }

  /** By bridge. */
  get vms(): ReadonlyMap<string, ReadonlySet<VmId>> {
    return this.#vms;
  }

  async refresh(): Promise<void> {
    await inSlices(this.#context.clock, this.#read());
    this.#onChange();
  }

  *#read(): Work<void> {
    for (const vm of this.#stale) {
      this.#stale.delete(vm);
      for (const bridge of this.#bridges.get(vm) ?? []) {
        const vms = this.#vms.get(bridge);
        if (vms?.delete(vm) && vms.size === 0) this.#vms.delete(bridge);
      }
      const view = this.#context.storage.vm(vm);
      // A guest keeps the cards that it was started with.
      const nics = [...(view?.spec.nics ?? []), ...(view?.activeSpec.nics ?? [])];
      const bridges = privateBridgesOf({ nics });
      if (bridges.length === 0) this.#bridges.delete(vm);
      else this.#bridges.set(vm, bridges);
      for (const bridge of bridges) this.#vms.getOrInsertComputed(bridge, () => new Set()).add(vm);
      yield;
    }
  }
}
