// The VMs in this host's directory that have placement rules. Nothing is read until the first question.

import type { HostId, VmId } from '../../model/ids.ts';
import type { StorageCatalog, VmView } from '../../storage/api/storage.ts';
import { haLimits } from '../limits.ts';
import type { Membership } from '../membership/membership.ts';
import { placeable } from '../placement/placement.ts';
import type { RuledVm } from '../placement/rule-check.ts';

export class RuledVms {
  readonly #storage: Pick<StorageCatalog, 'vm' | 'vms'>;
  readonly #membership: Membership;
  readonly #rules = new Map<VmId, Omit<RuledVm, 'hosts'>>();
  /** VMs to read again; null: all. */
  #stale: Set<VmId> | null = null;
  #scannedAtMs = Number.NEGATIVE_INFINITY;

  constructor(storage: Pick<StorageCatalog, 'vm' | 'vms'>, membership: Membership) {
    this.#storage = storage;
    this.#membership = membership;
  }

  /** These VMs may be new, changed or removed. */
  changed(vms: Iterable<VmId>): void {
    for (const vm of vms) this.#stale?.add(vm);
  }

  /** `locate` gets the host that runs a VM, if there is one, and returns where the VM counts. */
  list(locate: (vm: VmId, hosts: HostId[]) => HostId[], nowMs: number): RuledVm[] {
    this.#refresh(nowMs);
    const isMember = (host: string): boolean => this.#membership.has(host);
    return [...this.#rules.values()].map((rules) => {
      const host = this.#membership.vms.runsOn(rules.vm);
      return {
        ...placeable(rules, isMember),
        hosts: locate(rules.vm, host === null ? [] : [host]),
      };
    });
  }

  /** All VMs are read from time to time, because the store does not announce every change. */
  #refresh(nowMs: number): void {
    if (this.#stale === null || nowMs - this.#scannedAtMs >= haLimits.slowPollMs) {
      this.#scannedAtMs = nowMs;
      this.#rules.clear();
      for (const view of this.#storage.vms()) this.#set(view.vm, view);
    } else {
      for (const vm of this.#stale) this.#set(vm, this.#storage.vm(vm));
    }
    this.#stale = new Set();
  }

  #set(vm: VmId, view: VmView | null): void {
    const spec = view?.lifecycle === 'ready' ? view.spec : undefined;
    if ((spec?.separate ?? spec?.together ?? spec?.affinity) === undefined) this.#rules.delete(vm);
    else if (spec !== undefined) this.#rules.set(vm, { ...spec, vm });
  }
}
