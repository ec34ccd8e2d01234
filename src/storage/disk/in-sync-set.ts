// Maintains the in-sync set in the disk's record. A replica that has a fault, or has lost writes, is evicted from the
// set before a write is acknowledged without it. The last replica of a stripe is never evicted: its content is the
// disk, and all requests wait for it.

import { HoldfastError, isError } from '../../model/errors.ts';
import type { ComponentId } from '../../model/ids.ts';
import { type DiskRecord, withPartials } from '../../model/record.ts';
import type { Timer } from '../../ports/clock.ts';
import type { LossDecision, Replica, ReplicaFault } from '../mirror/replica.ts';
import { isDeviceError } from '../mirror/replica-errors.ts';
import type { FactEvent } from '../mirror/replica-facts.ts';
import type { ReplicaEvent } from '../mirror/replica-states.ts';
import { type DiskState, idsOf } from './disk-state.ts';
import type { RecordChanges } from './record-changes.ts';
import { assertFence, awaitsVote, joined, without } from './record-steps.ts';
import { withUpToDate } from './retire-steps.ts';

/** Minimum time between two `full` events for the same replica. */
const fullEventIntervalMs = 60_000;

export class InSyncSet {
  private readonly state: DiskState;
  private readonly changes: RecordChanges;
  /** Called when another writer has opened the disk. */
  private readonly abandon: () => void;
  /** Called when there may be a replica to resync. */
  private readonly onAbsent: () => void;
  /** One timer for the retries of all failed changes. */
  // oxlint-disable-next-line no-unused-private-class-members -- `??=` reads it
  private retry: Timer | null = null;
  private again: (() => void)[] = [];
  /** Replicas that are being probed. Others may be evicted only once these respond. */
  private readonly probing = new Set<Replica>();
  /** Failing replicas whose eviction waits for a check of this host's own link. */
  private readonly awaitingLink = new Set<Replica>();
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

  /** When the disk is opened: evicts replicas that did not respond, or lost writes, before the first I/O. */
  async dropFromRecord(unusable: readonly Replica[]): Promise<void> {
    if (unusable.length === 0) return;
    const { options } = this.state;
    const isLinkGood = options.ownLink.hasPassedSince(options.clock.now());
    if (!isLinkGood && unusable.some((replica) => !replica.isLocal)) await this.assertOwnLink();
    for (const replica of unusable) replica.transition('fail');
    const record = await options.change(options.object, (current) =>
      this.evicted(current, unusable),
    );
    this.traceChange(record, unusable, []);
    for (const replica of unusable) this.dropped(replica);
  }

  /** When the disk is opened for a client: no replica outside the in-sync set is up to date from now on. */
  async admitClients(): Promise<void> {
    const { options, fence } = this.state;
    if (options.isOnlyRepair === true) return;
    await options.change(options.object, (current) => {
      assertFence(current, fence);
      return withUpToDate(current, []);
    });
  }

  /** Takes a damaged replica off the record's list of those that are up to date. */
  async delist({ component }: Replica): Promise<void> {
    await this.changes.commit((current) => {
      assertFence(current, this.state.fence);
      const { upToDate = [] } = current;
      const others = upToDate.filter(({ id }) => id !== component.id);
      return others.length === upToDate.length ? current : withUpToDate(current, others);
    });
  }

  /** The record without these replicas in its in-sync set. Without a client, one that was only out of reach misses nothing.
   * One that is not sound takes its partial replica along, because no later writer would know that it must not be merged. */
  private evicted(current: DiskRecord, gone: readonly Replica[]): DiskRecord {
    const { options, fence, mirrors, isProven } = this.state;
    const unsound = idsOf(gone.filter(({ isSound }) => !isSound));
    const partials = (current.partials ?? []).filter(({ base }) => !unsound.has(base));
    const next = withPartials(without(current, fence, idsOf(gone)), partials);
    if (options.isOnlyRepair !== true || !isProven) return next;
    const added = mirrors.flatMap(({ replicas, versions }) =>
      replicas
        .filter((one) => gone.includes(one) && !one.facts.isDistrusted)
        .filter(({ component }) => current.inSync.includes(component.id))
        .map(({ component }) => ({ id: component.id, version: versions.highestConfirmed })),
    );
    return withUpToDate(next, [...(current.upToDate ?? []), ...added]);
  }

