// Runs the operations on this host's VMs, and on stopped ones, one at a time for each VM. It enforces the table in
// src/model/operations/conflicts.ts. See docs/internals/protocols/operations.md.

import { HoldfastError } from '../../model/errors.ts';
import { action, advise } from '../../model/facts/action.ts';
import type { VmId } from '../../model/ids.ts';
import {
  type GuestRequest,
  isRepeatable,
  type OperationKind,
  operationOutcome,
  operationRules,
  ranks,
  requestOutcome,
} from '../../model/operations/conflicts.ts';
import { Control, VmMoved } from '../../model/operations/control.ts';
import type { Offer } from '../../model/vm/capabilities.ts';
import { shutdownGraceOf } from '../../model/vm/shutdown-grace.ts';
import { pause, settlesWithin } from '../../ports/clock.ts';
import type { LockStatus } from '../../storage/api/storage.ts';
import type { VmOperations } from '../api.ts';
import type { RunnerContext } from '../context.ts';
import type { LocalVm, LocalVms } from '../local-vms.ts';
import { holdOfGuest, type Operation, whileLocked } from './held.ts';
import { assertNoGaps, blockerOf, repositoryOutage, unfinishedResize } from './readiness.ts';
import { Turn } from './turn.ts';

const pollMs = 100;
/** How long an operation waits for a VM that is not ready, and a request for an operation to end. */
const turnTimeoutMs = 30_000;
/** How long a VM is kept free for a start that has asked for it. */
const reservationMs = 10_000;

type Work<Result> = (operation: Operation) => Promise<Result>;

interface Waiter {
  readonly vm: VmId;
  readonly turn: Turn;
  /** An index of `ranks`, or higher for an urgent migration. */
  rank: number;
  wasHere: boolean;
  /** Why it waited last; null if it has not. */
  reason: string | null;
  /** Since when the VM has been free, but not ready for it. */
  hinderedSinceMs: number | null;
}

const byRank = (a: Waiter, b: Waiter): number => b.rank - a.rank;

export class Operations implements VmOperations {
  readonly #context: RunnerContext;
  readonly #vms: LocalVms;
  readonly #offer: () => Offer | undefined;
  readonly #active = new Map<VmId, Turn>();
  /** The VMs that are kept free for a request, until their lock has a later epoch. */
  readonly #reservations = new Set<{ readonly vm: VmId; readonly why: string; epoch: number }>();
  /** When the sweep first found the lock of a protected VM free. */
  readonly #unlockedSince = new Map<VmId, { readonly epoch: number; readonly atMs: number }>();
  /** By rank, then by arrival. */
  #waiters: Waiter[] = [];

  constructor(context: RunnerContext, vms: LocalVms, offer: () => Offer | undefined) {
    this.#offer = offer;
    this.#context = context;
    this.#vms = vms;
    context.storage.onYield(async (vm) => {
      const turn = this.#active.get(vm);
      if (turn?.isOffline !== true || !turn.rule.yields) return;
      turn.interrupt('its lock is needed');
      await turn.ended;
    });
    context.storage.onLease({
      // Nothing has to be paused: reads of the store wait for the lease, and so does the verification of a capture.
      lapsed: (vm, onPaused) => {
        const turn = this.#active.get(vm);
        if (turn?.isOffline && turn.rule.content === 'reads' && !vms.has(vm)) onPaused();
      },
    });
  }

