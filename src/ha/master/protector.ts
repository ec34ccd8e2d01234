// The master's part of protecting a VM. It keeps the agents' reports in memory and writes each into the metadata of the
// VM's namespace object, on condition that the lock is held at the reported epoch. A failed write is retried with
// back-off, and when the object becomes accessible. A write whose condition does not hold is dropped: the VM was
// powered off, or it has another holder, which reports for itself.

import { asHoldfastError } from '../../model/errors.ts';
import type { ProtectionState } from '../../model/ha/protection.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import { backoffMs, withJitter } from '../../model/primitives/backoff.ts';
import type { HaContext } from '../context.ts';
import { haLimits } from '../limits.ts';
import type { ProtectReport, UnprotectReport } from '../messages.ts';
import type { VmAccess } from '../view/vm-access.ts';

interface Pending {
  readonly report: ProtectReport;
  attempts: number;
  inFlight: boolean;
  dueMs: number;
  loggedProblem: string;
}

interface ProtectorOptions extends Pick<HaContext, 'clock' | 'random' | 'log' | 'probe'> {
  readonly vmAccess: Pick<VmAccess, 'protect'>;
  /** Called after each write has ended, so that the next step is taken. */
  readonly onSettled: () => void;
  readonly isFailingOver?: () => boolean;
}

export class Protector {
  readonly #options: ProtectorOptions;
  readonly #pending = new Map<VmId, Pending>();
  readonly #isFailingOver: () => boolean;
  #batch = { endsAtMs: 0, reports: 0 };
  #isClosed = false;

  constructor(options: ProtectorOptions) {
    this.#options = options;
    this.#isFailingOver = options.isFailingOver ?? (() => false);
  }

  report(from: HostId, report: ProtectReport): void {
    const known = this.#pending.get(report.vm);
    if (known !== undefined && !isNewer(report, known.report)) return;
    const { vm, name, epoch } = report;
    this.#options.log.debug(`${name}: ${from} requests protection at epoch ${epoch}`, { vm });
    this.#pending.set(report.vm, {
      report,
      attempts: 0,
      inFlight: false,
      dueMs: this.#firstDueMs(),
      loggedProblem: '',
    });
  }

  forget(report: UnprotectReport): void {
    const known = this.#pending.get(report.vm);
    if (known !== undefined && known.report.epoch <= report.epoch) this.#pending.delete(report.vm);
  }

  storageChanged(vms: readonly VmId[]): void {
    for (const vm of vms) {
      const pending = this.#pending.get(vm);
      if (pending !== undefined) pending.dueMs = 0;
    }
  }

  advance(nowMs: number): void {
    for (const pending of this.#pending.values()) {
      if (!pending.inFlight && pending.dueMs <= nowMs) void this.#write(pending);
    }
  }

  nextWakeMs(): number {
    let next = Number.POSITIVE_INFINITY;
    for (const pending of this.#pending.values()) {
      if (!pending.inFlight) next = Math.min(next, pending.dueMs);
    }
    return next;
  }

  /** The master abdicated. A write in flight may still commit, but none is retried. */
  close(): void {
    this.#isClosed = true;
    this.#pending.clear();
  }

  /** In a mass failover, writes wait for each other. A restarted VM is still protected meanwhile, at its former epoch. */
  #firstDueMs(): number {
    if (!this.#isFailingOver()) return 0;
    const nowMs = this.#options.clock.now();
    if (nowMs >= this.#batch.endsAtMs)
      this.#batch = { endsAtMs: nowMs + haLimits.protectBatchMs, reports: 0 };
    this.#batch.reports += 1;
    return this.#batch.reports < haLimits.batchFrom ? 0 : this.#batch.endsAtMs;
  }

  async #write(pending: Pending): Promise<void> {
    const { vmAccess, probe, log, clock, random, onSettled } = this.#options;
    const { vm, name, epoch } = pending.report;
    const { vm: _, ...state } = pending.report;
    const value: ProtectionState = { protected: true, ...state };
    pending.inFlight = true;
    let problem = null;
    try {
      await vmAccess.protect(vm, value);
      probe.reached({ at: 'protection.set', vm, protected: true, epoch });
    } catch (error) {
      problem = asHoldfastError(error);
    }
    if (this.#isClosed) return;
    pending.inFlight = false;
    const isCurrent = this.#pending.get(vm) === pending; // else a newer epoch was reported, or the VM was forgotten
    if (problem === null || problem.code === 'conflict' || problem.code === 'unknown-vm') {
      if (isCurrent) this.#pending.delete(vm);
      const outcome =
        problem === null ? `protected (epoch ${epoch})` : `not protected: ${problem.message}`;
      log.info(`${name}: ${outcome}`, { vm, epoch });
    } else {
      pending.attempts += 1;
      const delayMs = backoffMs(haLimits.protectRetry, pending.attempts - 1);
      pending.dueMs = clock.now() + withJitter(delayMs, random);
      const isNew = pending.loggedProblem !== problem.message;
      pending.loggedProblem = problem.message;
      const text = `${name}: could not be protected yet: ${problem.message}`;
      log[isNew ? 'warn' : 'debug'](text, { vm, epoch });
    }
    onSettled();
  }
}

function isNewer(a: ProtectReport, b: ProtectReport): boolean {
  return (a.epoch - b.epoch || (a.specVersion ?? 0) - (b.specVersion ?? 0)) > 0;
}
