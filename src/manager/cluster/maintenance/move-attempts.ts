// Asks the master to move VMs, and decides when to ask again. A refusal costs nothing, and is retried for as long as
// the caller wants. A migration that has failed costs bandwidth and slows the guest, so the pauses grow.

import { retryPauseMs } from '../../../ha/migration/limits.ts';
import { asHoldfastError } from '../../../model/errors.ts';
import type { Migration, MigrationRequest } from '../../../model/ha/migration.ts';
import type { VmId } from '../../../model/ids.ts';
import type { HostContext } from '../../context/host.ts';
import type { LeaveReason } from './origins.ts';

const retryMs = 2000;
const maxFailures = 3;

export interface MoveAttempt {
  /** Its request or its migration is under way. */
  isBusy: boolean;
  /** Why the last attempt did not move it. */
  problem: string | null;
  /** Since when the master has refused every request; null if it accepted the last one. */
  refusedSinceMs: number | null;
  failures: number;
  retryAtMs: number;
}

export function keepsFailing({ failures }: MoveAttempt): boolean {
  return failures >= maxFailures;
}

export class MoveAttempts {
  readonly #context: HostContext;
  readonly #attempts = new Map<VmId, MoveAttempt>();

  constructor(context: HostContext) {
    this.#context = context;
  }

  get(vm: VmId): MoveAttempt | undefined {
    return this.#attempts.get(vm);
  }

  busy(): VmId[] {
    return [...this.#attempts].filter(([, { isBusy }]) => isBusy).map(([vm]) => vm);
  }

  isDue(vm: VmId): boolean {
    const attempt = this.#attempts.get(vm);
    if (attempt === undefined) return true;
    const isTime = this.#context.clock.now() >= attempt.retryAtMs;
    return isTime && !attempt.isBusy;
  }

  /** Forgets the history of all VMs that are not moving, except those that `keep` names. */
  forget(keep: ReadonlySet<VmId> = new Set()): void {
    for (const [vm, { isBusy }] of this.#attempts) {
      if (!isBusy && !keep.has(vm)) this.#attempts.delete(vm);
    }
  }

  /** Resolves when the master has answered, and never rejects. The VM's `together` group is busy with it. */
  async request(vm: VmId, reason: LeaveReason, request: MigrationRequest): Promise<void> {
    const { ha, clock } = this.#context;
    const attempt = this.#attempt(vm);
    attempt.isBusy = true;
    try {
      const migrations = await ha.migrations.request(vm, reason, request);
      attempt.isBusy = false;
      for (const migration of migrations) void this.#follow(migration);
    } catch (error) {
      const { code, reason: why } = asHoldfastError(error);
      attempt.isBusy = false;
      attempt.problem = why;
      if (code !== 'no-master') attempt.refusedSinceMs ??= clock.now();
    }
    attempt.retryAtMs = clock.now() + retryMs;
  }

  async #follow({ id, vm }: Migration): Promise<void> {
    const { ha, clock } = this.#context;
    const attempt = this.#attempt(vm);
    attempt.isBusy = true;
    attempt.refusedSinceMs = null;
    // Without an outcome, as after a change of master, the VM's location tells whether to ask again.
    const ended = await ha.migrations.wait(id).catch(() => null);
    attempt.isBusy = false;
    attempt.retryAtMs = clock.now() + retryMs;
    if (ended === null || ended.phase === 'completed') return;
    attempt.failures = ended.phase === 'cancelled' ? maxFailures : attempt.failures + 1;
    // After the master's own pause, whose refusal would make the VM look blocked. What a user has cancelled stays so.
    attempt.retryAtMs += ended.phase === 'cancelled' ? Infinity : retryPauseMs(attempt.failures);
    const how = ended.phase === 'cancelled' ? 'was cancelled' : `failed: ${ended.error}`;
    attempt.problem = `its migration to ${ended.to} ${how}`;
  }

  #attempt(vm: VmId): MoveAttempt {
    const fresh = { isBusy: false, problem: null, refusedSinceMs: null, failures: 0, retryAtMs: 0 };
    return this.#attempts.getOrInsert(vm, fresh);
  }
}
