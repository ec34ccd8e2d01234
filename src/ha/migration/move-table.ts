// The moves that a host knows. The master writes its own table, and agents copy it. Each host also derives the history
// of each VM, so that a new master continues the back-off.

import { hasEnded, type Migration } from '../../model/ha/migration.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import { moveLimits } from './limits.ts';
import type { Move } from './move.ts';

interface Entry {
  readonly move: Move;
  readonly updatedAtMs: number;
}

/** How a VM's latest moves have ended. */
export interface MoveHistory {
  readonly last: Move;
  readonly endedAtMs: number;
  /** The targets of the consecutive moves with the cause of the last that did not complete, the latest last. */
  readonly failedHosts: readonly HostId[];
}

export class MoveTable {
  readonly #active = new Map<string, Entry>();
  readonly #ended = new Map<string, Entry>();
  readonly #histories = new Map<VmId, MoveHistory>();
  readonly #onEnded: (migration: Migration) => void;

  constructor(onEnded: (migration: Migration) => void) {
    this.#onEnded = onEnded;
  }

  get(id: string): Move | undefined {
    return (this.#active.get(id) ?? this.#ended.get(id))?.move;
  }

  updatedAtMs(id: string): number {
    return (this.#active.get(id) ?? this.#ended.get(id))?.updatedAtMs ?? Number.NEGATIVE_INFINITY;
  }

  /** In the order in which they were queued. */
  active(): Move[] {
    return [...this.#active.values()].map(({ move }) => move);
  }

  endedSince(atMs: number): Move[] {
    return [...this.#ended.values()].filter((it) => it.updatedAtMs >= atMs).map((it) => it.move);
  }

  all(): Move[] {
    return [...this.endedSince(Number.NEGATIVE_INFINITY), ...this.active()];
  }

  history(vm: VmId): MoveHistory | undefined {
    return this.#histories.get(vm);
  }

  forgetVm(vm: VmId): void {
    this.#histories.delete(vm);
  }

  /** Returns false if the move has ended before. Messages may be late, so only an inferred outcome is replaced. */
  put(move: Move, nowMs: number): boolean {
    const { id } = move.migration;
    const ended = this.#ended.get(id)?.move;
    if (ended !== undefined && (ended.isInferred !== true || move.isInferred === true))
      return false;
    if (!hasEnded(move.migration)) {
      this.#ended.delete(id);
      this.#active.set(id, { move, updatedAtMs: nowMs });
      return true;
    }
    this.#active.delete(id);
    this.#ended.set(id, { move, updatedAtMs: nowMs });
    const [oldest] = this.#ended.keys();
    if (this.#ended.size > moveLimits.endedKept && oldest !== undefined) this.#ended.delete(oldest);
    this.#record(move, nowMs);
    this.#onEnded(move.migration);
    return true;
  }

  #record(move: Move, nowMs: number): void {
    const { vm, id, to, phase } = move.migration;
    const before = this.#histories.get(vm);
    if (before !== undefined && before.last.epoch > move.epoch) return;
    const earlier = before?.last.cause === move.cause ? before.failedHosts : [];
    const attempts = before?.last.migration.id === id ? earlier : [...earlier, to];
    const failedHosts = phase === 'completed' ? [] : attempts;
    this.#histories.set(vm, { last: move, endedAtMs: nowMs, failedHosts });
  }
}
