// Background work on the replicas of an open disk: reconciles them after a crash of the last writer, resyncs absent
// ones, and clears the write-intent bits of regions that are no longer written to.

import { roundSize } from '../../model/quantities.ts';
import type { Timer } from '../../ports/clock.ts';
import { ProgressMeter } from '../api/progress.ts';
import { isDamage } from '../block/messages.ts';
import { minEstimatedBytes } from '../mirror/copy/resync-passes.ts';
import type { Mirror } from '../mirror/mirror.ts';
import type { OpenedReplicas } from '../mirror/open-replicas.ts';
import type { Opened, Replica } from '../mirror/replica.ts';
import { isDeviceError, isTransient } from '../mirror/replica-errors.ts';
import type { DiskState, ResyncAttempt } from './disk-state.ts';
import type { InSyncSet } from './in-sync-set.ts';
import type { Partials } from './partial/partials.ts';

/** Delay before a resync is retried after the device rejected it, because each attempt starts over. */
const refusedPauseMs = 60_000;

export class Resyncer {
  private readonly state: DiskState;
  private readonly inSync: InSyncSet;
  private readonly partials: () => Partials;
  private timer: Timer | null = null;
  /** The time of the next poll, if one is needed. Null while the disk is being opened. */
  private nextPollMs: number | null = null;

  constructor(state: DiskState, inSync: InSyncSet, partials: () => Partials) {
    this.partials = partials;
    this.state = state;
    this.inSync = inSync;
  }

  /** Makes the in-sync replicas equal and durable where the last writer may have left them otherwise. */
  reconcile(mirror: Mirror, { intact, settled, isUnsettled }: OpenedReplicas): void {
    const { reconciling } = this.state;
    const inSyncSet = mirror.replicas.filter((replica) => replica.state === 'inSync');
    const kept = inSyncSet.filter((replica) => intact.includes(replica));
    const best = kept.length > 0 ? kept : inSyncSet;
    // One with a lower version may have lost the last flush with its files.
    const highest = Math.max(...best.map(({ opening }) => opening.version));
    const newest = best.filter(({ opening }) => opening.version === highest);
    // One whose daemon has crashed cannot tell whether its files still have the writes since that flush.
    const proven = newest.filter((replica) => settled.includes(replica));
    const candidates = proven.length > 0 ? proven : newest;
    const source = candidates.toSorted((a, b) => a.distance - b.distance)[0];
    const targets = inSyncSet.filter((replica) => replica !== source);
    const regions = mirror.activeRegions();
    if (regions.size === 0) return;
    // Until that is done, only the source is read, and nothing at all from these regions. If the source fails
    // meanwhile, a target may take its place, because nobody has seen what the source alone held.
    for (const target of targets) {
      target.transition('reconcile');
      reconciling.add(target);
    }
    const { state } = this;
    const isWanted = () => !state.isClosed && !state.isSuspended && state.mirrors.includes(mirror);
    mirror.reconcile(regions, inSyncSet, { budget: state.options.budget, isWanted }, () => {
      // This includes the source, because another replica may have taken its place.
      for (const replica of inSyncSet) {
        reconciling.delete(replica);
        if (replica.state === 'joining' && !replica.facts.isMembershipUnknown)
          replica.transition('serve');
      }
      mirror.retryReads();
      // Without targets nothing was copied, so nobody has read these regions yet.
      if (targets.length === 0 && isUnsettled) mirror.settle(regions, null);
    });
  }

  /** Starts polling, now that the disk is open. */
  begin(): void {
    const { clock, timings } = this.state.options;
    this.nextPollMs = clock.now() + timings.resyncRetryMs;
    this.schedulePoll();
  }

  end(): void {
    this.timer?.cancel();
  }

  /**
   * Schedules a poll that clears bits and resyncs absent replicas, and repeats it as long as there is work. Call this
   * when there may be some. (A permanent timer for every open disk would be 10,000 events per second with 10,000 VMs.)
   */
  schedulePoll(): void {
    const { state } = this;
    const { clock, timings, gate } = state.options;
    if (state.isClosed || state.isSuspended || this.timer !== null || this.nextPollMs === null)
      return;
    if (!state.mirrors.some((mirror) => mirror.isDirty || mirror.replicas.some(isAbsent))) return;
    // After idle intervals, the next poll keeps the same phase.
    const intervalMs = timings.resyncRetryMs;
    const lateMs = clock.now() - this.nextPollMs;
    if (lateMs >= 0) this.nextPollMs += (Math.floor(lateMs / intervalMs) + 1) * intervalMs;
    this.timer = clock.after(Math.max(0, this.nextPollMs - clock.now()), () => {
      this.timer = null;
      if (state.isClosed || state.isSuspended) return;
      this.nextPollMs = clock.now() + intervalMs;
      for (const mirror of state.mirrors) {
        mirror.clearQuiet(timings.bitmapClearMs);
        for (const replica of mirror.replicas) {
          if (isAbsent(replica) && gate.isOpen()) this.startResync(mirror, replica);
        }
      }
      this.schedulePoll();
    });
  }

