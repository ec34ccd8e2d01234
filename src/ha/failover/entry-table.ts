// The entries of all VMs under failover, in restart order, and the VMs that were dismissed: those that turned out to be
// powered off or removed, and are ignored until the directory has caught up.

import type { VmId } from '../../model/ids.ts';
import type { Log } from '../../ports/log.ts';
import { haLimits } from '../limits.ts';
import type { AttemptLog } from './attempts.ts';
import type { Entry } from './entry.ts';
import type { Outbox } from './outbox.ts';

export class EntryTable {
  readonly #attempts: AttemptLog;
  readonly #outbox: Outbox;
  readonly #log: Log;
  readonly #entries = new Map<VmId, Entry>();
  readonly #dismissedUntilMs = new Map<VmId, number>();
  /** The entries in restart order; null after a change, until the order is needed again. */
  #order: Entry[] | null = null;

  constructor(attempts: AttemptLog, outbox: Outbox, log: Log) {
    this.#attempts = attempts;
    this.#outbox = outbox;
    this.#log = log;
  }

  get size(): number {
    return this.#entries.size;
  }

  /** True if there are neither entries nor dismissed VMs. */
  get isEmpty(): boolean {
    return this.#entries.size === 0 && this.#dismissedUntilMs.size === 0;
  }

  get(vm: VmId): Entry | undefined {
    return this.#entries.get(vm);
  }

  /** All entries, oldest first. */
  all(): Iterable<Entry> {
    return this.#entries.values();
  }

  inOrder(): readonly Entry[] {
    this.#order ??= [...this.#entries.values()].sort(compareEntries);
    return this.#order;
  }

  /** Calls `work` for each entry in restart order. An error with one VM is logged and does not stop the others. */
  forEachInOrder(work: (entry: Entry) => void): void {
    for (const entry of this.inOrder()) {
      try {
        work(entry);
      } catch (error) {
        this.#log.error(`${entry.name}: ${String(error)}`, { vm: entry.vm });
      }
    }
  }

  /** Must be called when the rank of an entry may have changed. */
  reorder(): void {
    this.#order = null;
  }

  add(entry: Entry): void {
    this.#entries.set(entry.vm, entry);
    this.reorder();
  }

  /** Ends the failover of a VM. */
  remove(entry: Entry, why: string, nowMs: number): void {
    entry.leave(why);
    this.#attempts.resolved(entry.vm, nowMs);
    this.#entries.delete(entry.vm);
    this.reorder();
    this.#outbox.note(entry, 'over', nowMs, why);
  }

  /** Ends the failover of a VM that should not run after all. */
  dismiss(entry: Entry, why: string, nowMs: number): void {
    this.#dismissedUntilMs.set(entry.vm, nowMs + haLimits.dismissMs);
    this.remove(entry, why, nowMs);
  }

  /** When the VM's dismissal ends; undefined if it has none. */
  dismissedUntilMs(vm: VmId): number | undefined {
    return this.#dismissedUntilMs.get(vm);
  }

  clearDismissal(vm: VmId): void {
    this.#dismissedUntilMs.delete(vm);
  }

  expireDismissals(nowMs: number): void {
    for (const [vm, untilMs] of this.#dismissedUntilMs) {
      if (untilMs <= nowMs) this.#dismissedUntilMs.delete(vm);
    }
  }

  nextExpiryMs(): number {
    let next = Number.POSITIVE_INFINITY;
    for (const untilMs of this.#dismissedUntilMs.values()) next = Math.min(next, untilMs);
    return next;
  }
}

function compareEntries(a: Entry, b: Entry): number {
  return a.rank - b.rank || (a.vm < b.vm ? -1 : a.vm > b.vm ? 1 : 0);
}
