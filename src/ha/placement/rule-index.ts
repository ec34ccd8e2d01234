// An index of the VMs in this host's directory by their `separate` and `together` labels. It finds the few VMs whose
// rules bear on a placement without reading all 10,000. Nothing is read until it is needed.

import { pick } from 'es-toolkit/object';
import type { HostSites } from '../../model/host-sites.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import { separateLabels } from '../../model/vm/vm.ts';
import type { StorageCatalog, VmView } from '../../storage/api/storage.ts';
import { haLimits } from '../limits.ts';
import { placeable } from './placement.ts';
import { RuleCheck, type RuledVm } from './rule-check.ts';

export type VmRules = Omit<RuledVm, 'hosts'>;

export function hasLabels({ separate, together }: Pick<VmRules, 'separate' | 'together'>): boolean {
  return separate !== undefined || together !== undefined;
}

const ruleKeys = [
  'vm',
  'name',
  'separate',
  'separateRequired',
  'separateBy',
  'together',
  'affinity',
] as const;

type Cluster = Pick<HostSites, 'has' | 'hostsIn'> & { readonly sites: () => HostSites };

export class RuleIndex {
  readonly #storage: Pick<StorageCatalog, 'vm' | 'vms'>;
  readonly #cluster: Cluster;
  readonly #rules = new Map<VmId, VmRules>();
  /** By the keys of `keysOf`. */
  readonly #byKey = new Map<string, Set<VmId>>();
  /** VMs to read again; null: all. */
  #stale: Set<VmId> | null = null;
  #scannedAtMs = Number.NEGATIVE_INFINITY;

  constructor(storage: Pick<StorageCatalog, 'vm' | 'vms'>, cluster: Cluster) {
    this.#storage = storage;
    this.#cluster = cluster;
  }

  /** These VMs may be new, changed or removed. */
  changed(vms: Iterable<VmId>): void {
    for (const vm of vms) this.#stale?.add(vm);
  }

  /** The VMs that have a label or an affinity. */
  all(nowMs: number): VmRules[] {
    this.#refresh(nowMs);
    return [...this.#rules.values()];
  }

  /** The rules that bear on these VMs, whose own rules are taken as given. `locate` returns where a VM is. */
  around(
    subjects: readonly VmRules[],
    locate: (vm: VmId) => readonly HostId[],
    nowMs: number,
  ): RuleCheck {
    if (subjects.some(hasLabels)) this.#refresh(nowMs);
    const found = new Map(subjects.map((rules) => [rules.vm, rules]));
    // Their groups, all that share a label with those, and the groups of these.
    for (const kind of ['together', 'separate', 'together'] as const) {
      const keys = new Set([...found.values()].flatMap((rules) => keysOf(rules, kind)));
      for (const vm of [...keys].flatMap((key) => [...(this.#byKey.get(key) ?? [])])) {
        if (!found.has(vm)) found.set(vm, this.#rules.get(vm) as VmRules);
      }
    }
    return new RuleCheck(
      [...found.values()].map((rules) => ({
        ...pick(placeable(rules, this.#cluster), ruleKeys),
        hosts: locate(rules.vm),
      })),
      this.#cluster.sites(),
    );
  }

  /** All VMs are read from time to time, because the store does not announce changes of inaccessible ones. */
  #refresh(nowMs: number): void {
    if (this.#stale === null || nowMs - this.#scannedAtMs >= haLimits.slowPollMs) {
      this.#scannedAtMs = nowMs;
      this.#rules.clear();
      this.#byKey.clear();
      for (const view of this.#storage.vms()) this.#set(view.vm, view);
    } else {
      for (const vm of this.#stale) this.#set(vm, this.#storage.vm(vm));
    }
    this.#stale = new Set();
  }

  #set(vm: VmId, view: VmView | null): void {
    const before = this.#rules.get(vm);
    for (const key of before === undefined ? [] : allKeysOf(before))
      this.#byKey.get(key)?.delete(vm);
    this.#rules.delete(vm);
    if (view?.lifecycle !== 'ready') return;
    if (!hasLabels(view.spec) && view.spec.affinity === undefined) return;
    const rules = { ...view.spec, vm };
    this.#rules.set(vm, rules);
    for (const key of allKeysOf(rules)) {
      this.#byKey.set(key, (this.#byKey.get(key) ?? new Set()).add(vm));
    }
  }
}

export function keysOf(rules: VmRules, kind: 'separate' | 'together'): string[] {
  const labels = kind === 'separate' ? separateLabels(rules) : [rules.together ?? []].flat();
  return labels.map((label) => `${kind} ${label}`);
}

export function allKeysOf(rules: VmRules): string[] {
  return [...keysOf(rules, 'separate'), ...keysOf(rules, 'together')];
}
