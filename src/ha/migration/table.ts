// The migrations that a host knows. The master writes its own table, and agents copy it. Each host also derives the
// history of each VM, so that a new master continues the back-off.

import { hasEnded, type Migration } from '../../model/ha/migration.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import { migrationLimits } from './limits.ts';
import type { MigrationOrder } from './order.ts';

interface Entry {
  readonly order: MigrationOrder;
  readonly updatedAtMs: number;
}

/** How a VM's latest migrations have ended. */
export interface MigrationHistory {
  readonly last: MigrationOrder;
  readonly endedAtMs: number;
  /** The targets of the consecutive migrations with the cause of the last that did not complete, the latest last. */
  readonly failedHosts: readonly HostId[];
}

export class MigrationTable {
  readonly #active = new Map<string, Entry>();
  readonly #ended = new Map<string, Entry>();
  readonly #histories = new Map<VmId, MigrationHistory>();
  readonly #onEnded: (migration: Migration) => void;

  constructor(onEnded: (migration: Migration) => void) {
    this.#onEnded = onEnded;
  }

  get(id: string): MigrationOrder | undefined {
    return (this.#active.get(id) ?? this.#ended.get(id))?.order;
  }

  updatedAtMs(id: string): number {
    return (this.#active.get(id) ?? this.#ended.get(id))?.updatedAtMs ?? Number.NEGATIVE_INFINITY;
  }

  /** In the order in which they were queued. */
  active(): MigrationOrder[] {
    return [...this.#active.values()].map(({ order }) => order);
  }

  endedSince(atMs: number): MigrationOrder[] {
    return [...this.#ended.values()].filter((it) => it.updatedAtMs >= atMs).map((it) => it.order);
  }

  all(): MigrationOrder[] {
    return [...this.endedSince(Number.NEGATIVE_INFINITY), ...this.active()];
  }

  history(vm: VmId): MigrationHistory | undefined {
    return this.#histories.get(vm);
  }

  forgetVm(vm: VmId): void {
    this.#histories.delete(vm);
  }

  /** Returns false if the migration has ended before. Messages may be late, so only an inferred outcome is replaced. */
  put(order: MigrationOrder, nowMs: number): boolean {
    const { id } = order.migration;
    const ended = this.#ended.get(id)?.order;
    if (ended !== undefined && (ended.isInferred !== true || order.isInferred === true))
      return false;
    if (!hasEnded(order.migration)) {
      this.#ended.delete(id);
      this.#active.set(id, { order, updatedAtMs: nowMs });
      return true;
    }
    this.#active.delete(id);
    this.#ended.set(id, { order, updatedAtMs: nowMs });
    const [oldest] = this.#ended.keys();
    if (this.#ended.size > migrationLimits.endedKept && oldest !== undefined)
      this.#ended.delete(oldest);
    this.#record(order, nowMs);
    this.#onEnded(order.migration);
    return true;
  }

  #record(order: MigrationOrder, nowMs: number): void {
    const { vm, id, to, phase } = order.migration;
    const before = this.#histories.get(vm);
    if (before !== undefined && before.last.epoch > order.epoch) return;
    const earlier = before?.last.cause === order.cause ? before.failedHosts : [];
    const attempts = before?.last.migration.id === id ? earlier : [...earlier, to];
    const failedHosts = phase === 'completed' ? [] : attempts;
    this.#histories.set(vm, { last: order, endedAtMs: nowMs, failedHosts });
  }
}
