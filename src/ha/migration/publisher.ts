// Copies the master's moves to its agents, so that any host can show them and any can succeed the master. It is silent
// while there is nothing to copy.

import type { RuleViolation } from './api.ts';
import type { MoveContext } from './context.ts';
import { moveLimits } from './limits.ts';
import type { Move } from './move.ts';
import type { MoveTable } from './move-table.ts';

export class Publisher {
  readonly #context: MoveContext;
  readonly #table: MoveTable;
  readonly #changed = new Map<string, Move>();
  #refreshedAtMs = Number.NEGATIVE_INFINITY;
  #violations = '[]';

  constructor(context: MoveContext, table: MoveTable) {
    this.#context = context;
    this.#table = table;
  }

  changed(move: Move): void {
    this.#changed.set(move.migration.id, move);
  }

  advance(violations: readonly RuleViolation[], nowMs: number): void {
    const { peer, membership } = this.#context;
    const isRefresh = nowMs >= this.#refreshedAtMs + moveLimits.refreshMs;
    if (isRefresh) {
      this.#refreshedAtMs = nowMs;
      const recent = this.#table.endedSince(nowMs - 2 * moveLimits.refreshMs);
      for (const move of [...recent, ...this.#table.active()]) this.changed(move);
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
