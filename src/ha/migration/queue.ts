// The master's queue of migrations. It accepts requests, orders the sources within the limits on concurrent migrations,
// and follows each migration to its end. It lives from one election to the next abdication, and continues with the
// migrations that its host's table has from the last master.

import { aboutVm, asHoldfastError, HoldfastError } from '../../model/errors.ts';
import { anyVm, type Subject } from '../../model/facts/subject.ts';
import { sizingOf } from '../../model/ha/footprint.ts';
import {
  hasEnded,
  limitsOf,
  type Migration,
  type MigrationReason,
  withoutBandwidthLimit,
} from '../../model/ha/migration.ts';
import { ruleSubjects } from '../../model/ha/rule-subjects.ts';
import { epoch, type HostId, type VmId } from '../../model/ids.ts';
import { isDisarmed } from '../../model/settings/settings.ts';
import { noPayload } from '../../peer/frame.ts';
import { unknownOutcomes } from '../messages.ts';
import { backOffRefusal, causeOf, failedHostsOf } from './back-off.ts';
import { awaitsVoters, instanceOf, type MigrationContext } from './context.ts';
import { migrationLimits } from './limits.ts';
import type { OrderRequest } from './messages.ts';
import { escapeOf, faultyPaths, pathsOf } from './network-escape.ts';
import { guardOf } from './network-guard.ts';
import {
  isQueued,
  isRunning,
  type MigrationOrder,
  type NetworkGuard,
  withMigration,
} from './order.ts';
import { inferOutcome } from './outcome.ts';
import { type MigrationPlan, MigrationPlanner } from './planner.ts';
import type { MigrationTable } from './table.ts';

const optionalReasons: readonly MigrationReason[] = ['rule', 'failback', 'balance', 'network'];
/** Those that HA queues by itself. */
const ownReasons: readonly MigrationReason[] = ['rule', 'failback', 'network'];

export interface QueueRequest extends OrderRequest {
  /** Without a target: the hosts to choose from; absent: all. */
  readonly among?: readonly HostId[];
  /** Absent: that of its reason. */
  readonly guard?: NetworkGuard;
}

const isLimited = ({ migration }: MigrationOrder): boolean =>
  migration.bandwidthBytesPerSecond !== undefined;

function guardFor({ guard, reason, request }: QueueRequest): NetworkGuard | undefined {
  return guard ?? guardOf(reason, request.to);
}

/** Throws the reason for which the queue refuses the request. */
export function checkedPlan(
  context: MigrationContext,
  table: MigrationTable,
  request: QueueRequest,
  unreaching: ReadonlySet<HostId> = new Set(),
): MigrationPlan {
  const { vm, reason, among } = request;
  const plan = new MigrationPlanner(context, table.active()).plan(vm, {
    to: request.request.to,
    among,
    leavesSite: request.request.leavesSite,
    unreaching,
    failedHosts: failedHostsOf(context, table, vm, reason),
    avoidsQuarantine: optionalReasons.includes(reason),
    guard: guardFor(request),
  });
  for (const { view } of plan.migrants) {
    const refusal = backOffRefusal(context, table, view.vm, reason);
    if (refusal === null) continue;
    const { name } = view;
    throw new HoldfastError('conflict', aboutVm(name, refusal, `Cannot migrate VM ${name}`));
  }
  return plan;
}

export class MigrationQueue {
  readonly #context: MigrationContext;
  readonly #table: MigrationTable;
  readonly #onChange: (order: MigrationOrder) => void;
  readonly #electedAtMs: number;
  /** Outcomes that the hosts' VM lists do not show yet. Whoever sees a migration end may ask for the next one at
   * once. */
  readonly #outcomes = new Map<
    string,
    { readonly order: MigrationOrder; readonly untilMs: number }
  >();
  /** Why running migrations are being cancelled. */
  readonly #preempted = new Map<string, Pick<Migration, 'error' | 'subjects'>>();
  #isClosed = false;

