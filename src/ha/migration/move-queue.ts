// The master's queue of moves. It accepts requests, orders the sources within the limits on concurrent migrations, and
// follows each move to its end. It lives from one election to the next abdication, and continues with the moves that
// its host's table has from the last master.

import { asHoldfastError, HoldfastError } from '../../model/errors.ts';
import { hasEnded, type Migration, type MigrationReason } from '../../model/ha/migration.ts';
import { epoch, type HostId, type VmId } from '../../model/ids.ts';
import { isDisarmed } from '../../model/settings/settings.ts';
import { noPayload } from '../../peer/frame.ts';
import { unknownOutcomes } from '../messages.ts';
import { backOffRefusal, causeOf, failedHostsOf } from './back-off.ts';
import { instanceOf, type MoveContext } from './context.ts';
import { moveLimits } from './limits.ts';
import type { MoveRequest } from './messages.ts';
import { isQueued, isRunning, type Move, withMigration } from './move.ts';
import { type MovePlan, MovePlanner } from './move-planner.ts';
import type { MoveTable } from './move-table.ts';
import { inferOutcome } from './outcome.ts';

const optionalReasons: readonly MigrationReason[] = ['rule', 'failback', 'balance'];

export interface QueueRequest extends MoveRequest {
  /** Without a target: the hosts to choose from; absent: all. */
  readonly among?: readonly HostId[];
}

export class MoveQueue {
  readonly #context: MoveContext;
  readonly #table: MoveTable;
  readonly #onChange: (move: Move) => void;
  readonly #electedAtMs: number;
  /** Outcomes that the hosts' VM lists do not show yet. Whoever sees a move end may ask for the next one at once. */
  readonly #outcomes = new Map<string, { readonly move: Move; readonly untilMs: number }>();
  /** Why running moves are being cancelled. */
  readonly #preempted = new Map<string, string>();
  #isClosed = false;

  constructor(context: MoveContext, table: MoveTable, onChange: (move: Move) => void) {
    this.#context = context;
    this.#table = table;
    this.#onChange = onChange;
    this.#electedAtMs = context.clock.now();
  }

  close(): void {
    this.#isClosed = true;
  }

