// Keeps the record's in-sync set true to what the components hold. A copy in trouble, or one that lost writes, leaves
// the record before a write is acknowledged without it. The last copy of a stripe is never removed: its content is the
// disk, and all requests wait for it.

import { type HoldfastError, isError } from '../../model/errors.ts';
import type { ComponentId } from '../../model/ids.ts';
import type { DiskRecord } from '../../model/record.ts';
import type { Timer } from '../../ports/clock.ts';
import { type Copy, isOfDevice, type LossDecision, type Trouble } from '../mirror/replica.ts';
import { type DiskState, idsOf } from './disk-state.ts';
import type { RecordChanges } from './record-changes.ts';
import { joined, without } from './record-steps.ts';

/** Minimum time between two `full` events for the same copy. */
const fullAgainMs = 60_000;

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
  private readonly asked = new Set<Copy>();
  private readonly toldFullAtMs = new Map<ComponentId, number>();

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
  async dropFromRecord(unusable: readonly Copy[]): Promise<void> {
    if (unusable.length === 0) return;
    const { options, fence } = this.state;
    for (const copy of unusable) copy.state = 'failing';
    const record = await options.change(options.object, (current) =>
      without(current, fence, idsOf(unusable)),
    );
    this.tell(record, unusable, []);
    for (const copy of unusable) this.dropped(copy);
  }

  onTrouble(copy: Copy, trouble: Trouble, error: HoldfastError | null): void {
    const { options, next, isClosed } = this.state;
    if (isClosed) return;
    if (trouble === 'fenced') {
      options.log.warn(`disk ${options.name} was opened by somebody else`);
      this.fenced();
      return;
    }
    if (error?.code === 'disk-full') this.noteFull(copy, error);
    const isThere = options.isReachable(copy.component.host);
    if (copy.state === 'syncing') {
      // A timeout of a reachable host says nothing about refusals: at the next take the component tells what the
      // trouble was.
      if (isOfDevice(error)) this.state.notTaken(copy);
      else if (!isThere) options.refusals.forget(copy.component.id);
    }
    if (next?.has(copy) === true && copy.state === 'syncing') {
      if (isOfDevice(error) || isThere) options.onUnfit(copy.component.store, next.begunAtMs);
      next.lose(copy);
    } else if (copy.state === 'syncing') this.forgetSync(copy);
    else if (!this.state.options.gate.isOpen())
      copy.persist(); // the lease is not valid: nobody is served, and the copy may be back first
    else if (this.promoteReplacement(copy)) this.fail(copy, error?.message ?? trouble);
    else {
      copy.persist();
      this.keepOthers(copy);
    }
  }

  /** Handles a write that the copy's device refused. Returns true if no other copy can serve, so that this one stays
   * and does what it still can. */
  onRefused(copy: Copy, error: HoldfastError): boolean {
    const { isClosed, options } = this.state;
    if (isClosed || copy.state !== 'inSync') return false;
    // While the lease is not valid, no copy is given up for another one.
    if (!options.gate.isOpen() || this.promoteReplacement(copy)) return false;
    if (error.code === 'disk-full') this.noteFull(copy, error);
    return true;
  }

  /** Decides what becomes of a copy that may have lost writes that were acknowledged but not flushed. */
  onLoss(copy: Copy): LossDecision {
    const { next, isClosed } = this.state;
    if (isClosed) return 'wait';
    if (next?.has(copy) === true && copy.state === 'syncing') {
      if (copy.hasFailedThere) this.state.options.onUnfit(copy.component.store, next.begunAtMs);
      next.lose(copy);
      return 'out';
    }
    if (copy.state === 'syncing') {
      this.forgetSync(copy);
      return 'out';
    }
    if (this.promoteReplacement(copy)) {
      this.fail(copy, 'it may have lost writes');
      return 'out';
    }
    this.keepOthers(copy);
    const others = this.state
      .others(copy)
      .filter((one) => one.state === 'inSync' || one.state === 'joining');
    // Copies that became unreachable together with this one may be back in a moment, so at first even silent ones are
    // waited for.
    const { clock, timings } = this.state.options;
    const isNew = clock.now() - (copy.lostSinceMs ?? 0) < timings.componentTimeoutMs;
    const mayHaveKept = (one: Copy) => one.lostSinceMs === null && (isNew || !one.isSilent);
    if (copy.mayBeOut || others.some(mayHaveKept)) return 'wait';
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
    if (state.isMute) return;
    state.isMute = true;
    for (const copy of state.copies) copy.end();
    state.next?.giveUp();
    state.options.onWritesLost();
  }

  /** Drops a copy that does not count, and ends the attempt to bring it back, if any. A new attempt may follow. */
  forgetSync(copy: Copy): void {
    this.state.syncs.delete(copy.component.id);
    copy.drop();
    this.onAbsent();
  }

  /** Removes the failing copies from the record, unless another change of the record is under way. */
  removeFailing(): void {
    const { state, changes } = this;
    state.options.gate.pass(() => {
      if (state.isClosed || changes.isBusy) return;
      const failing = state.copies.filter(
        (copy) => copy.state === 'failing' && !copy.isReplaced && this.confirmSpareable(copy),
      );
      if (failing.length === 0) return;
      const leaving = () => failing.filter((copy) => copy.state === 'failing');
      changes.attempt(
        (current) => without(current, state.fence, idsOf(leaving())),
        (record) => {
          const gone = leaving().filter(({ component }) => !record.inSync.includes(component.id));
          this.tell(record, gone, []);
          for (const copy of gone) this.dropped(copy);
          for (const mirror of state.mirrors) mirror.retryReads();
          this.removeFailing();
        },
        (error) => {
          const isUnknown = isError(error, 'outcome-unknown');
          // A mirror that is being removed meanwhile goes with that.
          for (const copy of leaving().filter((one) => !one.isReplaced)) {
            copy.mayBeOut ||= isUnknown;
            // By the next attempt the other copies may be gone, so they are asked anew.
            copy.failingSinceMs = state.options.clock.now();
            // The copy still counts. By the time the record can be reached again, the copy may be reachable, too.
            if (copy.mayBeOut) continue;
            this.markCounted(copy);
            copy.persist();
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
  private confirmSpareable(copy: Copy): boolean {
    const staying = this.state.others(copy).filter(({ state }) => state === 'inSync');
    if (staying.length === 0) {
      this.keep(copy); // the others have gone since
      return false;
    }
    if (staying.some((one) => one.hasAnsweredSince(copy.failingSinceMs))) return true;
    for (const one of staying) {
      if (this.asked.has(one)) continue;
      this.asked.add(one);
      one.ask((isThere) => {
        const { clock, timings } = this.state.options;
        clock.after(isThere ? 0 : timings.heartbeatIntervalMs / 5, () => {
          this.asked.delete(one);
          this.removeFailing();
        });
      });
    }
    return false;
  }

  /** Keeps the copies that were to be removed because this one seemed to be there. They have missed nothing: every write
   * has waited for them. */
  private keepOthers(copy: Copy): void {
    for (const other of this.state.others(copy)) {
      if (other.state === 'failing' && !other.isReplaced) this.keep(other);
    }
  }

  /** Keeps a copy that was to be removed. The record may not count it any more, so the copy is added to it again. */
  private keep(copy: Copy): void {
    copy.state = 'joining';
    copy.persist();
    this.join(copy, () => copy.state === 'joining');
  }

  /**
   * Makes the record count a copy that holds everything and gets every write. Retries until the record does, as long as
   * `isWanted` says so. Calls `done` if the copy is still joining by then.
   */
  join(copy: Copy, isWanted: () => boolean, done: (() => void) | null = null): void {
    const { state, changes } = this;
    const { clock, timings, probe, object } = state.options;
    const { id } = copy.component;
    if (state.isClosed || !isWanted()) return;
    const again = () => this.join(copy, isWanted, done);
    copy.mayBeOut = true;
    if (changes.isBusy) {
      clock.after(timings.heartbeatIntervalMs / 10, again);
      return;
    }
    // From here on the record may count the copy, so no write may go on without it.
    copy.state = 'joining';
    probe.reached({ at: 'resync.joining', object, component: id });
    changes.attempt(
      (current) => joined(current, state.fence, id),
      (record) => {
        this.tell(record, [], [copy]);
        copy.mayBeOut = false;
        state.syncs.delete(id);
        if (copy.state === 'joining') {
          this.markCounted(copy);
          for (const mirror of state.mirrors) mirror.retryReads();
          done?.();
        }
        this.removeFailing();
      },
      (error) => this.changeFailed(error, again),
    );
  }

  /** Sets the state of a copy that the record counts. It may still have to be made equal to the others. */
  private markCounted(copy: Copy): void {
    copy.state = this.state.reconciling.has(copy) ? 'joining' : 'inSync';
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
  tell(record: DiskRecord, removed: readonly Copy[], added: readonly Copy[]): void {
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
  private noteFull(copy: Copy, error: HoldfastError): void {
    const { clock, name, onEvent } = this.state.options;
    const now = clock.now();
    copy.refusedAtMs = now;
    const told = this.toldFullAtMs.get(copy.component.id);
    if (told !== undefined && now - told < fullAgainMs) return;
    this.toldFullAtMs.set(copy.component.id, now);
    onEvent('full', `${name}: ${error.message}`);
  }

  private fenced(): void {
    this.abandon();
    this.state.options.onFenced();
  }

  /** Whether another copy can serve without this one. If this one is the source of a reconciliation, a target may take
   * its place. */
  private promoteReplacement(copy: Copy): boolean {
    const { reconciling, mirrors } = this.state;
    const others = this.state.others(copy).filter((one) => one.isReady);
    if (others.some((one) => one.state === 'inSync')) return true;
    // This copy is not the source of the reconciliation. The source may be back before it is given up itself.
    if (copy.state !== 'inSync') return false;
    const next = others.find(
      (one) => reconciling.has(one) && one.state === 'joining' && !one.mayBeOut,
    );
    if (next === undefined) return false;
    next.state = 'inSync';
    // From here on the old source is the copy that may differ.
    reconciling.delete(next);
    reconciling.add(copy);
    for (const mirror of mirrors) mirror.retryReads();
    return true;
  }

  private fail(copy: Copy, reason: string): void {
    const { log, name, object } = this.state.options;
    copy.fail();
    log.warn(`the copy of ${name} on ${copy.component.host} is to go: ${reason}`, { object });
    this.removeFailing();
  }

  private dropped(copy: Copy): void {
    const { onEvent, name } = this.state.options;
    this.forgetSync(copy);
    onEvent('copyLost', `The copy of ${name} on ${copy.component.host} does not count any more`);
  }
}
