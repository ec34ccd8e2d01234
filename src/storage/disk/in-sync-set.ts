// Keeps the record's in-sync set true to what the components hold. A copy in trouble, or one that lost writes, leaves
// the record before a write is acknowledged without it. The last copy of a stripe is never removed: its content is the
// disk, and all requests wait for it.

import { type HoldfastError, isError } from '../../model/errors.ts';
import type { ComponentId } from '../../model/ids.ts';
import type { DiskRecord } from '../../model/record.ts';
import type { Timer } from '../../ports/clock.ts';
import {
  isDeviceError,
  type LossDecision,
  type Replica,
  type ReplicaFault,
} from '../mirror/replica.ts';
import { type DiskState, idsOf } from './disk-state.ts';
import type { RecordChanges } from './record-changes.ts';
import { joined, without } from './record-steps.ts';

/** Minimum time between two `full` events for the same copy. */
const fullEventIntervalMs = 60_000;

export class InSyncSet {
  private readonly state: DiskState;
  private readonly changes: RecordChanges;
  /** Called when another writer has opened the disk. */
  private readonly abandon: () => void;
  /** Called when there may be a copy to bring back. */
  private readonly onAbsent: () => void;
  /** One timer for the retries of all failed changes. */
  private retry: Timer | null = null;
  private again: (() => void)[] = [];
  /** Copies that were asked whether they are there. Others may be removed only once they answer. */
  private readonly probing = new Set<Replica>();
  private readonly fullReportedAtMs = new Map<ComponentId, number>();

  constructor(
    state: DiskState,
    changes: RecordChanges,
    on: { readonly fenced: () => void; readonly absent: () => void },
  ) {
    this.state = state;
    this.changes = changes;
    this.abandon = on.fenced;
    this.onAbsent = on.absent;
  }

  /** At opening: removes copies that did not answer, or lost writes, from the record before the first I/O. */
  async dropFromRecord(unusable: readonly Replica[]): Promise<void> {
    if (unusable.length === 0) return;
    const { options, fence } = this.state;
    for (const replica of unusable) replica.state = 'failing';
    const record = await options.change(options.object, (current) =>
      without(current, fence, idsOf(unusable)),
    );
    this.traceChange(record, unusable, []);
    for (const replica of unusable) this.dropped(replica);
  }

  onFault(replica: Replica, fault: ReplicaFault, error: HoldfastError | null): void {
    const { options, target, isClosed } = this.state;
    if (isClosed) return;
    if (fault === 'fenced') {
      options.log.warn(`disk ${options.name} was opened by somebody else`);
      this.fenced();
      return;
    }
    if (error?.code === 'disk-full') this.noteFull(replica, error);
    const isAlive = options.isReachable(replica.component.host);
    if (replica.state === 'syncing') {
      // A timeout of a reachable host says nothing about refusals: at the next take the component tells what the
      // trouble was.
      if (isDeviceError(error)) this.state.noteWriteRejected(replica);
      else if (!isAlive) options.refusals.forget(replica.component.id);
    }
    if (target?.has(replica) === true && replica.state === 'syncing') {
      if (isDeviceError(error) || isAlive)
        options.onUnfit(replica.component.store, target.begunAtMs);
      target.lose(replica);
    } else if (replica.state === 'syncing') this.cancelResync(replica);
    else if (!this.state.options.gate.isOpen())
      replica.keepRetrying(); // the lease is not valid: nobody is served, and the copy may be back first
    else if (this.promoteReplacement(replica)) this.fail(replica, error?.message ?? fault);
    else {
      replica.keepRetrying();
      this.keepOthers(replica);
    }
  }

  /** Handles a write that the copy's device refused. Returns true if no other copy can serve, so that this one stays
   * and does what it still can. */
  onRefused(replica: Replica, error: HoldfastError): boolean {
    const { isClosed, options } = this.state;
    if (isClosed || replica.state !== 'inSync') return false;
    // While the lease is not valid, no copy is given up for another one.
    if (!options.gate.isOpen() || this.promoteReplacement(replica)) return false;
    if (error.code === 'disk-full') this.noteFull(replica, error);
    return true;
  }

