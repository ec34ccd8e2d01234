// What one capture knows of the changes since its consumer's last one, or why it knows nothing; and the new track that
// begins with it.

import { scheduleService } from '../../model/backup/schedule.ts';
import type { FullReadReason } from '../../model/capture/full-reads.ts';
import {
  acceptancesKey,
  bitmapOf,
  endFileId,
  outlastsGuest,
  type Track,
  type TrackedDisk,
  tracksWhileOff,
  withDisks,
  withTrack,
} from '../../model/capture/tracks.ts';
import { isError } from '../../model/errors.ts';
import { type DiskSpec, hardDisks, isObjectDisk, isRbdDisk } from '../../model/vm/vm.ts';
import { captureBitmap, type DirtyBitmaps } from '../../ports/capture/dirty-bitmaps.ts';
import type { Guest } from '../../ports/guests.ts';
import { knownValue } from '../../storage/api/metadata.ts';
import type { LockedVm } from '../ceph/image-writers.ts';
import { earlierChanges } from './bitmap-reader.ts';
import type { DiskChanges } from './changes-format.ts';
import { stampOf } from './image-stamps.ts';
import type { ChangeTracker } from './tracker.ts';

interface Subject extends LockedVm {
  /** Null: the VM is off. */
  readonly guest: Guest | null;
  readonly consumer: string;
}

export class CaptureChanges {
  readonly #tracker: ChangeTracker;
  readonly #subject: Subject;
  /** Read before the instant. A count that lags only voids the new track. */
  readonly #acceptances: number;
  readonly #disks: Record<string, TrackedDisk> = {};
  #earlier: Promise<DiskChanges[] | FullReadReason> | null = null;

  constructor(tracker: ChangeTracker, subject: Subject) {
    const { storage } = tracker.context;
    this.#tracker = tracker;
    this.#subject = subject;
    this.#acceptances = Number(knownValue(storage, scheduleService, acceptancesKey, subject.vm));
  }

  /** After the instant, so the result may have later changes too. Null: a guest has no bitmap for such a disk. */
  async of(disk: DiskSpec, readerBytes: number): Promise<DiskChanges | FullReadReason | null> {
    const { vm, guest } = this.#subject;
    const { name } = disk;
    if (guest !== null && hardDisks([disk]).length === 0) return null;
    if (guest?.disks?.includes(name) === false) return 'replaced';
    const objects = isObjectDisk(disk) ? this.#tracker.context.storage.objects(vm) : [];
    const object = objects.find((one) => one.kind === 'disk' && one.name === name)?.object ?? null;
    const sizeBytes = (await guest?.diskSizes?.sizeOf(name)) ?? readerBytes;
    const { context } = this.#tracker;
    const isStamped = isRbdDisk(disk);
    const stamp = isStamped && guest === null ? await stampOf(context, vm, name) : null;
    this.#disks[name] = { object, sizeBytes, ...(isStamped && { stamp }) };

    const track = this.#tracks().find(({ consumer }) => consumer === this.#subject.consumer);
    const before = track?.disks[name];
    if (object === null && before === undefined) return 'outside-store';
    if (track === undefined) return this.#wasOpenToWriter() ? 'other-writer' : 'untracked';
    if (before?.object !== object) return 'replaced';
    const isUnwritten =
      object !== null || guest !== null || (stamp !== null && stamp === before.stamp);
    if (!isUnwritten) return 'outside-store';
    if (before.sizeBytes !== sizeBytes) return 'resized';
    const earlier = await (this.#earlier ??= this.#loadEarlier(track));
    if (typeof earlier === 'string') return earlier;
    const changes = earlier.find((one) => one.disk === name);
    if (changes === undefined) return 'unavailable';
    if (guest === null) return changes;
    const reader = guest.bitmaps && this.#tracker.readerOf(vm, guest.bitmaps);
    return (await reader?.addTo([changes], bitmapOf(track))) ? changes : 'replaced';
  }

  /** Begins a track at the capture's instant. Never rejects: the former track is still right, or there is none. */
  async keep(since: string): Promise<void> {
    const { vm, epoch, guest, consumer } = this.#subject;
    const track = { consumer, since, acceptances: this.#acceptances, disks: this.#disks };
    try {
      if (guest?.bitmaps !== undefined) await this.#keepIn(guest.bitmaps, track);
      else if (guest === null) {
        const tracks = withTrack(this.#tracks(), withDisks(track, outlastsGuest));
        await this.#tracker.saveIdleTracks(vm, epoch, { epoch, tracks });
      }
    } catch (error) {
      this.#tracker.warn(this.#subject, error);
    }
  }

  async #keepIn(bitmaps: DirtyBitmaps, track: Track): Promise<void> {
    const { vm, epoch, consumer } = this.#subject;
    const before = bitmaps.tracks;
    const tracks = withTrack(before, track);
    await bitmaps.add(bitmapOf(track), Object.keys(track.disks), captureBitmap);
    await this.#tracker.saveIn(bitmaps, tracks);
    for (const old of before.filter((one) => !tracks.includes(one))) {
      await bitmaps.remove(bitmapOf(old), Object.keys(old.disks));
    }
    // That writer is no reason for a later full read.
    const idle = this.#tracker.idleTracks(vm);
    if (idle === null || !this.#wasOpenToWriter()) return;
    const others = idle.tracks.filter((one) => one.consumer !== consumer);
    await this.#tracker.saveIdleTracks(vm, epoch, { ...idle, tracks: others });
  }

  #tracks(): readonly Track[] {
    const { vm, epoch, guest } = this.#subject;
    if (guest !== null) return guest.bitmaps?.tracks ?? [];
    return tracksWhileOff(this.#tracker.idleTracks(vm), epoch);
  }

  #wasOpenToWriter(): boolean {
    const { vm, consumer } = this.#subject;
    const idle = this.#tracker.idleTracks(vm);
    return idle?.takenBy === 'writer' && idle.tracks.some((one) => one.consumer === consumer);
  }

  async #loadEarlier(track: Track): Promise<DiskChanges[] | FullReadReason> {
    const { context, files } = this.#tracker;
    const { vm } = this.#subject;
    // Any host counts an acceptance, and this one may not have heard of it. A compare-and-swap asks the voters.
    const expected = track.acceptances === 0 ? null : track.acceptances;
    try {
      await context.storage.setMetadata(vm, scheduleService, acceptancesKey, expected, {
        expected,
      });
    } catch (error) {
      return isError(error, 'conflict') && this.#hasOtherCount(track) ? 'accepted' : 'unavailable';
    }
    if (track.file === undefined || track.file.id === endFileId)
      return earlierChanges(files, vm, track);
    const handedOver = await files.load(vm, track.file);
    if (handedOver === null) return 'migration';
    return earlierChanges({ load: async () => handedOver }, vm, track);
  }

  #hasOtherCount({ acceptances }: Track): boolean {
    const { storage } = this.#tracker.context;
    const count = knownValue(storage, scheduleService, acceptancesKey, this.#subject.vm);
    return Number(count) !== acceptances;
  }
}