  private startResync(mirror: Mirror, replica: Replica): void {
    const { resyncs, options } = this.state;
    const { clock } = options;
    const { id, host } = replica.component;
    const { isLeaving, isSpared, doubts } = replica.facts;
    if (resyncs.has(id) || isLeaving || isSpared || !options.peer.isConnected(host)) return;
    if (clock.now() - (doubts.refusedAtMs ?? -Infinity) < refusedPauseMs) return;
    // The data would not arrive, and would stall the session, which also carries votes and leases.
    if (options.ownLink.isBlackHole(host)) return options.failingReplicas.note(id, 'late');
    const attempt: ResyncAttempt = { meter: null };
    resyncs.set(id, attempt);
    // False once the replica has been dropped, which makes this attempt void.
    const isCurrent = () =>
      !this.state.isClosed && !this.state.isSuspended && resyncs.get(id) === attempt;
    this.open(replica, isCurrent, (error, _mayHaveLost, { regions }) => {
      if (!isCurrent()) return;
      if (error !== null) {
        const isLate = error.code === 'timeout' && options.isReachable(host);
        if (isDeviceError(error)) this.state.noteWriteRejected(replica);
        else if (!isTransient(error) && !isDamage(error))
          options.failingReplicas.note(id, 'openFailed');
        else if (isLate) options.failingReplicas.note(id, 'late');
        // Pause the attempts, or the replica would be in use whenever repair wants to rebuild it.
        if (isLate && options.failingReplicas.hasFailedFor(id, refusedPauseMs))
          replica.note('refused');
        resyncs.delete(id);
        return;
      }
      if (options.failingReplicas.isDamaged(id)) replica.note('damaged');
      options.failingReplicas.noteOpened(id);
      if (replica.isNewerThanSet) return this.spare(replica);
      if (replica.opening.hasFailedSync) this.state.noteWriteRejected(replica);
      // From here on the replica gets every write. What it missed is in the union of the bits.
      replica.transition('resync');
      const missed = mirror.dirtyRegions();
      missed.addAll(regions);
      const onPlanned = (bytes: number) => {
        // Most of a large range may be holes.
        const what =
          bytes < minEstimatedBytes ? ` (${missed.size} regions, ${roundSize(bytes)})` : '';
        options.onEvent('resync', `Resyncing the replica of ${options.name} on ${host}${what}`);
        this.state.unreadable.beginPass();
        attempt.meter = new ProgressMeter(clock, bytes);
        return attempt.meter;
      };
      const { budget, timings } = options;
      const onUnmarked = (bytes: number) => {
        const { object, name, probe, onEvent } = options;
        probe.reached({ at: 'resync.unmarked', object, component: id });
        const what = `${roundSize(bytes)} that it was not known to have missed`;
        onEvent('diverged', `The replica of ${name} on ${host} lacked ${what}, and has got them`);
      };
      const keepEveryMs = timings.bitmapClearMs;
      const isRestoring = () => this.state.isRestoredBy(replica);
      const how = { isWanted: isCurrent, isRestoring, budget, onPlanned, onUnmarked, keepEveryMs };
      mirror.resync(missed, replica, how, () => this.join(mirror, replica, isCurrent));
    });
  }

  /** A mended replica looks undamaged, and may lack data until its resync ends. So the record must not call it up to date. */
  private open(replica: Replica, isCurrent: () => boolean, done: Opened): void {
    const { resyncs, options } = this.state;
    const { id } = replica.component;
    const mayBeListed = options.isOnlyRepair === true;
    const isDamaged =
      replica.facts.doubts.wasDamaged === true || options.failingReplicas.isDamaged(id);
    if (this.partials().basedOn(replica) !== null)
      return this.openBase(replica, isDamaged, isCurrent, done);
    const remedy = { mayMend: !mayBeListed || isDamaged };
    if (!mayBeListed || !isDamaged) return replica.openAndFence(done, remedy);
    this.inSync.delist(replica).then(
      () => isCurrent() && replica.openAndFence(done, remedy),
      () => isCurrent() && resyncs.delete(id),
    );
  }

  /** The record must stop relying on a partial replica's base before that is mended, and must know before it is written to. */
  private openBase(
    base: Replica,
    isDamaged: boolean,
    isCurrent: () => boolean,
    done: Opened,
  ): void {
    const partials = this.partials();
    const whenDone = (change: Promise<void>, then: () => void) =>
      void change.then(
        () => isCurrent() && then(),
        () => isCurrent() && this.state.resyncs.delete(base.component.id),
      );
    if (isDamaged) {
      const removal = partials.remove(partials.basedOn(base), 'its base is damaged');
      return whenDone(removal, () => this.open(base, isCurrent, done));
    }
    base.openAndFence((error, mayHaveLost, marks) => {
      if (error !== null || !isCurrent()) return done(error, mayHaveLost, marks);
      whenDone(partials.beforeResync(base, marks), () => done(null, mayHaveLost, marks));
    });
  }

  private spare(replica: Replica): void {
    const { resyncs, options } = this.state;
    const { id, host } = replica.component;
    replica.note('spared');
    resyncs.delete(id);
    options.onEvent(
      'diverged',
      `The replica of ${options.name} on ${host} has flushed writes that the replicas in use have lost with their files. It is left as it is until the disk is opened again, so copy its files now if you need them`,
    );
  }

  /** Adds the replica to the in-sync set, now that it has all data. */
  private join(mirror: Mirror, replica: Replica, isCurrent: () => boolean): void {
    const { options } = this.state;
    const { host } = replica.component;
    if (isCurrent() && replica.lacksVersion) {
      if (!this.state.reconciling.has(replica)) this.state.noteWriteRejected(replica);
      return this.inSync.cancelResync(replica);
    }
    const isWanted = () =>
      isCurrent() && (replica.state === 'syncing' || replica.state === 'joining');
    this.inSync.join(replica, isWanted, () => {
      replica.note('resynced');
      mirror.onJoined();
      // It may have blocks that the others have lost.
      this.state.unreadable.recheck();
      options.onEvent('copyRestored', `The replica of ${options.name} on ${host} is in sync again`);
    });
  }
}

function isAbsent(replica: Replica): boolean {
  return replica.state === 'absent';
}