  /** Waits for the VM, and does the work under its lock. The messages of its own errors are clauses, for `explained`. */
  async run<Result>(
    vm: VmId,
    kind: OperationKind,
    control: Control,
    work: Work<Result>,
  ): Promise<Result> {
    const turn = new Turn(kind, control);
    const rank = ranks.indexOf(control.rank);
    const waiter: Waiter = { vm, turn, rank, wasHere: false, reason: null, hinderedSinceMs: null };
    this.#waiters = [...this.#waiters, waiter].sort(byRank);
    let reportedTask: string | undefined;
    try {
      for (;;) {
        const reason = this.#reasonToWait(waiter);
        if (reason === null) break;
        const task = this.#active.get(vm)?.cancellableTask;
        if (reason !== waiter.reason || task !== reportedTask) control.reportWait(reason, task);
        reportedTask = task;
        waiter.reason = reason;
        await pause(this.#context.clock, pollMs);
      }
    } finally {
      this.#waiters = this.#waiters.filter((one) => one !== waiter);
      if (waiter.reason !== null) control.reportWait(null);
    }
    return this.#perform(vm, turn, work);
  }

  /** Does the work only if nothing else wants the VM. Resolves with false if it has not begun, or was interrupted. Rejects if
   * it has failed by itself. */
  async runIfIdle(
    vm: VmId,
    kind: OperationKind,
    work: Work<void>,
    onBytes: Operation['report'] = () => {},
  ): Promise<boolean> {
    const { storage } = this.#context;
    if (!this.#vms.has(vm)) {
      if (storage.vm(vm)?.accessible.accessible !== true) return false;
      const lock = await storage.lockStatus(vm);
      if (lock.remainingMs > 0 || this.#isLeftToHa(vm, kind, lock)) return false;
    }
    this.#unlockedSince.delete(vm);
    const outcome = { isInterrupted: true };
    try {
      await this.run(vm, kind, new Control({ rank: 'background', onBytes }), (operation) =>
        work(operation).finally(() => {
          outcome.isInterrupted = operation.obstacle() !== null;
        }),
      );
      return true;
    } catch (error) {
      if (outcome.isInterrupted) return false;
      throw error;
    }
  }

  /** Keeps operations away from a guest that has just been adopted, until its clean-up has ended. */
  recover(entry: LocalVm, cleanUp: () => Promise<void>): void {
    void this.#occupy(entry.vm, new Turn('recovery', new Control({ rank: 'background' })), cleanUp);
  }

  busyWith(vm: VmId): { readonly kind: OperationKind; readonly text: string } | null {
    return this.#active.get(vm) ?? null;
  }

  assertAllows(vm: VmId, request: GuestRequest): void {
    const turn = this.#active.get(vm);
    if (turn && requestOutcome(request, turn.kind) === 'refuse') throw this.#busy(vm, turn);
  }

  async makeWay(vm: VmId, request: 'start' | 'reboot'): Promise<void> {
    const { clock, storage } = this.#context;
    const turn = this.#active.get(vm);
    // A VM that runs already is not started again.
    if (turn === undefined || (request === 'start' && !turn.isOffline)) return;
    const outcome = requestOutcome(request, turn.kind);
    if (outcome === 'refuse') throw this.#busy(vm, turn);
    const reservation = { vm, why: `the VM is being ${request}ed`, epoch: Infinity };
    const release = () => void this.#reservations.delete(reservation);
    this.#reservations.add(reservation);
    if (outcome === 'cancel') turn.displace(reservation.why);
    await settlesWithin(clock, turnTimeoutMs, turn.ended);
    const isBusy = this.#active.get(vm) === turn;
    reservation.epoch = storage.vm(vm)?.lock.epoch ?? 0;
    if (isBusy || request === 'reboot') release();
    else clock.after(reservationMs, release);
    if (isBusy) throw this.#busy(vm, turn);
  }

  /** Like `interrupt`, for a user's stop. */
  makeWayForStop(vm: VmId): Promise<unknown> | undefined {
    const why = 'the VM is being stopped';
    const turn = this.#active.get(vm);
    if (turn?.isOffline === false) turn.displace(why);
    return this.interrupt(vm, why);
  }

  /** For a guest that is about to be stopped. An operation that may have stopped its processors is waited for, for a limited
   * time. Undefined if there is none. */
  interrupt(vm: VmId, why: string): Promise<unknown> | undefined {
    const { clock, timings } = this.#context;
    for (const one of this.#waiters) {
      if (one.vm === vm && one.turn.rule.copiesMemory) one.turn.interrupt(why);
    }
    const turn = this.#active.get(vm);
    if (turn === undefined || turn.isOffline) return undefined;
    turn.interrupt(why);
    return turn.rule.copiesMemory && settlesWithin(clock, timings.leaseDurationMs, turn.ended);
  }

  /** A stream of memory ends with the daemon, and no guest is to be left with its processors stopped. */
  async interruptMemoryCopies(why: string): Promise<void> {
    for (const { turn } of this.#waiters) if (turn.rule.copiesMemory) turn.interrupt(why);
    const copying = [...this.#active].filter(([, turn]) => turn.rule.copiesMemory);
    await Promise.all(copying.flatMap(([vm]) => this.interrupt(vm, why) ?? []));
  }

  hastenMigrations(why: string): void {
    for (const { vm, turn } of this.#waiters) {
      if (turn.kind === 'migration') this.#active.get(vm)?.interrupt(why);
    }
  }

  /** Lets the VM's waiting migration go first, and ends work that can begin again afterwards. */
  makeWayForMigration(vm: VmId, why: string): void {
    const waiter = this.#waiters.find((one) => one.vm === vm && one.turn.kind === 'migration');
    if (waiter === undefined) return;
    waiter.rank = ranks.length;
    this.#waiters.sort(byRank);
    const turn = this.#active.get(vm);
    if (turn === undefined || !isRepeatable(turn.kind) || !turn.displace(why)) return;
    const name = this.#context.storage.vm(vm)?.name ?? vm;
    const text = `The ${turn.rule.title} of VM ${name} was interrupted, because ${why}. It begins again after the migration.`;
    this.#context.emit('vm.copyInterrupted', text, { vm, name });
  }

  /** A protected VM is left to the host that gets it. But HA may have given it up, or find no host, so work that yields
   * waits only for a while. A guest's lock is never taken: the guest may be paused, and resume. */
  #isLeftToHa(vm: VmId, kind: OperationKind, lock: LockStatus): boolean {
    const { isProtected, holder, use, epoch } = lock;
    if (!isProtected) return false;
    if (!operationRules[kind].yields || (holder !== null && use === undefined)) return true;
    const nowMs = this.#context.clock.now();
    const since = this.#unlockedSince.get(vm);
    if (since?.epoch === epoch) return nowMs - since.atMs < turnTimeoutMs;
    this.#unlockedSince.set(vm, { epoch, atMs: nowMs });
    return true;
  }

  #busy(vm: VmId, turn: Turn): HoldfastError {
    return refusal(turn, `VM ${this.#context.storage.vm(vm)?.name ?? vm} is busy: ${turn.text}`);
  }

  /** Null: it is the waiter's turn. Throws if that will not come. */
  #reasonToWait(waiter: Waiter): string | null {
    const { vm, turn } = waiter;
    turn.assertWanted();
    if (this.#vms.isClosed) throw new HoldfastError('stopped', 'the daemon is stopping');
    assertNoGaps(this.#context, vm, turn.rule);
    waiter.wasHere ||= this.#vms.has(vm) || this.#vms.isIncoming(vm);
    const active = this.#active.get(vm);
    if (active !== undefined) {
      const outcome = operationOutcome(turn.kind, turn.control.rank, active.kind);
      if (outcome === 'refuse') throw refusal(active, active.text);
      if (outcome === 'cancel') active.interrupt(turn.text);
      return active.text;
    }
    const reason =
      this.#reservation(vm) ??
      this.#blocker(waiter) ??
      this.#predecessor(waiter)?.turn.text ??
      null;
    if (reason !== null && turn.control.rank === 'background') throw refusal(turn, reason);
    return reason;
  }

  #reservation(vm: VmId): string | null {
    const epoch = this.#context.storage.vm(vm)?.lock.epoch ?? 0;
    return [...this.#reservations].find((one) => one.vm === vm && one.epoch >= epoch)?.why ?? null;
  }

  /** One that is hindered is passed over, because it may be waiting for the clean-up behind it. */
  #predecessor(waiter: Waiter): Waiter | undefined {
    const ahead = this.#waiters.slice(0, this.#waiters.indexOf(waiter));
    return ahead.find((one) => one.vm === waiter.vm && one.hinderedSinceMs === null);
  }

  #blocker(waiter: Waiter): string | null {
    const { self, clock, timings } = this.#context;
    const { vm, turn } = waiter;
    if (this.#vms.isIncoming(vm)) return `it is migrating to ${self}`;
    const entry = this.#vms.get(vm);
    // Its lock must not be taken now: another host may be about to resume or restart it.
    if (entry === undefined && waiter.wasHere && turn.rule.power !== 'off') throw new VmMoved();
    if (entry === undefined && turn.rule.power === 'running') {
      throw new HoldfastError('not-running', `it is not running on ${self}`);
    }
    if (entry !== undefined && turn.rule.power === 'off' && !entry.life.is('stopping')) {
      throw new HoldfastError('lock-held', `it is running on ${self}`);
    }
    const blocker =
      blockerOf(this.#context, vm, entry, turn.kind) ??
      repositoryOutage(this.#context, vm, turn.rule, this.#offer);
    waiter.hinderedSinceMs = blocker && (waiter.hinderedSinceMs ?? clock.now());
    if (blocker === null) return null;
    // A user who has just asked is told of a fault at once.
    const isPatient = blocker.isPassing || waiter.reason !== null || turn.control.rank !== 'user';
    const graceMs = entry?.life.is('starting', 'stopping')
      ? shutdownGraceOf(this.#context.storage.vm(vm)?.spec, timings)
      : 0;
    if (isPatient && clock.now() - (waiter.hinderedSinceMs ?? 0) < turnTimeoutMs + graceMs) {
      return blocker.reason;
    }
    throw new HoldfastError('conflict', blocker.reason, { hint: blocker.hint ?? tryAgain });
  }

  #perform<Result>(vm: VmId, turn: Turn, work: Work<Result>): Promise<Result> {
    const entry = this.#vms.get(vm);
    turn.isOffline = entry === undefined;
    return this.#occupy(vm, turn, async () => {
      if (entry !== undefined) {
        const operation = turn.on(holdOfGuest(this.#vms, entry));
        await Promise.race([entry.hardwareChange, new Promise(operation.onCancel)]);
        operation.assertWanted();
        turn.control.precondition();
        return work(operation);
      }
      return whileLocked(this.#context, this.#vms, vm, turn.rule, async (hold) => {
        // Only under the lock is the record known to be current.
        assertNoGaps(this.#context, vm, turn.rule);
        const resize = unfinishedResize(this.#context, vm, turn.kind);
        if (resize !== null) throw new HoldfastError('conflict', resize, { hint: tryAgain });
        turn.assertWanted();
        turn.control.precondition();
        return work(turn.on(hold));
      });
    });
  }

  async #occupy<Result>(vm: VmId, turn: Turn, work: () => Promise<Result>): Promise<Result> {
    const entry = this.#vms.get(vm);
    this.#active.set(vm, turn);
    if (entry !== undefined) entry.operation = turn.rule;
    void entry?.cpuShare?.sync();
    try {
      return await work();
    } finally {
      this.#active.delete(vm);
      if (entry !== undefined) entry.operation = null;
      void entry?.cpuShare?.sync();
      turn.end();
    }
  }
}

const tryAgain = 'Try again when that has ended.';

function refusal({ control: { task } }: Turn, message: string): HoldfastError {
  const hint =
    task && advise`Wait for it, or end it: ${action('POST /v1/tasks/:id/cancel', { id: task })}.`;
  return new HoldfastError('conflict', message, { hint: hint ?? tryAgain });
}