  /** Decides what becomes of a copy that may have lost writes that were acknowledged but not flushed. */
  onLoss(replica: Replica): LossDecision {
    const { target, isClosed } = this.state;
    if (isClosed) return 'wait';
    if (target?.has(replica) === true && replica.state === 'syncing') {
      if (replica.hostReportsFailedSync)
        this.state.options.onUnfit(replica.component.store, target.begunAtMs);
      target.lose(replica);
      return 'out';
    }
    if (replica.state === 'syncing') {
      this.cancelResync(replica);
      return 'out';
    }
    if (this.promoteReplacement(replica)) {
      this.fail(replica, 'it may have lost writes');
      return 'out';
    }
    this.keepOthers(replica);
    const others = this.state
      .others(replica)
      .filter((one) => one.state === 'inSync' || one.state === 'joining');
    // Copies that became unreachable together with this one may be back in a moment, so at first even silent ones are
    // waited for.
    const { clock, timings } = this.state.options;
    const isNew = clock.now() - (replica.lostSinceMs ?? 0) < timings.componentTimeoutMs;
    const mayHaveKept = (one: Replica) =>
      one.lostSinceMs === null && (isNew || !one.isUnresponsive);
    if (replica.isMembershipUnknown || others.some(mayHaveKept)) return 'wait';
    // No copy that is worth waiting for has kept the writes. This copy has everything that was flushed, so it is
    // chosen.
    for (const other of others) this.fail(other, 'another copy was chosen after a loss of writes');
    this.writesLost();
    return 'over';
  }

  /**
   * Stops answering, because acknowledged writes are lost. A guest that saw them acknowledged must not learn what the
   * disk holds now, nor be told that anything is durable. The components get no more requests either, least of all a
   * flush: after a flush they would not report the loss again. This daemon may die before it has ended the guest, and
   * the next one would then go on serving that guest.
   */
  writesLost(): void {
    const { state } = this;
    if (state.isSuspended) return;
    state.isSuspended = true;
    for (const replica of state.replicas) replica.end();
    state.target?.abort();
    state.options.onWritesLost();
  }

  /** Drops a copy that does not count, and ends the attempt to bring it back, if any. A new attempt may follow. */
  cancelResync(replica: Replica): void {
    this.state.resyncs.delete(replica.component.id);
    replica.drop();
    this.onAbsent();
  }

  /** Removes the failing copies from the record, unless another change of the record is under way. */
  removeFailing(): void {
    const { state, changes } = this;
    state.options.gate.pass(() => {
      if (state.isClosed || changes.isBusy) return;
      const failing = state.replicas.filter(
        (replica) =>
          replica.state === 'failing' && !replica.isLeaving && this.confirmRemovable(replica),
      );
      if (failing.length === 0) return;
      const leaving = () => failing.filter((replica) => replica.state === 'failing');
      changes.attempt(
        (current) => without(current, state.fence, idsOf(leaving())),
        (record) => {
          const gone = leaving().filter(({ component }) => !record.inSync.includes(component.id));
          this.traceChange(record, gone, []);
          for (const replica of gone) this.dropped(replica);
          for (const mirror of state.mirrors) mirror.retryReads();
          this.removeFailing();
        },
        (error) => {
          const isUnknown = isError(error, 'outcome-unknown');
          // A mirror that is being removed meanwhile goes with that.
          for (const replica of leaving().filter((one) => !one.isLeaving)) {
            replica.isMembershipUnknown ||= isUnknown;
            // By the next attempt the other copies may be gone, so they are asked anew.
            replica.failingSinceMs = state.options.clock.now();
            // The copy still counts. By the time the record can be reached again, the copy may be reachable, too.
            if (replica.isMembershipUnknown) continue;
            this.markInSync(replica);
            replica.keepRetrying();
          }
          this.changeFailed(error);
        },
      );
    });
  }

  /**
   * Whether another in-sync copy has answered since it was decided to remove this one. It may have answered before, and
   * be gone by now: hosts that lose their power together do so one after the other. Then the record would come to count
   * it alone. So the other copy is asked first, and the removal goes on when it has answered. If it does not answer, it
   * is in trouble itself, and this copy may stay instead.
   */
  private confirmRemovable(replica: Replica): boolean {
    const staying = this.state.others(replica).filter(({ state }) => state === 'inSync');
    if (staying.length === 0) {
      this.keep(replica); // the others have gone since
      return false;
    }
    if (staying.some((one) => one.hasAnsweredSince(replica.failingSinceMs))) return true;
    for (const one of staying) {
      if (this.probing.has(one)) continue;
      this.probing.add(one);
      one.probe((isAlive) => {
        const { clock, timings } = this.state.options;
        clock.after(isAlive ? 0 : timings.heartbeatIntervalMs / 5, () => {
          this.probing.delete(one);
          this.removeFailing();
        });
      });
    }
    return false;
  }

  /** Keeps the copies that were to be removed because this one seemed to be there. They have missed nothing: every write
   * has waited for them. */
  private keepOthers(replica: Replica): void {
    for (const other of this.state.others(replica)) {
      if (other.state === 'failing' && !other.isLeaving) this.keep(other);
    }
  }

