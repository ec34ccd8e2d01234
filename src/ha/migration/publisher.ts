// Copies the master's migrations to its agents, so that any host can show them and any can succeed the master. It is
// silent while there is nothing to copy.

import type { RuleViolation } from '../migration-api.ts';
import type { MigrationContext } from './context.ts';
import { migrationLimits } from './limits.ts';
import type { MigrationOrder } from './order.ts';
import type { MigrationTable } from './table.ts';

export class Publisher {
  readonly #context: MigrationContext;
  readonly #table: MigrationTable;
  readonly #changed = new Map<string, MigrationOrder>();
  #refreshedAtMs = Number.NEGATIVE_INFINITY;
  #violations = '[]';

  constructor(context: MigrationContext, table: MigrationTable) {
    this.#context = context;
    this.#table = table;
  }

  changed(order: MigrationOrder): void {
    this.#changed.set(order.migration.id, order);
  }

  advance(violations: readonly RuleViolation[], nowMs: number): void {
    const { peer, membership } = this.#context;
    const isRefresh = nowMs >= this.#refreshedAtMs + migrationLimits.refreshMs;
    if (isRefresh) {
      this.#refreshedAtMs = nowMs;
      const recent = this.#table.endedSince(nowMs - 2 * migrationLimits.refreshMs);
      for (const order of [...recent, ...this.#table.active()]) this.changed(order);
    }
    const text = JSON.stringify(violations);
    const areViolationsDue = text !== this.#violations || (isRefresh && violations.length > 0);
    if (this.#changed.size === 0 && !areViolationsDue) return;
    this.#violations = text;
    const hosts = [...membership.hosts()].filter((host) => peer.isConnected(host));
    peer.sendAll(hosts, 'moves.update', { moves: [...this.#changed.values()], violations });
    this.#changed.clear();
  }
}