  planner(): MovePlanner {
    return new MovePlanner(this.#context, this.#table.active());
  }

  /** Asks the target whether it reaches the objects. If it does not, the next best one is asked. */
  async request(request: QueueRequest): Promise<Move[]> {
    const { vm, reason, among } = request;
    const unreaching = new Set<HostId>();
    const reaching = new Set<HostId>();
    for (;;) {
      if (this.#isClosed) throw new HoldfastError('no-master', 'The master has just changed');
      const under = reason === 'user' ? [] : this.#batchOf(vm);
      if (under.length > 0) return under;
      const failedHosts = failedHostsOf(this.#context, this.#table, vm, reason);
      const plan = this.planner().plan(vm, {
        to: request.request.to,
        among,
        unreaching,
        failedHosts,
        avoidsQuarantine: optionalReasons.includes(reason),
      });
      for (const { view } of plan.movers) {
        const refusal = backOffRefusal(this.#context, this.#table, view.vm, reason);
        if (refusal === null) continue;
        throw new HoldfastError('conflict', `Cannot migrate VM ${view.name}: ${refusal}`);
      }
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
    for (const move of batch.filter(isQueued)) this.#end(move, 'cancelled', 'it was requested');
    const aborts = await Promise.allSettled(batch.filter(isRunning).map((it) => this.#abort(it)));
    const failure = aborts.find((it) => it.status === 'rejected');
    if (failure !== undefined) throw failure.reason;
    return batch.map(({ migration }) => migration.id);
  }

  /** Cancels a running move in favour of a failover. */
  preempt(move: Move, why: string): void {
    const { id, name } = move.migration;
    this.#context.log.info(`${name}: cancelling its migration, because ${why}`);
    this.#preempted.set(id, why);
    this.#abort(move).catch(() => this.#preempted.delete(id));
  }

  async #abort({ migration: { from, vm } }: Move): Promise<void> {
    await this.#context.peer.ask(from, 'moves.abort', { vm }, moveLimits.abortTimeoutMs);
  }

  /** Takes in a source's report. Migrations that are new to this master were ordered by an earlier one. */
  reported(source: HostId, migrations: readonly Migration[], nowMs: number): void {
    for (const migration of migrations) {
      const known = this.#table.get(migration.id);
      const move = { ...(known ?? this.#adopt(source, migration)), migration, isInferred: false };
      if (!hasEnded(migration) || known === undefined) this.#put(move);
      else if (!this.#outcomes.has(migration.id)) {
        this.#outcomes.set(migration.id, { move, untilMs: nowMs + moveLimits.listsMs });
      }
    }
  }

  /** `mayBegin`: false while queued moves must wait for a failover. */
  advance(nowMs: number, mayBegin: boolean): void {
    for (const [id, { move, untilMs }] of this.#outcomes) {
      if (nowMs < untilMs && !this.#isShownByLists(move)) continue;
      this.#outcomes.delete(id);
      const why = move.migration.phase === 'cancelled' ? this.#preempted.get(id) : undefined;
      this.#preempted.delete(id);
      this.#put(why === undefined ? move : withMigration(move, { phase: 'failed', error: why }));
      if (move.migration.phase !== 'completed') this.#dropRestOfBatch(move);
    }
    const active = this.#table.active();
    for (const move of active) {
      if (!this.#outcomes.has(move.migration.id) && this.#isAbandoned(move, nowMs)) {
        this.#put(inferOutcome(this.#context, move));
      }
    }
    // The last master may have begun a move that is still queued in this host's copy. Its source reports it first.
    const isInformed = nowMs >= this.#electedAtMs + moveLimits.takeOverMs;
    if (mayBegin && active.some(isQueued)) this.#beginQueued(isInformed);
  }

  #beginQueued(isInformed: boolean): void {
    // One that waits for its VM sends nothing, and must not hold up the others.
    const running = this.#table
      .active()
      .filter((it) => isRunning(it) && it.migration.waitReason === undefined);
    const count = (end: 'from' | 'to', host: HostId): number =>
      running.filter(({ migration }) => migration[end] === host).length;
    for (const { migration } of this.#table.active().filter(isQueued)) {
      const move = this.#table.get(migration.id);
      if (move === undefined || !isQueued(move)) continue; // its group has just failed
      if (this.#isHaltedByDisarming(move)) {
        this.#end(move, 'cancelled', 'HA was disarmed');
        continue;
      }
      if (!isInformed && this.#table.updatedAtMs(migration.id) < this.#electedAtMs) continue;
      if (count('from', migration.from) >= moveLimits.perSource) continue;
      if (count('to', migration.to) >= moveLimits.perTarget) continue;
      const checked = this.#checkAgain(move);
      if (checked?.migration.to === migration.to) running.push(this.#begin(checked));
    }
  }

  /** A group that has begun to move finishes. */
  #isHaltedByDisarming({ migration: { reason }, batch }: Move): boolean {
    const { settings, clock } = this.#context;
    if ((reason !== 'rule' && reason !== 'failback') || !isDisarmed(settings, clock.wallTime()))
      return false;
    return !this.#table
      .all()
      .some((it) => it.batch === batch && it.migration.phase !== 'cancelled' && !isQueued(it));
  }

  /** Much may have changed while the move was queued. Returns it, possibly with another target, or ends it. */
  #checkAgain(move: Move): Move | null {
    const { vm, id, to, from } = move.migration;
    const others = this.#table.active().filter(({ migration }) => migration.id !== id);
    const planner = new MovePlanner(this.#context, others);
    try {
      const mover = planner.mover(vm);
      if (mover.from !== from || mover.row.epoch !== move.epoch) {
        throw new HoldfastError('conflict', 'the VM was restarted');
      }
      const refusal = planner.refusal(vm, [mover], to);
      if (refusal === null) return move;
      if (move.isPinned || planner.rules(vm).movingWith(vm).length > 1) {
        throw new HoldfastError(refusal.code, refusal.text);
      }
      return this.#put(withMigration(move, { to: planner.plan(vm).to }));
    } catch (error) {
      this.#end(move, 'failed', asHoldfastError(error).message);
      this.#dropRestOfBatch(move);
      return null;
    }
  }

  /** The order is sent once. If it or its answer is lost, the source's reports or their absence decide. */
  #begin(queued: Move): Move {
    const move = this.#put(withMigration(queued, { phase: 'preparing' }));
    const { id, from } = move.migration;
    const { requestTimeoutMs } = moveLimits;
    this.#context.peer.request(from, 'moves.begin', move, noPayload, requestTimeoutMs, (error) => {
      if (error === null || this.#isClosed || unknownOutcomes.includes(error.code)) return;
      if (this.#table.get(id) !== move) return;
      this.#end(move, 'failed', error.message);
      this.#dropRestOfBatch(move);
    });
    return move;
  }

  #isAbandoned(move: Move, nowMs: number): boolean {
    const { id, from, vm } = move.migration;
    const isSourceGone = instanceOf(this.#context, from) !== move.instance;
    if (isQueued(move)) return isSourceGone;
    const silentMs = nowMs - Math.max(this.#table.updatedAtMs(id), this.#electedAtMs);
    if (silentMs >= moveLimits.silenceMs) return true;
    // The guest may yet turn up on the target, or with the source's next daemon.
    return isSourceGone && this.#context.membership.vms.report(vm)?.row.state === 'running';
  }

  #isShownByLists({ migration: { vm, to, phase } }: Move): boolean {
    const report = this.#context.membership.vms.report(vm);
    if (phase === 'completed') return report?.host === to && report.row.state === 'running';
    const target = this.#context.targets().find(({ host }) => host === to);
    return report?.row.migratingTo === undefined && !target?.running.some((it) => it.vm === vm);
  }

  async #reaches({ to, movers }: MovePlan): Promise<boolean> {
    const vms = movers.map(({ view }) => view.vm);
    try {
      const answer = await this.#context.peer.ask(
        to,
        'ha.canReach',
        { vms },
        moveLimits.reachTimeoutMs,
      );
      return answer.vms.length === vms.length;
    } catch {
      return false;
    }
  }

  #enqueue({ to, movers }: MovePlan, { reason, request, among }: QueueRequest): Move[] {
    const { random, clock } = this.#context;
    const { bandwidthBytesPerSecond, autoConverge } = request;
    const batch = random.id();
    return movers.map(({ view: { vm, name }, from, row }, index) =>
      this.#put({
        migration: {
          id: index === 0 ? batch : random.id(),
          vm,
          name,
          from,
          to,
          reason,
          ...(bandwidthBytesPerSecond === undefined ? {} : { bandwidthBytesPerSecond }),
          ...(autoConverge === undefined ? {} : { autoConverge }),
          phase: 'queued',
          progress: null,
          downtimeMs: null,
          error: null,
          startedAt: clock.wallTime(),
          endedAt: null,
        },
        batch,
        epoch: row.epoch,
        cpus: row.cpus,
        memoryBytes: row.memoryBytes,
        instance: instanceOf(this.#context, from) ?? '',
        isPinned: (request.to ?? among) !== undefined,
        moveReplicas: request.moveReplicas === true,
        cause: causeOf(this.#context, vm, reason),
      }),
    );
  }

  #adopt(source: HostId, migration: Migration): Move {
    const { vm, id, reason } = migration;
    const report = this.#context.membership.vms.report(vm);
    // A migration that has ended says nothing about the present guest.
    const row = report?.host === source && !hasEnded(migration) ? report.row : undefined;
    return {
      migration,
      batch: id,
      isPinned: true,
      moveReplicas: false,

      cpus: row?.cpus ?? 0,
      memoryBytes: row?.memoryBytes ?? 0,
      epoch: row?.epoch ?? epoch(0),
      instance: instanceOf(this.#context, source) ?? '',
      cause: row === undefined ? '' : causeOf(this.#context, vm, reason),
    };
  }

  /** The active moves of the request that moves the VM or its group, its own first. */
  #batchOf(vm: VmId): Move[] {
    const active = this.#table.active();
    const own = active.filter(({ migration }) => migration.vm === vm);
    const batch = own[0]?.batch ?? this.#table.history(vm)?.last.batch;
    return [...own, ...active.filter((it) => it.batch === batch && !own.includes(it))];
  }

  /** The fewer members of a group have left when one of them cannot, the fewer must come back. */
  #dropRestOfBatch({ batch, migration }: Move): void {
    for (const move of this.#table.active()) {
      if (move.batch !== batch || !isQueued(move)) continue;
      this.#end(move, 'failed', `${migration.name}, which is in its group, was not migrated`);
    }
  }

  /** Ends a move that its source has not begun. */
  #end(move: Move, phase: 'failed' | 'cancelled', error: string): void {
    const { clock, emit } = this.#context;
    const { vm, name, to } = move.migration;
    this.#put(withMigration(move, { phase, error, endedAt: clock.wallTime() }));
    emit('vm.migrationFailed', `VM ${name} was not migrated to ${to}: ${error}.`, { id: vm, name });
  }

  #put(move: Move): Move {
    if (this.#table.put(move, this.#context.clock.now())) this.#onChange(move);
    return move;
  }
}
