// Restart dependencies between VMs: their start order (`after`). They are indexed from the protection states that the
// master has read. What runs where is looked up when it is needed.

import type { ProtectionState } from '../../model/ha/protection.ts';
import { isInForce } from '../../model/ha/restart.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import { append } from '../../model/primitives/multimap.ts';
import type { HaRules } from '../../model/vm/vm.ts';
import type { RunningVm } from '../api.ts';
import type { HaState } from '../view/protection-view.ts';

/** The host that reports a VM, and what it reports. */
export type Report = { readonly host: HostId; readonly row: RunningVm };

export class Dependencies {
  readonly #states = new Map<VmId, HaState>();
  readonly #byName = new Map<string, VmId>();
  /** Names of VMs that neither are in a cycle nor start after one that is, even indirectly; null: to be computed
   * again. */
  #acyclic: ReadonlySet<string> | null = null;
  readonly #report: (vm: VmId) => Report | null;
  readonly #runsElsewhere: (vm: VmId) => boolean;

  /** `runsElsewhere`: whether a host of another partition of the HA network holds the VM's lock. */
  constructor(report: (vm: VmId) => Report | null, runsElsewhere: (vm: VmId) => boolean) {
    this.#report = report;
    this.#runsElsewhere = runsElsewhere;
  }

  /** Takes the protection state of a VM; null: the VM is gone. */
  update(vm: VmId, state: HaState | null): void {
    const before = this.#states.get(vm);
    if (before === state) return; // the usual case
    if (before?.name !== state?.name || before?.after?.join() !== state?.after?.join()) {
      this.#acyclic = null;
    }
    if (before !== undefined) {
      if (this.#byName.get(before.name) === vm) this.#byName.delete(before.name);
      this.#states.delete(vm);
    }
    if (state === null) return;
    this.#states.set(vm, state);
    this.#byName.set(state.name, vm);
  }

  /** Describes which of the VMs that must run before this one is not running yet; null if it need not wait. It does not
   * wait for a VM that nobody will start, because that is powered off, unprotected or in the error state, nor for one
   * that waits for this one. */
  unmet({ name, after = [] }: HaRules & { readonly name: string }): string | null {
    for (const other of after) {
      const vm = this.#byName.get(other);
      const state = vm === undefined ? undefined : this.#states.get(vm);
      if (vm === undefined || state?.protected !== true || this.#waitsFor(state, name)) continue;
      if (isInForce(state.attempts?.error, state)) continue;
      const row = this.#report(vm)?.row;
      if (row === undefined && this.#runsElsewhere(vm)) continue;
      if (row?.state !== 'running') return `it starts after ${other}, which is not running yet`;
      if (row.service?.state === 'starting')
        return `it starts after ${other}, which is not serving yet`;
      if (state.readyWhen === 'heard' && !row.wasHeard) {
        return `it starts after ${other}, whose guest has not reported ready yet`;
      }
    }
    return null;
  }

  /** Whether `from` starts after `name`, directly or not. `name` starts after `from`, so that is a cycle, in which no
   * VM would ever start. */
  #waitsFor(from: ProtectionState, name: string): boolean {
    this.#acyclic ??= this.#findAcyclic();
    if (this.#acyclic.has(from.name)) return false; // nearly always so, and this is asked often and of many VMs
    const seen = new Set<string>();
    const open = [...(from.after ?? [])];
    for (let other = open.pop(); other !== undefined; other = open.pop()) {
      if (other === name) return true;
      if (seen.has(other)) continue;
      seen.add(other);
      const vm = this.#byName.get(other);
      open.push(...((vm === undefined ? undefined : this.#states.get(vm)?.after) ?? []));
    }
    return false;
  }

  /** Computes `#acyclic` by a topological sort, beginning with the VMs that start after none. */
  #findAcyclic(): ReadonlySet<string> {
    const followers = new Map<string, string[]>();
    const open = new Map<string, number>();
    const acyclic = new Set<string>();
    for (const { name, after = [] } of this.#states.values()) {
      const known = after.filter((other) => this.#byName.has(other));
      open.set(name, known.length);
      if (known.length === 0) acyclic.add(name);
      for (const other of known) {
        append(followers, other, name);
      }
    }
    for (const name of acyclic) {
      for (const follower of followers.get(name) ?? []) {
        const left = (open.get(follower) ?? 0) - 1;
        open.set(follower, left);
        if (left === 0) acyclic.add(follower); // this loop visits it later
      }
    }
    return acyclic;
  }
}
