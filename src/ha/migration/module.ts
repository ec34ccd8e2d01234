// The migration queue's part on each host: passes requests to the master, keeps a copy of its migrations, and runs the
// queue while this host is master.

import { asHoldfastError, HoldfastError, isError } from '../../model/errors.ts';
import { action, advise } from '../../model/facts/action.ts';
import {
  hasEnded,
  type Migration,
  type MigrationReason,
  type MigrationRequest,
} from '../../model/ha/migration.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import { append } from '../../model/primitives/multimap.ts';
import type { TypedReply } from '../../peer/typed-peer.ts';
import { pause } from '../../ports/clock.ts';
import { inSlices } from '../../ports/slices.ts';
import type { StuckVm } from '../../schema/cluster/maintenance.ts';
import type { OrderedStart } from '../failover/io.ts';
import type { FailoverState } from '../failover/state.ts';
import { unknownOutcomes } from '../messages.ts';
import type { HaMigrations, NetworkStay, RuleViolation } from '../migration-api.ts';
import { awaitsVoters, type MigrationContext } from './context.ts';
import { groupRelocation } from './group-relocation.ts';
import { migrationLimits } from './limits.ts';
import type { MigrationMessages, MigrationsUpdate } from './messages.ts';
import { escapeOf, stayOf, stayOfMigrant } from './network-escape.ts';
import { guardOf } from './network-guard.ts';
import { NetworkMigrations } from './network-migrations.ts';
import { isRunning, type MigrationOrder, reservationOf } from './order.ts';
import { inferOutcome } from './outcome.ts';
import { MigrationPlanner } from './planner.ts';
import { type Preempt, preemption } from './preemption.ts';
import { Publisher } from './publisher.ts';
import { checkedPlan, MigrationQueue } from './queue.ts';
import { RuleMigrations } from './rule-migrations.ts';
import { SourceAgent } from './source-agent.ts';
import { MigrationTable } from './table.ts';

interface Mastership {
  readonly queue: MigrationQueue;
  readonly publisher: Publisher;
  readonly ruleMigrations: RuleMigrations;
  readonly networkMigrations: NetworkMigrations;
  readonly relocate: ReturnType<typeof groupRelocation>;
  readonly preempt: Preempt;
  /** Since when the failovers have been busy; null if they are not. */
  busySinceMs: number | null;
  isReady: boolean;
}

export class MigrationModule implements HaMigrations {
  readonly #context: MigrationContext;
  readonly #table = new MigrationTable((migration) => this.#ended(migration));
  readonly #source: SourceAgent;
  readonly #waiters = new Map<string, ((migration: Migration) => void)[]>();
  #mastership: Mastership | null = null;
  #lastMaster: HostId | null = null;
  #violations: { readonly list: readonly RuleViolation[]; readonly atMs: number } | null = null;

