// The source's side of the queue: carries out the master's orders, and reports this host's migrations to whichever
// host is master. That is also how a new master learns of them.

import { asHoldfastError, HoldfastError } from '../../model/errors.ts';
import { hasEnded, limitsOf, type Migration } from '../../model/ha/migration.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import { noPayload } from '../../peer/frame.ts';
import type { MigrationContext } from './context.ts';
import { migrationLimits } from './limits.ts';
import type { MigrationOrder } from './order.ts';

export class SourceAgent {
  readonly #context: MigrationContext;
  /** Migrations that the runner does not list: it has not begun them yet, or has refused them. */
  readonly #unlisted = new Map<string, Migration>();
  /** Ended migrations that a master has confirmed. */
  #confirmed = new Set<string>();
  #isReportDue = false;
  #reportedAtMs = Number.NEGATIVE_INFINITY;

  constructor(context: MigrationContext) {
    this.#context = context;
    const { peer, runner } = context;
    runner.migrations.onChange(() => this.#changed());
    peer.on('moves.begin', (from, order, _payload, reply) => {
      const refusal = this.#notMaster(from) ?? this.#outdated(order);
      if (refusal !== null) return reply.fail(refusal);
      reply.ok(null);
      void this.#migrate(order);
    });
    peer.serve('moves.pullReplicas', async ({ vm }) => {
      await context.storage.relocateReplicasTo(vm, context.self);
    });
    peer.serve('moves.hasten', async ({ id }, { from }) => {
      if (this.#notMaster(from) === null) runner.migrations.hasten(id);
    });
    peer.serve('moves.abort', ({ vm }, { from }) => {
      const refusal = this.#notMaster(from);
      return refusal === null ? runner.migrations.cancel(vm) : Promise.reject(refusal);
    });
  }

  advance(nowMs: number): void {
    const { peer, runner } = this.#context;
    const master = this.#context.master();
    if (master === null) return;
    if (!this.#isReportDue && nowMs < this.#reportedAtMs + migrationLimits.reportMs) return;
    this.#isReportDue = false;
    const listed = runner.migrations.list();
    for (const { id } of listed) this.#unlisted.delete(id);
    const all = [...listed, ...this.#unlisted.values()];
    const report = all.filter(({ id }) => !this.#confirmed.has(id));
    if (report.length === 0) return;
    this.#reportedAtMs = nowMs;
    this.#confirmed = new Set(all.map(({ id }) => id).filter((id) => this.#confirmed.has(id)));
    peer.request(
      master,
      'moves.report',
      report,
      noPayload,
      migrationLimits.requestTimeoutMs,
      (error) => {
        if (error !== null) return;
        for (const { id } of report.filter(hasEnded)) {
          this.#confirmed.add(id);
          this.#unlisted.delete(id);
        }
      },
    );
  }

  /** The last master may have failed before it passed on what it had confirmed. */
  masterChanged(): void {
    this.#confirmed.clear();
    this.#isReportDue = true;
  }

  #changed(): void {
    this.#isReportDue = true;
    this.#context.scheduleTurn();
  }

  #notMaster(from: HostId): HoldfastError | null {
    const master = this.#context.master();
    if (master === from) return null;
    const text = `${this.#context.self} follows ${master ?? 'no master'} and refuses requests from ${from}`;
    return new HoldfastError('no-master', text);
  }

  /** The runner remembers ids only while it runs, so an order for an earlier daemon might be a repetition. */
  #outdated({ instance }: MigrationOrder): HoldfastError | null {
    if (instance === this.#context.instance) return null;
    return new HoldfastError('conflict', `the daemon on ${this.#context.self} was restarted`);
  }

  async #migrate({ migration, moveReplicas }: MigrationOrder): Promise<void> {
    const { runner, clock } = this.#context;
    const { id, vm, to, reason, user } = migration;
    this.#unlisted.set(id, migration);
    try {
      const { phase } = await runner.migrations.start({
        id,
        vm,
        to,
        reason,
        ...(user && { user }),
        ...limitsOf(migration),
      });
      this.#unlisted.delete(id);
      if (phase === 'completed' && moveReplicas) this.#pullReplicas(to, vm, migration.name);
    } catch (thrown) {
      const error = asHoldfastError(thrown).message;
      this.#unlisted.set(id, { ...migration, phase: 'failed', endedAt: clock.wallTime(), error });
    }
    this.#changed();
  }

  #pullReplicas(to: HostId, vm: VmId, name: string): void {
    const { peer, emit } = this.#context;
    peer.ask(to, 'moves.pullReplicas', { vm }, migrationLimits.requestTimeoutMs).catch((error) => {
      const text = `The replicas of VM ${name} do not follow it to ${to}: ${asHoldfastError(error).message}`;
      emit('storage.moveRefused', text, { id: vm, name });
    });
  }
}