  /** Keeps a copy that was to be removed. The record may not count it any more, so the copy is added to it again. */
  private keep(replica: Replica): void {
    replica.state = 'joining';
    replica.keepRetrying();
    this.join(replica, () => replica.state === 'joining');
  }

  /**
   * Makes the record count a copy that holds everything and gets every write. Retries until the record does, as long as
   * `isWanted` says so. Calls `done` if the copy is still joining by then.
   */
  join(replica: Replica, isWanted: () => boolean, done: (() => void) | null = null): void {
    const { state, changes } = this;
    const { clock, timings, probe, object } = state.options;
    const { id } = replica.component;
    if (state.isClosed || !isWanted()) return;
    const again = () => this.join(replica, isWanted, done);
    replica.isMembershipUnknown = true;
    if (changes.isBusy) {
      clock.after(timings.heartbeatIntervalMs / 10, again);
      return;
    }
    // From here on the record may count the copy, so no write may go on without it.
    replica.state = 'joining';
    probe.reached({ at: 'resync.joining', object, component: id });
    changes.attempt(
      (current) => joined(current, state.fence, id),
      (record) => {
        this.traceChange(record, [], [replica]);
        replica.isMembershipUnknown = false;
        state.resyncs.delete(id);
        if (replica.state === 'joining') {
          this.markInSync(replica);
          for (const mirror of state.mirrors) mirror.retryReads();
          done?.();
        }
        this.removeFailing();
      },
      (error) => this.changeFailed(error, again),
    );
  }

  /** Sets the state of a copy that the record counts. It may still have to be made equal to the others. */
  private markInSync(replica: Replica): void {
    replica.state = this.state.reconciling.has(replica) ? 'joining' : 'inSync';
  }

  /** Handles a failed change of the record. Calls `again` when it is time to retry, unless the disk is closed or
   * fenced. */
  changeFailed(error: unknown, again: (() => void) | null = null): void {
    const { isClosed, options } = this.state;
    if (isClosed) return;
    if (isError(error, 'fenced')) {
      this.fenced();
      return;
    }
    options.log.warn(`in-sync set of ${options.name} could not be changed: ${String(error)}`);
    if (again !== null) this.again.push(again);
    this.retry ??= options.clock.after(options.timings.heartbeatIntervalMs / 2, () => {
      this.retry = null;
      const all = this.again;
      this.again = [];
      for (const one of all) one();
      this.removeFailing();
    });
  }

  /** Tells only the probe that the record is committed; the disk has not acted on it yet. */
  traceChange(record: DiskRecord, removed: readonly Replica[], added: readonly Replica[]): void {
    const { probe, object } = this.state.options;
    probe.reached({
      at: 'disk.inSyncChanged',
      object,
      inSync: record.inSync,
      removed: [...idsOf(removed)],
      added: [...idsOf(added)],
    });
  }

  /**
   * Reports a full device as an event. The device is tried twice a second, so most of its refusals are not reported.
   */
  private noteFull(replica: Replica, error: HoldfastError): void {
    const { clock, name, onEvent } = this.state.options;
    const now = clock.now();
    replica.refusedAtMs = now;
    const reportedAtMs = this.fullReportedAtMs.get(replica.component.id);
    if (reportedAtMs !== undefined && now - reportedAtMs < fullEventIntervalMs) return;
    this.fullReportedAtMs.set(replica.component.id, now);
    onEvent('full', `${name}: ${error.message}`);
  }

  private fenced(): void {
    this.abandon();
    this.state.options.onFenced();
  }

  /** Whether another copy can serve without this one. If this one is the source of a reconciliation, a target may take
   * its place. */
  private promoteReplacement(replica: Replica): boolean {
    const { reconciling, mirrors } = this.state;
    const others = this.state.others(replica).filter((one) => one.isReady);
    if (others.some((one) => one.state === 'inSync')) return true;
    // This copy is not the source of the reconciliation. The source may be back before it is given up itself.
    if (replica.state !== 'inSync') return false;
    const successor = others.find(
      (one) => reconciling.has(one) && one.state === 'joining' && !one.isMembershipUnknown,
    );
    if (successor === undefined) return false;
    successor.state = 'inSync';
    // From here on the old source is the copy that may differ.
    reconciling.delete(successor);
    reconciling.add(replica);
    for (const mirror of mirrors) mirror.retryReads();
    return true;
  }

  private fail(replica: Replica, reason: string): void {
    const { log, name, object } = this.state.options;
    replica.fail();
    log.warn(`the copy of ${name} on ${replica.component.host} is to go: ${reason}`, { object });
    this.removeFailing();
  }

  private dropped(replica: Replica): void {
    const { onEvent, name } = this.state.options;
    this.cancelResync(replica);
    onEvent('copyLost', `The copy of ${name} on ${replica.component.host} does not count any more`);
  }
}