  onFault(replica: Replica, fault: ReplicaFault, error: HoldfastError | null): void {
    const { options, target, isClosed } = this.state;
    if (isClosed) return;
    if (fault === 'fenced') {
      options.log.warn(`disk ${options.name} was opened by another writer`);
      this.fenced();
      return;
    }
    const isFull = error?.code === 'disk-full';
    if (isFull) this.noteFull(replica);
    const isAlive = options.isReachable(replica.component.host);
    if (replica.state === 'syncing') {
      // A timeout of a reachable host is inconclusive: the component reports the cause when it is reopened.
      if (isDeviceError(error)) this.state.noteWriteRejected(replica);
      else if (!isAlive) options.failingReplicas.forget(replica.component.id);
    }
    if (target?.has(replica) === true && replica.state === 'syncing') {
      if (isDeviceError(error) || isAlive)
        options.onDeviceError(replica.component.store, target.begunAtMs);
      target.lose(replica);
    } else if (replica.state === 'syncing') this.cancelResync(replica);
    else if (!this.state.options.gate.isOpen())
      replica.keepRetrying(); // the lease is not valid: nobody is served, and the replica may be back first
    else if (this.promoteReplacement(replica))
      this.fail(replica, isFull ? 'its device is full' : (error?.message ?? 'it does not respond'));
    else {
      replica.keepRetrying();
      this.keepOthers(replica);
    }
  }

  /** The files of a replica that still serves requests are damaged. */
  onDamage(replica: Replica, error: HoldfastError): void {
    this.state.noteDamage(replica, error);
    this.evict(replica, error.message);
  }

  /** Evicts a replica that works, if another one can serve. */
  evict(replica: Replica, reason: string): void {
    const { isClosed, options } = this.state;
    if (isClosed || replica.state !== 'inSync' || !options.gate.isOpen()) return;
    replica.note('distrusted');
    if (this.promoteReplacement(replica)) this.fail(replica, reason);
  }

  /** Handles a write that the replica's device refused. Returns true if no other replica can serve, so that this one
   * stays and does what it still can. */
  onRefused(replica: Replica, error: HoldfastError): boolean {
    const { isClosed, options } = this.state;
    if (isClosed || replica.state !== 'inSync') return false;
    // While the lease is not valid, no replica is evicted in favour of another.
    if (!options.gate.isOpen() || this.promoteReplacement(replica)) return false;
    if (error.code === 'disk-full') this.noteFull(replica);
    return true;
  }

