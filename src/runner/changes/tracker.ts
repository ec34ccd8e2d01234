// Carries what has changed since a backup from one guest's process to the next: through a clean stop and a start, or through
// a migration. Whatever fails here only costs a full read. See docs/internals/protocols/changed-blocks.md.

import { scheduleService } from '../../model/backup/schedule.ts';
import {
  bitmapOf,
  endFileId,
  type IdleTracks,
  idleTracksKey,
  outlastsGuest,
  type Track,
  tracksForGuest,
  withDisks,
} from '../../model/capture/tracks.ts';
import { asHoldfastError } from '../../model/errors.ts';
import type { Epoch, VmId } from '../../model/ids.ts';
import { type DirtyBitmaps, lingerMs } from '../../ports/capture/dirty-bitmaps.ts';
import { pause, settlesWithin } from '../../ports/clock.ts';
import type { Guest } from '../../ports/guests.ts';
import { knownValue } from '../../storage/api/metadata.ts';
import type { RunnerContext } from '../context.ts';
import type { LocalVm } from '../local-vms.ts';
import { BitmapReader } from './bitmap-reader.ts';
import { ChangeFiles } from './change-files.ts';
import { hasImages, stamped, unwritten } from './image-stamps.ts';

const leasePollMs = 100;
/** An image is stamped at most this long after its guest's last write. Until then nobody else is assumed to write to it. */
const stampWithinMs = 10_000;

type Ending = Pick<LocalVm, 'vm' | 'name' | 'epoch'>;

export class ChangeTracker {
  readonly context: RunnerContext;
  readonly files: ChangeFiles;
  /** The idle tracks of guests that have ended, whose images are not stamped yet. */
  readonly #unstamped = new WeakMap<
    Ending,
    { readonly tracks: Track[]; readonly untilMs: number }
  >();
  #sockets = 0;

  constructor(context: RunnerContext) {
    this.context = context;
    this.files = new ChangeFiles(context);
  }

  /** It is current for the host that has taken the lock. */
  idleTracks(vm: VmId): IdleTracks | null {
    return knownValue(
      this.context.storage,
      scheduleService,
      idleTracksKey,
      vm,
    ) as IdleTracks | null;
  }

  saveIdleTracks(vm: VmId, heldAtEpoch: Epoch, idle: IdleTracks): Promise<void> {
    const { storage } = this.context;
    return storage.setMetadata(vm, scheduleService, idleTracksKey, idle, { heldAtEpoch });
  }

  readerOf(vm: VmId, bitmaps: DirtyBitmaps): BitmapReader {
    const newSocket = () => this.context.socketPath(vm, `c${this.#sockets++ % 1000}`);
    return new BitmapReader(this.context, bitmaps, newSocket);
  }

  /** The tracks that a guest which starts under this lock can continue. */
  forStart(vm: VmId, epoch: Epoch): readonly Track[] {
    if (this.context.guests.layerFormat === undefined) return [];
    return lasting(tracksForGuest(this.idleTracks(vm), epoch));
  }

  /** Continues the tracks of `forStart`. Never rejects. */
  async continueAtStart(guest: Guest, tracks: readonly Track[]): Promise<void> {
    const valid = hasImages(tracks)
      ? lasting(await unwritten(this.context, guest.vm, tracks))
      : tracks;
    await this.continueIn(guest, valid);
  }

  /** For a guest whose processors have never run. Never rejects. */
  async continueIn(guest: Guest, tracks: readonly Track[]): Promise<void> {
    const { bitmaps } = guest;
    if (bitmaps === undefined || tracks.length === 0) return;
    try {
      const fitting = await fittingTo(guest, tracks);
      for (const [track, disks] of fitting) await bitmaps.add(bitmapOf(track), disks);
      await this.saveIn(bitmaps, tracks);
    } catch (error) {
      this.warn(guest, error);
    }
  }

  /** The bitmaps of these tracks must exist. */
  async saveIn(bitmaps: DirtyBitmaps, tracks: readonly Track[]): Promise<void> {
    await bitmaps.save(tracks);
    if (lasting(tracks).length > 0) await bitmaps.lingerAtPowerOff();
  }

  /** For a guest that has come from another host, which may be shut down next. */
  fetchFor({ vm, bitmaps }: Guest): void {
    const file = bitmaps?.tracks.find((track) => track.file !== undefined)?.file;
    if (file !== undefined) void this.files.bringHere(vm, file);
  }

  /** For a guest that will never write again, while its lock is held. Never rejects. */
  async storeAtEnd(guest: Guest, entry: Ending): Promise<void> {
    const { epoch } = entry;
    const { self: host, clock, storage } = this.context;
    const { vm, bitmaps } = guest;
    const tracks = lasting(bitmaps?.tracks ?? []);
    if (bitmaps === undefined || tracks.length === 0) return;
    const reader = this.readerOf(vm, bitmaps);
    const file = { host, epoch, id: endFileId };
    const untilMs = clock.now() + lingerMs;
    const isKnown = () => storage.vm(vm) !== null && storage.leaseDeadline(vm) !== null;
    const store = async (): Promise<void> => {
      // A daemon that has just adopted the guest may not know its VM yet.
      while (!isKnown() && clock.now() < untilMs) await pause(clock, leasePollMs);
      await this.files.save(vm, file, await reader.readTracks(this.files, vm, tracks));
      const stored = tracks.map((track) => ({ ...track, file }));
      await this.saveIdleTracks(vm, epoch, { epoch, tracks: stored });
      if (hasImages(stored))
        this.#unstamped.set(entry, { tracks: stored, untilMs: clock.now() + stampWithinMs });
    };
    const stored = store().catch((error: unknown) => this.warn(guest, error));
    if (!(await settlesWithin(clock, lingerMs, stored))) reader.cancel();
  }

  /** For a guest whose process is gone, before its lock is released. Only then has it given up its images' exclusive locks.
   * Null if there is nothing to do. Never rejects. */
  stampImages(entry: Ending): Promise<unknown> | null {
    const { clock } = this.context;
    const { vm, epoch } = entry;
    const pending = this.#unstamped.get(entry);
    if (pending === undefined) return null;
    this.#unstamped.delete(entry);
    const save = async (): Promise<void> => {
      const tracks = await stamped(this.context, vm, pending.tracks);
      if (clock.now() < pending.untilMs) await this.saveIdleTracks(vm, epoch, { epoch, tracks });
    };
    const saved = save().catch((error: unknown) => this.warn(entry, error));
    return settlesWithin(clock, stampWithinMs, saved);
  }

  warn({ vm, name }: Pick<Guest, 'vm' | 'name'>, error: unknown): void {
    const text = `${name}: its changes since the last backup are lost: ${asHoldfastError(error).message}`;
    this.context.log.warn(text, { vm });
  }
}

function lasting(tracks: readonly Track[]): Track[] {
  return tracks
    .map((track) => withDisks(track, outlastsGuest))
    .filter(({ disks }) => Object.keys(disks).length > 0);
}

/** For each track, its disks that the guest has with the same size. */
async function fittingTo(guest: Guest, tracks: readonly Track[]) {
  const fitting = new Map<Track, string[]>();
  for (const track of tracks) {
    const disks: string[] = [];
    for (const [disk, { sizeBytes }] of Object.entries(track.disks)) {
      if (guest.disks?.includes(disk) !== true) continue;
      if ((await guest.diskSizes?.sizeOf(disk).catch(() => null)) === sizeBytes) disks.push(disk);
    }
    fitting.set(track, disks);
  }
  return fitting;
}
