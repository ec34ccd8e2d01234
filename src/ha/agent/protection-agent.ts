// The agent's side of VM protection. Every VM that runs here and should be protected is reported to the master, and
// again to each new master, until the directory shows its protection committed for the epoch at which it runs. The
// agent reconciles against the list of running VMs, not against power-on events alone, so neither a daemon restart nor
// a lost message leaves a VM unprotected.

import { restartFacts } from '../../model/ha/protection.ts';
import type { Epoch, HostId, VmId } from '../../model/ids.ts';
import { isSuspendedByUser } from '../../model/snapshots/saved-memory.ts';
import type { RunningVm } from '../../runner/api.ts';
import type { VmView } from '../../storage/api/storage.ts';
import { haLimits } from '../limits.ts';
import type { ProtectReport, UnprotectReport } from '../messages.ts';
import type { ProtectionView } from '../view/protection-view.ts';

interface Wanted {
  readonly epoch: Epoch;
  /** The VM has been in this host's VM list. Once it leaves that list, the agent forgets it. */
  seenRunning: boolean;
  /** Its protection passes to the target with its lock. */
  isMigrating: boolean;
  committed: boolean;
  /** The master that the VM was last reported to; null: there is nothing to report, or no master. */
  reportedTo: string | null;
  reportAgainMs: number;
}

interface ProtectionAgentPorts {
  running(): readonly RunningVm[];
  vm(vm: VmId): VmView | null;
  /** The master to report to, with its term; null while there is none. */
  master(): { readonly host: HostId; readonly name: string } | null;
  report(master: HostId, report: ProtectReport): void;
  forget(master: HostId, report: UnprotectReport): void;
  /** Called when the directory shows the VM protected at the epoch at which it runs here. */
  onProtected(vm: VmId, name: string): void;
}

export class ProtectionAgent {
  readonly #ports: ProtectionAgentPorts;
  readonly #view: ProtectionView;
  readonly #wanted = new Map<VmId, Wanted>();
  /** VMs that were powered off here, and up to which epoch, while they may still be in the VM list. */
  readonly #ended = new Map<VmId, Epoch>();

  constructor(ports: ProtectionAgentPorts, view: ProtectionView) {
    this.#ports = ports;
    this.#view = view;
  }

  poweredOn(vm: VmId, epoch: Epoch): void {
    if (epoch <= (this.#ended.get(vm) ?? -1)) return;
    const known = this.#wanted.get(vm);
    if (known !== undefined && known.epoch >= epoch) return;
    this.#wanted.set(vm, {
      epoch,
      seenRunning: false,
      isMigrating: false,
      committed: false,
      reportedTo: null,
      reportAgainMs: 0,
    });
  }

  poweredOff(vm: VmId, epoch: Epoch): void {
    this.#ended.set(vm, epoch);
    const known = this.#wanted.get(vm);
    if (known === undefined || known.epoch > epoch) return;
    this.#wanted.delete(vm);
    const master = this.#ports.master();
    if (master !== null && !known.committed) this.#ports.forget(master.host, { vm, epoch });
  }

  /** Whether a change of the VM matters here. */
  isConcerned(vm: VmId): boolean {
    return this.#wanted.has(vm);
  }

  /** How far the protection of a VM that runs here has come; null: the VM does not run here. */
  stateOf(vm: VmId): 'committed' | 'pending' | null {
    const wanted = this.#wanted.get(vm);
    return wanted === undefined ? null : wanted.committed ? 'committed' : 'pending';
  }

  /** Reconciles with the running VMs, and reports those that are not committed. `changed`: VMs whose records have
   * changed since the last call; null: any VM. */
  review(nowMs: number, changed: ReadonlySet<VmId> | null = null): void {
    this.#followRunning();
    // A VM that was committed and has not changed is still committed. That skips most VMs.
    const open = [...this.#wanted].filter(
      ([vm, { committed }]) => !committed || changed === null || changed.has(vm),
    );
    if (open.length === 0) return;
    const { current } = this.#view.of(open.map(([vm]) => vm));
    for (const [vm, wanted] of open) {
      const state = current.get(vm);
      if (state !== undefined) {
        const isTransferred = wanted.isMigrating && state.epoch > wanted.epoch;
        const isCommitted = state.protected && (state.epoch === wanted.epoch || isTransferred);
        if (isCommitted && !wanted.committed) {
          this.#ports.onProtected(vm, this.#ports.vm(vm)?.name ?? vm);
        }
        wanted.committed = isCommitted;
      }
      if (!wanted.committed) this.#report(vm, wanted, nowMs);
    }
  }

  nextWakeMs(): number {
    let next = Number.POSITIVE_INFINITY;
    for (const wanted of this.#wanted.values()) {
      if (!wanted.committed && wanted.reportedTo !== null)
        next = Math.min(next, wanted.reportAgainMs);
    }
    return next;
  }

  #followRunning(): void {
    const running = new Map(this.#ports.running().map((vm) => [vm.vm, vm]));
    for (const [vm, { epoch, state, migratingTo }] of running) {
      if (state === 'running' || state === 'paused') this.poweredOn(vm, epoch);
      const wanted = this.#wanted.get(vm);
      if (wanted === undefined) continue;
      wanted.seenRunning = true;
      wanted.isMigrating = migratingTo !== undefined;
    }
    for (const [vm, wanted] of this.#wanted) {
      if (wanted.seenRunning && !running.has(vm)) this.#wanted.delete(vm);
    }
    for (const vm of this.#ended.keys()) if (!running.has(vm)) this.#ended.delete(vm);
  }

  #report(vm: VmId, wanted: Wanted, nowMs: number): void {
    const view = this.#ports.vm(vm);
    const master = this.#ports.master();
    if (view === null || !view.spec.protected || isSuspendedByUser(view.spec) || master === null) {
      wanted.reportedTo = null;
      return;
    }
    if (wanted.reportedTo === master.name && nowMs < wanted.reportAgainMs) return;
    wanted.reportedTo = master.name;
    wanted.reportAgainMs = nowMs + haLimits.reportAgainMs;
    const facts = restartFacts(view.spec, view.needs);
    this.#ports.report(master.host, { vm, epoch: wanted.epoch, ...facts });
  }
}