  /** Decides what becomes of a replica that may have lost writes that were acknowledged but not flushed. */
  onLoss(replica: Replica): LossDecision {
    const { target, isClosed } = this.state;
    if (isClosed) return 'wait';
    if (target?.has(replica) === true && replica.state === 'syncing') {
      if (replica.opening.hasFailedSync)
        this.state.options.onDeviceError(replica.component.store, target.begunAtMs);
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
    // Replicas that became unreachable together with this one may be back in a moment, so at first even unresponsive
    // ones are waited for.
    const { clock, timings } = this.state.options;
    const isNew = clock.now() - (replica.lostSinceMs ?? 0) < timings.componentTimeoutMs;
    const mayHaveKept = (one: Replica) =>
      one.lostSinceMs === null && (isNew || !one.isUnresponsive);
    if (replica.facts.isMembershipUnknown || others.some(mayHaveKept)) return 'wait';
    // No replica that is worth waiting for has kept the writes. This replica has everything that was flushed, so it is
    // chosen.
    for (const other of others)
      this.fail(other, 'another replica was chosen after writes were lost');
    this.writesLost();
    return 'over';
  }

  /**
   * Suspends the disk, because acknowledged writes are lost. A guest that saw them acknowledged must not learn what the
   * disk holds now, nor be told that anything is durable. The components get no more requests either, least of all a
   * flush: after a flush they would not report the loss again. This daemon may die before it has killed the guest, and
   * the next one would then resume serving that guest.
   */
  writesLost(): void {
    const { state } = this;
    if (state.isSuspended) return;
    state.isSuspended = true;
    for (const replica of state.replicas) replica.end();
    for (const { partial } of state.mirrors) partial?.end();
    state.target?.abort();
    state.options.onWritesLost();
  }

  /** Detaches a replica that is not in the in-sync set, and cancels its resync, if any. A new resync may follow. */
  cancelResync(replica: Replica): void {
    this.state.resyncs.delete(replica.component.id);
    replica.drop();
    this.onAbsent();
  }

  /** Evicts the failing replicas, unless another change of the record is in progress. */
  removeFailing(): void {
    const { state, changes } = this;
    state.options.gate.pass(() => {
      if (state.isClosed || changes.isBusy) return;
      const failing = state.replicas.filter(
        (replica) =>
          replica.state === 'failing' && !replica.facts.isLeaving && this.confirmRemovable(replica),
      );
      if (failing.length === 0) return;
      const leaving = () => failing.filter((replica) => replica.state === 'failing');
      changes.attempt(
        (current) => this.evicted(current, leaving()),
        (record) => {
          const gone = leaving().filter(({ component }) => !record.inSync.includes(component.id));
          this.traceChange(record, gone, []);
          for (const replica of gone) this.noteLeft(replica);
          for (const replica of gone) this.dropped(replica);
          for (const mirror of state.mirrors) mirror.retryReads();
          this.removeFailing();
        },
        (error) => {
          const isUnknown = isError(error, 'outcome-unknown');
          // A replica whose mirror is being removed leaves the set with that change.
          for (const replica of leaving().filter((one) => !one.facts.isLeaving)) {
            if (isUnknown) replica.note('undecided');
            // By the next attempt the other replicas may be gone, so they are probed again.
            replica.note('condemned');
            // The replica is still in the in-sync set. By the time the record can be reached again, the replica may be
            // reachable, too.
            if (replica.facts.isMembershipUnknown) continue;
            this.markInSync(replica);
            replica.keepRetrying();
          }
          this.changeFailed(error);
        },
      );
    });
  }

  /**
   * Whether another in-sync replica has responded since the eviction of this one was decided. An earlier response is
   * not enough: hosts that lose power together fail one after the other, and the set would then consist of a dead
   * replica alone. So the other replica is probed, and the eviction resumes when it responds. If it does not, it has a
   * fault itself, and this replica may stay instead.
   */
  private confirmRemovable(replica: Replica): boolean {
    const staying = this.state.others(replica).filter(({ state }) => state === 'inSync');
    if (staying.length === 0) {
      this.keep(replica); // the others have gone since
      return false;
    }
    const isLinkGood = this.confirmOwnLink(replica);
    if (staying.some((one) => one.hasAnsweredSince(replica.facts.failingSinceMs)))
      return isLinkGood;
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

  /**
   * Whether this host's own link is known to carry data. If it does not, every remote replica seems faulty, and evicting
   * them would leave the only in-sync replica where no other host can read it. The eviction resumes after a probe.
   */
  private confirmOwnLink(replica: Replica): boolean {
    const { state } = this;
    const { ownLink } = state.options;
    if (replica.isLocal || ownLink.hasPassedSince(replica.facts.failingSinceMs)) return true;
    if (this.awaitingLink.has(replica)) return false;
    this.awaitingLink.add(replica);
    ownLink.confirm(replica.facts.failingSinceMs, (hasPassed) => {
      this.awaitingLink.delete(replica);
      if (state.isClosed || state.isSuspended || replica.state !== 'failing') return;
      const isUndecided =
        replica.facts.isLeaving || replica.facts.isMembershipUnknown || this.changes.isBusy;
      // Writes that are resent into a black hole would only stall the session.
      if (hasPassed || isUndecided || ownLink.isBlackHole(replica.component.host)) {
        return this.removeFailing();
      }
      this.markInSync(replica);
      replica.keepRetrying();
    });
    return false;
  }

  private async assertOwnLink(): Promise<void> {
    const { ownLink, clock, name, peer } = this.state.options;
    if (await new Promise<boolean>((resolve) => ownLink.confirm(clock.now(), resolve))) return;
    const why = `no full-size probe passes the storage link of ${peer.self}`;
    throw new HoldfastError('inaccessible', `${name}: a replica does not respond, and ${why}`);
  }

  /** Cancels the evictions that relied on this replica being alive. Those replicas have missed nothing: every write has
   * waited for them. */
  private keepOthers(replica: Replica): void {
    for (const other of this.state.others(replica)) {
      if (other.state === 'failing' && !other.facts.isLeaving) this.keep(other);
    }
  }

  /** Cancels the eviction of a replica. It may have left the in-sync set already, so it is added again. */
  private keep(replica: Replica): void {
    replica.transition('keep');
    replica.keepRetrying();
    this.join(replica, () => replica.state === 'joining');
  }

  /** Adds a replica that has all data, and gets every write, to the in-sync set. Retries as long as `isWanted` says so.
   * Calls `done` if the replica is still joining by then. */
  join(
    replica: Replica,
    isWanted: () => boolean,
    done: (() => void) | null = null,
    sinceMs = this.state.options.clock.now(),
  ): void {
    const { state, changes } = this;
    const { clock, timings, probe, object } = state.options;
    const { id } = replica.component;
    if (state.isClosed || !isWanted()) return;
    const again = () => this.join(replica, isWanted, done, sinceMs);
    replica.note('undecided');
    if (changes.isBusy) {
      clock.after(timings.heartbeatIntervalMs / 10, again);
      return;
    }
    // From here on the replica may be in the set, so no write may complete without it.
    if (!replica.transition('join')) return;
    probe.reached({ at: 'resync.joining', object, component: id });
    // A second copy matters more than the votes, so the replica does not wait for ever.
    const mayWait = clock.now() - sinceMs < timings.retreatDelayMs;
    const waits = (record: DiskRecord): boolean => mayWait && awaitsVote(record, replica.component);
    changes.attempt(
      (current) => (waits(current) ? current : joined(current, state.fence, id)),
      (record) => {
        if (waits(record)) {
          clock.after(timings.heartbeatIntervalMs / 2, again);
          return this.removeFailing();
        }
        this.traceChange(record, [], [replica]);
        replica.note('joined');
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

  /** Sets the state of a replica that is in the in-sync set. It may still have to be reconciled with the others. */
  private markInSync(replica: Replica): void {
    if (replica.state === 'failing') replica.transition('keep');
    if (!this.state.reconciling.has(replica)) replica.transition('serve');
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
    options.log.warn(`cannot change the in-sync set of ${options.name}: ${String(error)}`);
    if (again !== null) this.again.push(again);
    this.retry ??= options.clock.after(options.timings.heartbeatIntervalMs / 2, () => {
      this.retry = null;
      const all = this.again;
      this.again = [];
      for (const one of all) one();
      this.removeFailing();
    });
  }

  /** Reports the committed record to the probe, before the disk acts on it. */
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
  private noteFull(replica: Replica): void {
    const { clock, name, onEvent } = this.state.options;
    const now = clock.now();
    replica.note('refused');
    const reportedAtMs = this.fullReportedAtMs.get(replica.component.id);
    if (reportedAtMs !== undefined && now - reportedAtMs < fullEventIntervalMs) return;
    this.fullReportedAtMs.set(replica.component.id, now);
    const { host } = replica.component;
    onEvent('full', `The replica of ${name} on ${host} has run out of space`, replica.component);
  }

  /** The writer no longer knows which replicas it may use, so it gives the disk up, like one that was fenced. HA then
   * restarts the VM, and the next writer begins with the record. */
  onIllegal({ component, state }: Replica, event: ReplicaEvent | FactEvent): void {
    const { log, name, object } = this.state.options;
    const what = `the replica on ${component.host} is ${state}, and has no transition "${event}"`;
    log.error(`${name}: assertion failed: ${what}`, { object, isAssertion: true });
    if (!this.state.isClosed) this.fenced();
  }

  private fenced(): void {
    this.abandon();
    this.state.options.onFenced();
  }

  /** Whether another replica can serve without this one. If this one is the source of a reconciliation, a target may
   * take its place. */
  private promoteReplacement(replica: Replica): boolean {
    const { reconciling, mirrors } = this.state;
    const others = this.state.others(replica).filter((one) => one.isReady);
    if (others.some((one) => one.state === 'inSync')) return true;
    // This replica is not the source of the reconciliation. The source may be back before it is evicted itself.
    if (replica.state !== 'inSync') return false;
    const successor = others.find(
      (one) => reconciling.has(one) && one.state === 'joining' && !one.facts.isMembershipUnknown,
    );
    if (successor === undefined) return false;
    successor.transition('serve');
    // From here on the old source is the replica that may differ.
    reconciling.delete(successor);
    reconciling.add(replica);
    for (const mirror of mirrors) mirror.retryReads();
    return true;
  }

  private fail(replica: Replica, reason: string): void {
    const { log, name, object } = this.state.options;
    replica.fail();
    log.warn(`evicting the replica of ${name} on ${replica.component.host}: ${reason}`, { object });
    this.removeFailing();
  }

  /** Each write that such a replica has got reaches the others too, so their marks say all that it misses. But see
   * `ReplicaFacts.joinedAtVersion`. */
  private noteLeft(replica: Replica): void {
    if (this.state.reconciling.size === 0 && !replica.facts.isDistrusted) replica.note('leftWhole');
  }

  private dropped(replica: Replica): void {
    const { onEvent, name } = this.state.options;
    replica.note('evicted');
    this.cancelResync(replica);
    onEvent('copyLost', `The replica of ${name} on ${replica.component.host} is out of sync`);
  }
}