  constructor(
    context: MigrationContext,
    table: MigrationTable,
    onChange: (order: MigrationOrder) => void,
  ) {
    this.#context = context;
    this.#table = table;
    this.#onChange = onChange;
    this.#electedAtMs = context.clock.now();
  }

  close(): void {
    this.#isClosed = true;
  }

  planner(): MigrationPlanner {
    return new MigrationPlanner(this.#context, this.#table.active());
  }

  /** Asks the target whether it reaches the objects. If it does not, the next best one is asked. */
  async request(request: QueueRequest): Promise<MigrationOrder[]> {
    const { vm, reason } = request;
    const unreaching = new Set<HostId>();
    const reaching = new Set<HostId>();
    for (;;) {
      if (this.#isClosed) throw new HoldfastError('no-master', 'The master has just changed');
      const under = reason === 'user' ? [] : this.#batchOf(vm);
      if (under.length > 0) return under;
      const plan = checkedPlan(this.#context, this.#table, request, unreaching);
      if (reaching.has(plan.to)) return this.#enqueue(plan, request);
      ((await this.#reaches(plan)) ? reaching : unreaching).add(plan.to);
    }
  }

  async cancel(vm: VmId): Promise<string[]> {
    const batch = this.#batchOf(vm);
    if (batch.length === 0) {
      const name = this.#context.storage.vm(vm)?.name ?? vm;
      throw new HoldfastError('conflict', `VM ${name} is not migrating`);
    }
    for (const order of batch.filter(isQueued)) this.#end(order, 'cancelled', 'it was requested');
    const aborts = await Promise.allSettled(batch.filter(isRunning).map((it) => this.#abort(it)));
    const failure = aborts.find((it) => it.status === 'rejected');
    if (failure !== undefined) throw failure.reason;
    return batch.map(({ migration }) => migration.id);
  }

  /** Cancels a running migration in favour of a failover. */
  preempt(order: MigrationOrder, waiting: Subject): void {
    this.#fail(order, `the restart of VM ${waiting.name} needs its memory`, [waiting]);
  }

  /** Cancels the migrations of a request, unless one of its guests is switching over or has arrived. */
  callOff({ batch }: MigrationOrder, why: string): void {
    const orders = this.#table.all().filter((it) => it.batch === batch);
    const isOver = ({ migration: { id, phase } }: MigrationOrder): boolean =>
      phase === 'switching' || phase === 'completed' || this.#outcomes.has(id);
    if (orders.some(isOver)) return;
    for (const order of orders) {
      if (isQueued(order)) this.#end(order, 'failed', why);
      else if (isRunning(order) && !this.#preempted.has(order.migration.id))
        this.#fail(order, why, []);
    }
  }

  /** Frees the migration of a guest that is cut off from what slows it down. Call it repeatedly. */
  hasten(order: MigrationOrder): void {
    const { id, from, waitReason } = order.migration;
    if (order.isUrgent !== true) {
      const migration = isQueued(order) ? withoutBandwidthLimit(order.migration) : order.migration;
      this.#put({ ...order, migration, isUrgent: true });
    }
    if (isQueued(order) || (waitReason === undefined && !isLimited(order))) return;
    this.#context.peer
      .ask(from, 'moves.hasten', { id }, migrationLimits.requestTimeoutMs)
      .catch(() => undefined);
  }

  #fail(order: MigrationOrder, why: string, subjects: readonly Subject[]): void {
    const { id, name } = order.migration;
    this.#context.log.info(`${name}: cancelling its migration, because ${why}`);
    this.#preempted.set(id, { error: why, subjects });
    this.#abort(order).catch(() => this.#preempted.delete(id));
  }

  async #abort({ migration: { from, vm } }: MigrationOrder): Promise<void> {
    await this.#context.peer.ask(from, 'moves.abort', { vm }, migrationLimits.abortTimeoutMs);
  }

  /** Takes in a source's report. Migrations that are new to this master were ordered by an earlier one. */
  reported(source: HostId, migrations: readonly Migration[], nowMs: number): void {
    for (const migration of migrations) {
      const known = this.#table.get(migration.id);
      const order = { ...(known ?? this.#adopt(source, migration)), migration, isInferred: false };
      if (!hasEnded(migration) || known === undefined) this.#put(order);
      else if (!this.#outcomes.has(migration.id)) {
        this.#outcomes.set(migration.id, { order, untilMs: nowMs + migrationLimits.listsMs });
      }
    }
  }

  /** `mayBegin`: false while queued migrations must wait for a failover. */
  advance(nowMs: number, mayBegin: boolean): void {
    for (const [id, { order, untilMs }] of this.#outcomes) {
      if (nowMs < untilMs && !this.#isShownByLists(order)) continue;
      this.#outcomes.delete(id);
      const why = order.migration.phase === 'cancelled' ? this.#preempted.get(id) : undefined;
      this.#preempted.delete(id);
      this.#put(why === undefined ? order : withMigration(order, { phase: 'failed', ...why }));
      if (order.migration.phase !== 'completed') this.#dropRestOfBatch(order);
    }
    const active = this.#table.active();
    for (const order of active) {
      if (!this.#outcomes.has(order.migration.id) && this.#isAbandoned(order, nowMs)) {
        this.#put(inferOutcome(this.#context, order));
      }
    }
    if (mayBegin && active.some(isQueued)) this.#beginQueued(this.isInformed(nowMs));
  }

  /** The last master may have begun a migration that is still queued in this host's copy. Its source reports it first. */
  isInformed(nowMs: number): boolean {
    return nowMs >= this.#electedAtMs + migrationLimits.takeOverMs;
  }

  #beginQueued(isInformed: boolean): void {
    const running = this.#table.active().filter((it) => isRunning(it) && !this.#isWaiting(it));
    // A guest that is cut off does not wait for migrations that a bandwidth limit draws out.
    const count = (end: 'from' | 'to', { migration, isUrgent }: MigrationOrder): number =>
      running.filter(
        (it) =>
          it.migration[end] === migration[end] && (!isUrgent || it.isUrgent || !isLimited(it)),
      ).length;
    const queued = this.#table.active().filter(isQueued);
    queued.sort((a, b) => Number(b.isUrgent === true) - Number(a.isUrgent === true));
    for (const { migration } of queued) {
      const order = this.#table.get(migration.id);
      if (order === undefined || !isQueued(order)) continue; // its group has just failed
      if (this.#isHaltedByDisarming(order)) {
        this.#end(order, 'cancelled', 'HA was disarmed');
        continue;
      }
      if (!isInformed && this.#table.updatedAtMs(migration.id) < this.#electedAtMs) continue;
      if (count('from', order) >= migrationLimits.perSource) continue;
      if (count('to', order) >= migrationLimits.perTarget) continue;
      if (this.#isObsolete(order)) {
        for (const one of this.#batchOf(migration.vm))
          this.#end(one, 'cancelled', 'it would no longer help against a network fault');
        continue;
      }
      const checked = this.#checkAgain(order);
      if (checked?.migration.to === migration.to) running.push(this.#begin(checked));
    }
  }

  /** Whether it waits for its VM, or for the voters that must decide its lock transfer. It sends nothing then, and must
   * not hold up the others. */
  #isWaiting({ migration }: MigrationOrder): boolean {
    return migration.waitReason !== undefined || awaitsVoters(this.#context, migration);
  }

  #isHaltedByDisarming(order: MigrationOrder): boolean {
    const { settings, clock } = this.#context;
    const isOwn = ownReasons.includes(order.migration.reason);
    return isOwn && isDisarmed(settings, clock.wallTime()) && !this.#hasBegun(order);
  }

  /** Whether a migration for a faulty network would no longer be queued, for any VM of its group. */
  #isObsolete(order: MigrationOrder): boolean {
    const { vm, reason, to } = order.migration;
    if (reason !== 'network' || this.#hasBegun(order)) return false;
    const planner = this.planner();
    return !this.#batchOf(vm).some(({ migration }) => {
      const escape = escapeOf(this.#context, planner, migration.vm);
      return escape !== null && 'among' in escape && escape.among.includes(to);
    });
  }

  /** A group that has begun to migrate finishes. */
  #hasBegun({ batch }: MigrationOrder): boolean {
    return this.#table
      .all()
      .some((it) => it.batch === batch && it.migration.phase !== 'cancelled' && !isQueued(it));
  }

  /** Much may have changed while the migration was queued. Returns it, possibly with another target, or ends it. */
  #checkAgain(order: MigrationOrder): MigrationOrder | null {
    const { vm, id, to, from } = order.migration;
    const others = this.#table.active().filter(({ migration }) => migration.id !== id);
    const planner = new MigrationPlanner(this.#context, others);
    try {
      const migrant = planner.migrant(vm);
      if (migrant.from !== from || migrant.row.epoch !== order.epoch) {
        throw new HoldfastError('conflict', 'the VM was restarted');
      }
      const isFixed = order.isPinned || planner.rules(vm).migratingWith(vm).length > 1;
      const guard = order.guard !== undefined && this.#hasBegun(order) ? undefined : order.guard;
      // One that may go elsewhere looks for a better target as soon as its own has a fault.
      const refusal = planner.refusal(vm, [migrant], to, { guard: isFixed ? guard : 'all' });
      if (refusal === null) return order;
      if (isFixed) throw new HoldfastError(refusal.code, refusal.text);
      const plan = planner.plan(vm, { guard });
      const wasTargetSound = this.#isSound(plan);
      return this.#put({ ...withMigration(order, { to: plan.to }), wasTargetSound });
    } catch (error) {
      this.#end(order, 'failed', asHoldfastError(error).message);
      this.#dropRestOfBatch(order);
      return null;
    }
  }

  /** The order is sent once. If it or its answer is lost, the source's reports or their absence decide. */
  #begin(queued: MigrationOrder): MigrationOrder {
    const order = this.#put(withMigration(queued, { phase: 'preparing' }));
    const { id, from } = order.migration;
    const { requestTimeoutMs } = migrationLimits;
    this.#context.peer.request(from, 'moves.begin', order, noPayload, requestTimeoutMs, (error) => {
      if (error === null || this.#isClosed || unknownOutcomes.includes(error.code)) return;
      if (this.#table.get(id) !== order) return;
      this.#end(order, 'failed', error.message);
      this.#dropRestOfBatch(order);
    });
    return order;
  }

  #isAbandoned(order: MigrationOrder, nowMs: number): boolean {
    const { id, from, vm } = order.migration;
    const isSourceGone = instanceOf(this.#context, from) !== order.instance;
    if (isQueued(order)) return isSourceGone;
    const silentMs = nowMs - Math.max(this.#table.updatedAtMs(id), this.#electedAtMs);
    // A cluster with long timings expects its hosts to stall for that long.
    if (silentMs >= Math.max(migrationLimits.silenceMs, this.#context.failAfterMs)) return true;
    // The guest may yet turn up on the target, or with the source's next daemon.
    return isSourceGone && this.#context.membership.vms.report(vm)?.row.state === 'running';
  }

  #isShownByLists({ migration: { vm, to, phase } }: MigrationOrder): boolean {
    const report = this.#context.membership.vms.report(vm);
    if (phase === 'completed') return report?.host === to && report.row.state === 'running';
    const target = this.#context.targets().find(({ host }) => host === to);
    return report?.row.migratingTo === undefined && !target?.running.some((it) => it.vm === vm);
  }

  async #reaches({ to, migrants }: MigrationPlan): Promise<boolean> {
    const vms = migrants.map(({ view }) => view.vm);
    try {
      const answer = await this.#context.peer.ask(
        to,
        'ha.canReach',
        { vms },
        migrationLimits.reachTimeoutMs,
      );
      return answer.vms.length === vms.length;
    } catch {
      return false;
    }
  }

  #isSound({ to, migrants }: MigrationPlan): boolean {
    const target = this.#context.targets().find(({ host }) => host === to);
    const paths = pathsOf(migrants.map(({ view }) => view));
    return target !== undefined && faultyPaths(target, paths).length === 0;
  }

  #enqueue(plan: MigrationPlan, asked: QueueRequest): MigrationOrder[] {
    const { to, migrants } = plan;
    const wasTargetSound = this.#isSound(plan);
    const { reason, request, among } = asked;
    const guard = guardFor(asked);
    const { random, clock } = this.#context;
    const limits = { ...this.#context.settings.get('migrationLimits'), ...limitsOf(request) };
    const batch = random.id();
    return migrants.map(({ view: { vm, name }, from, row }, index) =>
      this.#put({
        migration: {
          id: index === 0 ? batch : random.id(),
          vm,
          name,
          from,
          to,
          reason,
          ...(request.user && { user: request.user }),
          ...limits,
          phase: 'queued',
          progress: null,
          downtimeMs: null,
          error: null,
          startedAt: clock.wallTime(),
          endedAt: null,
        },
        batch,
        epoch: row.epoch,
        ...sizingOf(row),
        instance: instanceOf(this.#context, from) ?? '',
        isPinned: (request.to ?? among ?? request.leavesSite) !== undefined,
        moveReplicas: request.moveReplicas === true,
        ...(guard && { guard }),
        wasTargetSound,
        cause: causeOf(this.#context, vm, reason),
      }),
    );
  }

  #adopt(source: HostId, migration: Migration): MigrationOrder {
    const { vm, id, reason } = migration;
    const report = this.#context.membership.vms.report(vm);
    // A migration that has ended says nothing about the present guest.
    const row = report?.host === source && !hasEnded(migration) ? report.row : undefined;
    return {
      migration,
      batch: id,
      isPinned: true,
      moveReplicas: false,
      ...sizingOf(row ?? { cpus: 0, memoryBytes: 0 }),
      epoch: row?.epoch ?? epoch(0),
      instance: instanceOf(this.#context, source) ?? '',
      cause: row === undefined ? '' : causeOf(this.#context, vm, reason),
    };
  }

  /** The active migrations of the request that migrates the VM or its group, its own first. */
  #batchOf(vm: VmId): MigrationOrder[] {
    const active = this.#table.active();
    const own = active.filter(({ migration }) => migration.vm === vm);
    const batch = own[0]?.batch ?? this.#table.history(vm)?.last.batch;
    return [...own, ...active.filter((it) => it.batch === batch && !own.includes(it))];
  }

  /** The fewer members of a group have left when one of them cannot, the fewer must come back. */
  #dropRestOfBatch({ batch, migration }: MigrationOrder): void {
    for (const order of this.#table.active()) {
      if (order.batch !== batch || !isQueued(order)) continue;
      this.#end(order, 'failed', `${migration.name}, which is in its group, was not migrated`);
    }
  }

  /** Ends a migration that its source has not begun. */
  #end(order: MigrationOrder, phase: 'failed' | 'cancelled', error: string): void {
    const { clock, emit, storage } = this.#context;
    const { vm, name, to } = order.migration;
    const view = storage.vm(vm);
    const subjects = view === null ? [anyVm] : ruleSubjects(storage)(view);
    this.#put(withMigration(order, { phase, error, subjects, endedAt: clock.wallTime() }));
    emit(
      'vm.migrationFailed',
      `VM ${name} was not migrated to ${to}: ${error}.`,
      { id: vm, name },
      undefined,
      subjects,
    );
  }

  #put(order: MigrationOrder): MigrationOrder {
    if (this.#table.put(order, this.#context.clock.now())) this.#onChange(order);
    return order;
  }
}
