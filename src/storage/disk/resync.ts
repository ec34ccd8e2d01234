// Looks after copies that are, or may be, behind. It makes them equal after a crash of the last writer, brings absent
// ones back, and clears the write-intent bits of regions that are not written to any more.

import type { Timer } from '../../ports/clock.ts';
import { ProgressMeter } from '../api/progress.ts';
import type { Mirror } from '../mirror/mirror.ts';
import { type Copy, isOfDevice, mayPass } from '../mirror/replica.ts';
import { Pace } from '../mirror/resync-throttle.ts';
import type { Attempt, DiskState } from './disk-state.ts';
import type { InSyncSet } from './in-sync-set.ts';

/** Pause before a copy that its device refused is tried again, because each attempt begins anew. */
const refusedPauseMs = 60_000;

export class CatchUp {
  private readonly state: DiskState;
  private readonly inSync: InSyncSet;
  private timer: Timer | null = null;
  /** When the copies are next looked after, if there is need. Null while the disk is being opened. */
  private nextLookMs: number | null = null;

  constructor(state: DiskState, inSync: InSyncSet) {
    this.state = state;
    this.inSync = inSync;
  }

  /** Makes the in-sync copies equal and durable where the last writer may have left them otherwise. `whole`: copies that
   * have lost nothing. */
  reconcile(mirror: Mirror, whole: readonly Copy[]): void {
    const { reconciling } = this.state;
    const counting = mirror.copies.filter((copy) => copy.state === 'inSync');
    const kept = counting.filter((copy) => whole.includes(copy));
    const best = kept.length > 0 ? kept : counting;
    const source = best.find((copy) => copy.isLocal) ?? best[0];
    const targets = counting.filter((copy) => copy !== source);
    const regions = mirror.dirtyRegions();
    if (regions.size === 0) return;
    // Until that is done, only the source is read, and nothing at all from these regions. If the source fails
    // meanwhile, a target may take its place, because nobody has seen what the source alone held.
    for (const target of targets) {
      target.state = 'joining';
      reconciling.add(target);
    }
    mirror.reconcile(regions, counting, () => {
      // This includes the source, because another copy may have taken its place.
      for (const copy of counting) {
        reconciling.delete(copy);
        if (copy.state === 'joining' && !copy.mayBeOut) copy.state = 'inSync';
      }
      mirror.retryReads();
      // Without targets nothing was copied, so nobody has read these regions yet.
      if (targets.length === 0) mirror.settle(regions, null);
    });
  }

  /** Starts looking after the copies, now that the disk is open. */
  begin(): void {
    const { clock, timings } = this.state.options;
    this.nextLookMs = clock.now() + timings.resyncRetryMs;
    this.look();
  }

  end(): void {
    this.timer?.cancel();
  }

  /**
   * Clears bits and brings absent copies back, once per interval, as long as there is something to do. To be called
   * when there may be. (A timer for every open disk, whether it is written to or not, would be 10,000 events per second
   * with 10,000 VMs.)
   */
  look(): void {
    const { state } = this;
    const { clock, timings, gate } = state.options;
    if (state.isClosed || state.isMute || this.timer !== null || this.nextLookMs === null) return;
    if (!state.mirrors.some((mirror) => mirror.isDirty || mirror.copies.some(isAbsent))) return;
    // After intervals with nothing to do, the next look keeps to the same rhythm.
    const intervalMs = timings.resyncRetryMs;
    const lateMs = clock.now() - this.nextLookMs;
    if (lateMs >= 0) this.nextLookMs += (Math.floor(lateMs / intervalMs) + 1) * intervalMs;
    this.timer = clock.after(Math.max(0, this.nextLookMs - clock.now()), () => {
      this.timer = null;
      if (state.isClosed || state.isMute) return;
      this.nextLookMs = clock.now() + intervalMs;
      for (const mirror of state.mirrors) {
        mirror.clearQuiet(timings.bitmapClearMs);
        for (const copy of mirror.copies) {
          if (isAbsent(copy) && gate.isOpen()) this.bringBack(mirror, copy);
        }
      }
      this.look();
    });
  }

  private bringBack(mirror: Mirror, copy: Copy): void {
    const { syncs, options, load } = this.state;
    const { clock, refusals } = options;
    const { id, host } = copy.component;
    if (syncs.has(id) || copy.isReplaced || !options.peer.isConnected(host)) return;
    if (copy.refusedAtMs !== null && clock.now() - copy.refusedAtMs < refusedPauseMs) return;
    const attempt: Attempt = { meter: null };
    syncs.set(id, attempt);
    // False once the copy has been dropped, which makes this attempt void.
    const isCurrent = () => !this.state.isClosed && syncs.get(id) === attempt;
    copy.take((error, _mayHaveLost, regions) => {
      if (!isCurrent()) return;
      if (error !== null) {
        const isLate = error.code === 'timeout' && options.isReachable(host);
        if (isOfDevice(error)) this.state.notTaken(copy);
        // The component's files may be gone, or damaged.
        else if (!mayPass(error)) refusals.note(id, 'notGiven');
        else if (isLate) refusals.note(id, 'late');
        // Pause the attempts, or the copy would be in use whenever repair wants to make it anew.
        if (isLate && refusals.hasLasted(id, refusedPauseMs)) copy.refusedAtMs = clock.now();
        syncs.delete(id);
        return;
      }
      refusals.given(id);
      if (copy.hasFailedThere) this.state.notTaken(copy);
      // From here on the copy gets every write. What it missed is in the union of the bits.
      copy.state = 'syncing';
      const missed = mirror.dirtyRegions();
      missed.addAll(regions);
      options.onEvent(
        'resync',
        `The copy of ${options.name} on ${host} is being brought up to date (${missed.size} regions)`,
      );
      const meter = new ProgressMeter(clock, mirror.bytesOf(missed));
      attempt.meter = meter;
      const pace = new Pace(clock, load);
      const keepEveryMs = options.timings.bitmapClearMs;
      mirror.resync(missed, copy, { isWanted: isCurrent, pace, meter, keepEveryMs }, () => {
        this.join(copy, isCurrent);
      });
    });
  }

  /** Makes the record count the copy again, now that it holds everything. */
  private join(copy: Copy, isCurrent: () => boolean): void {
    const { options } = this.state;
    const { host } = copy.component;
    const isWanted = () => isCurrent() && (copy.state === 'syncing' || copy.state === 'joining');
    this.inSync.join(copy, isWanted, () => {
      copy.refusedAtMs = null;
      options.onEvent('copyRestored', `The copy of ${options.name} on ${host} is in sync again`);
    });
  }
}

function isAbsent(copy: Copy): boolean {
  return copy.state === 'absent';
}