  constructor(context: MigrationContext) {
    this.#context = context;
    this.#source = new SourceAgent(context);
    const { peer, clock } = context;
    peer.on('moves.request', (_from, request, _payload, reply) =>
      this.#asMaster(reply, (queue) => queue.request(request)),
    );
    peer.on('moves.cancel', (_from, { vm }, _payload, reply) =>
      this.#asMaster(reply, (queue) => queue.cancel(vm)),
    );
    peer.on('moves.list', (_from, { id }, _payload, reply) =>
      reply.ok(
        this.#table.all().filter(({ migration }) => id === undefined || migration.id === id),
      ),
    );
    peer.on('moves.report', (from, migrations, _payload, reply) =>
      this.#asMaster(reply, async (queue) => {
        queue.reported(from, migrations, clock.now());
        return null;
      }),
    );
    peer.on('moves.update', (from, update) => this.#updated(from, update));
  }

  async request(
    vm: VmId,
    reason: MigrationReason,
    request: MigrationRequest = {},
  ): Promise<Migration[]> {
    const orders = await this.#askMaster('moves.request', { vm, reason, request });
    this.#copy(orders.filter(({ migration }) => this.#table.get(migration.id) === undefined));
    return orders.map(({ migration }) => migration);
  }

  refusal(vm: VmId, to?: HostId, reason: MigrationReason = 'maintenance'): string | null {
    try {
      new MigrationPlanner(this.#context, this.#table.active()).plan(vm, {
        to,
        guard: guardOf(reason, to),
      });
      return null;
    } catch (error) {
      return asHoldfastError(error).message;
    }
  }

  stuck(vms: readonly VmId[], leavesSite?: true): Promise<StuckVm[]> {
    const planner = new MigrationPlanner(this.#context, this.#table.active());
    const options = { leavesSite, guard: guardOf('maintenance', undefined) };
    return inSlices(this.#context.clock, planner.unplannable(vms, options));
  }

  networkStay(vm: VmId): NetworkStay | null {
    const active = this.#table.active();
    const escape = escapeOf(this.#context, new MigrationPlanner(this.#context, active), vm);
    const own = active.find(({ migration }) => migration.vm === vm);
    if (own !== undefined) return stayOfMigrant(escape, own.migration);
    return stayOf(escape, (among) =>
      checkedPlan(this.#context, this.#table, { vm, reason: 'network', request: {}, among }),
    );
  }

  async cancel(vm: VmId): Promise<void> {
    const orders = await this.#askMaster('moves.cancel', { vm });
    await Promise.all(orders.map((id) => this.wait(id)));
  }

  async list(): Promise<Migration[]> {
    await this.#fetch({});
    const all = this.#table.all().map(({ migration }) => migration);
    return all.sort((a, b) => a.startedAt - b.startedAt);
  }

  active(): Migration[] {
    return this.#table.active().map(({ migration }) => migration);
  }

  awaitsVoters(vm: VmId): boolean {
    return this.active().some((it) => it.vm === vm && awaitsVoters(this.#context, it));
  }

  async get(id: string): Promise<Migration> {
    if (this.#table.get(id) === undefined) await this.#fetch({ id });
    const order = this.#table.get(id);
    if (order !== undefined) return order.migration;
    const hint = advise`Run ${action('GET /v1/migrations')} to see the recent ones.`;
    throw new HoldfastError('unknown-object', `There is no migration ${id}`, { hint });
  }

  async wait(id: string): Promise<Migration> {
    const first = await this.get(id);
    const migration = this.#table.get(id)?.migration ?? first;
    if (hasEnded(migration)) return migration;
    return new Promise((resolve) => append(this.#waiters, id, resolve));
  }

  violations(): readonly RuleViolation[] {
    if (this.#mastership !== null) return this.#mastership.ruleMigrations.violations;
    const { list = [], atMs = 0 } = this.#violations ?? {};
    return this.#context.clock.now() - atMs < 3 * migrationLimits.refreshMs ? list : [];
  }

  /** The memory and CPUs that active migrations need on their targets. */
  reservations(): OrderedStart[] {
    return this.#table.active().map(reservationOf);
  }

  forgetVm(vm: VmId): void {
    this.#table.forgetVm(vm);
  }

  elected(): void {
    const publisher = new Publisher(this.#context, this.#table);
    const queue = new MigrationQueue(this.#context, this.#table, (order) => {
      publisher.changed(order);
      this.#context.scheduleTurn();
    });
    this.#mastership = {
      queue,
      publisher,
      ruleMigrations: new RuleMigrations(this.#context, this.#table, queue),
      networkMigrations: new NetworkMigrations(this.#context, this.#table, queue),
      relocate: groupRelocation(this.#context, queue),
      preempt: preemption(this.#context, queue),
      busySinceMs: null,
      isReady: false,
    };
  }

  abdicated(): void {
    this.#mastership?.queue.close();
    this.#mastership = null;
  }

  /** Call it at least once per heartbeat interval. `failovers` is null on an agent. */
  advance(failovers: FailoverState | null, nowMs: number): void {
    const master = this.#context.master();
    if (master !== this.#lastMaster) this.#source.masterChanged();
    this.#lastMaster = master;
    this.#source.advance(nowMs);
    const mastership = this.#mastership;
    if (mastership === null || failovers === null) return this.#settleOrphans(nowMs);
    mastership.isReady = failovers.isReady;
    if (!failovers.isReady) return;
    mastership.busySinceMs = failovers.isBusy ? (mastership.busySinceMs ?? nowMs) : null;
    const isHeld =
      nowMs - (mastership.busySinceMs ?? Number.NEGATIVE_INFINITY) < migrationLimits.failoverHoldMs;
    mastership.preempt(failovers.lackingCapacity, this.#table.active().filter(isRunning));
    mastership.queue.advance(nowMs, !isHeld);
    mastership.networkMigrations.advance(nowMs, !isHeld);
    mastership.relocate(nowMs, !isHeld, failovers.absentMembers);
    mastership.ruleMigrations.advance(nowMs, !isHeld, failovers.absentMembers);
    mastership.publisher.advance(this.violations(), nowMs);
  }

  /** Ends the migrations that only an earlier master knew. */
  #settleOrphans(nowMs: number): void {
    for (const order of this.#table.active()) {
      if (nowMs - this.#table.updatedAtMs(order.migration.id) < migrationLimits.orphanedMs)
        continue;
      const silence = `${this.#context.self} lost contact with the master that had ordered it`;
      this.#table.put(inferOutcome(this.#context, order, silence), nowMs);
    }
  }

  #updated(from: HostId, { moves: orders, violations }: MigrationsUpdate): void {
    if (from !== this.#context.master()) return;
    this.#violations = { list: violations, atMs: this.#context.clock.now() };
    this.#copy(orders);
  }

  #copy(orders: readonly MigrationOrder[]): void {
    if (this.#mastership !== null) return;
    for (const order of orders) this.#table.put(order, this.#context.clock.now());
  }

  /** Brings the copy up to date, if the master answers. */
  async #fetch(which: { readonly id?: string }): Promise<void> {
    const { peer } = this.#context;
    const master = this.#context.master();
    if (master === null) return;
    this.#copy(
      await peer.ask(master, 'moves.list', which, migrationLimits.reachTimeoutMs).catch(() => []),
    );
  }

  #ended(migration: Migration): void {
    for (const resolve of this.#waiters.get(migration.id) ?? []) resolve(migration);
    this.#waiters.delete(migration.id);
  }

  /** A request is repeated only if it was certainly not carried out. */
  async #askMaster<Name extends 'moves.request' | 'moves.cancel'>(
    type: Name,
    body: MigrationMessages[Name]['request'],
  ): Promise<MigrationMessages[Name]['response']> {
    const { peer, clock, self } = this.#context;
    const askedAtMs = clock.now();
    const deadlineMs = askedAtMs + migrationLimits.masterWaitMs;
    const timeoutMs =
      migrationLimits.requestTimeoutMs +
      (type === 'moves.cancel' ? migrationLimits.abortTimeoutMs : 0);
    for (; clock.now() < deadlineMs; await pause(clock, migrationLimits.reportMs / 2)) {
      if (this.#context.hasStalledSince(askedAtMs)) {
        throw new HoldfastError('unreachable', `${self} was stalled; try again`);
      }
      const master = this.#context.master();
      if (master === null || (master !== self && !peer.isConnected(master))) continue;
      try {
        return await peer.ask(master, type, body, timeoutMs);
      } catch (thrown) {
        if (isError(thrown, 'no-master')) continue;
        const { code } = asHoldfastError(thrown);
        const isLost = master !== self && (code === 'timeout' || !peer.isConnected(master));
        if (!unknownOutcomes.includes(code) || !isLost) throw thrown;
        const hint = advise`Run ${action('GET /v1/migrations')} to see whether it got the request.`;
        throw new HoldfastError('outcome-unknown', `The master ${master} did not answer`, { hint });
      }
    }
    throw new HoldfastError('no-master', `${self} has no HA master, which orders migrations`);
  }

  #asMaster<Response>(
    reply: TypedReply<Response>,
    act: (queue: MigrationQueue) => Promise<Response>,
  ): void {
    const { self, master, scheduleTurn } = this.#context;
    const mastership = this.#mastership;
    if (mastership?.isReady !== true || master() !== self) {
      reply.fail(new HoldfastError('no-master', `${self} is not the master`));
      return;
    }
    act(mastership.queue).then(
      (response) => {
        scheduleTurn();
        reply.ok(response);
      },
      (error: unknown) => reply.fail(asHoldfastError(error)),
    );
  }
}
