// Chooses the folder for the next cluster of a scratch file: the data device with the most room, and the system drive only
// after those. See docs/internals/protocols/capture.md.

import { stat, statfs } from 'node:fs/promises';
import { mainDeviceName } from '../../model/device.ts';
import { HoldfastError } from '../../model/errors.ts';
import { sum } from '../../model/primitives/totals.ts';
import type { ReservedBytes } from '../../ports/capture/scratch-files.ts';
import { CallLimiter } from '../linux/call-limiter.ts';
import { within } from '../time-limit.ts';

export interface ScratchLayout {
  /** The host's own directory, which is taken to be on the system drive. */
  readonly dataDir: string;
  readonly devices: readonly { readonly name: string; readonly path: string }[];
  /** The last resort, because it is usually in memory. */
  readonly runDir: string;
  readonly nearFullAtPercent: number;
  readonly fullAtPercent: number;
}

const measureEveryMs = 250;
/** A device that answers later is passed over. */
const measureWithinMs = 500;
/** Before a write is refused, all devices get this long. */
const lastLookMs = 2000;
/** A folder whose write has failed rests for so long. */
const restMs = 30_000;
/** What a small file system keeps free, whatever the thresholds say: this share, but no more than these bytes. */
const leastKept = { share: 0.1, bytes: 4 * 2 ** 30 };
const maxRunDirBytes = 256 * 2 ** 20;
/** A device that hangs keeps the threads of its calls. */
const callsAtOnce = 4;

export class Place {
  readonly folder: string;
  /** The name of its device; null: it may always be used. */
  readonly device: string | null;
  readonly calls = new CallLimiter(callsAtOnce);
  totalBytes = 0;
  /** As last measured, less what was taken since. */
  freeBytes = 0;
  /** By the store's operations, on its device. */
  reservedBytes = 0;
  /** By all scratch files. */
  takenBytes = 0;
  /** The id of its file system; null until that is known. */
  fileSystem: number | null = null;
  /** Calls that have taken too long, and have not ended. */
  overdue = 0;
  failure: { readonly error: unknown; readonly untilMs: number } | null = null;
  #measuring: Promise<void> | null = null;

  constructor(folder: string, device: string | null) {
    this.folder = folder;
    this.device = device;
  }

  get isResting(): boolean {
    return this.failure !== null && performance.now() < this.failure.untilMs;
  }

  failed(error: unknown): void {
    this.failure = { error, untilMs: performance.now() + restMs };
  }

  /** Never rejects. A device that hangs is waited for only once. */
  async measureSoon(): Promise<void> {
    if (this.#measuring !== null) return;
    const measuring = this.measure();
    await within(measureWithinMs, measuring, new Error('late')).catch(() =>
      this.waitFor(measuring),
    );
  }

  /** Never rejects. */
  measure(): Promise<void> {
    return (this.#measuring ??= this.#measure().finally(() => (this.#measuring = null)));
  }

  /** Makes the place the last choice until the call has ended. */
  waitFor(call: Promise<unknown>): void {
    this.overdue += 1;
    const ended = (): void => void (this.overdue -= 1);
    call.then(ended, ended);
  }

  async #measure(): Promise<void> {
    try {
      const { bavail, blocks, bsize } = await statfs(this.folder);
      this.fileSystem ??= (await stat(this.folder)).dev;
      [this.totalBytes, this.freeBytes] = [blocks * bsize, bavail * bsize];
    } catch (error) {
      this.failed(error);
    }
  }
}

export class ScratchSpace {
  readonly #layout: ScratchLayout;
  readonly #system: Place;
  readonly #runDir: Place;
  readonly #places: readonly Place[];
  #measuredAtMs = Number.NEGATIVE_INFINITY;
  #measuring: Promise<unknown> = Promise.resolve();

  constructor(layout: ScratchLayout) {
    this.#layout = layout;
    this.#system = new Place(layout.dataDir, null);
    this.#runDir = new Place(layout.runDir, null);
    const devices = layout.devices.map(({ name, path }) => new Place(path, name));
    this.#places = [this.#system, ...devices, this.#runDir];
  }

  setReserved(reserved: ReservedBytes): void {
    const byName = new Map(Object.entries(reserved));
    for (const place of this.#places) {
      const name = place === this.#system ? mainDeviceName : place.device;
      place.reservedBytes = name === null ? 0 : (byName.get(name) ?? 0);
    }
  }

  /** Resolves when the figures are recent. */
  measure(): Promise<unknown> {
    if (performance.now() - this.#measuredAtMs >= measureEveryMs) {
      this.#measuredAtMs = performance.now();
      const all = this.#places.map((place) => place.measureSoon());
      this.#measuring = Promise.all([this.#measuring, ...all]).then(() => undefined);
    }
    return this.#measuring;
  }

  /** Takes `bytes` from the best place that is allowed; null if none has room. */
  async take(bytes: number, isAllowed: (place: Place) => boolean): Promise<Place | null> {
    await this.measure();
    const place = this.#take(bytes, isAllowed);
    if (place !== null) return place;
    // Space may have been freed since, and on a busy host the first figures may be late.
    const all = Promise.all(this.#places.filter(isAllowed).map((one) => one.measure()));
    await within(lastLookMs, all, new Error('late')).catch(() => undefined);
    return this.#take(bytes, isAllowed);
  }

  #take(bytes: number, isAllowed: (place: Place) => boolean): Place | null {
    let best: Place | null = null;
    for (const place of this.#places) {
      if (!isAllowed(place) || place.isResting || this.#roomIn(place) < bytes) continue;
      const lead = best === null ? 1 : this.#rankOf(best) - this.#rankOf(place);
      if (lead > 0 || (lead === 0 && place.freeBytes > (best as Place).freeBytes)) best = place;
    }
    if (best === null) return null;
    // Folders may share a file system.
    for (const place of this.#places)
      if (place.fileSystem === best.fileSystem) place.freeBytes -= bytes;
    best.takenBytes += bytes;
    return best;
  }

  /** Why `take` has found no place. */
  refusal(isAllowed: (place: Place) => boolean): HoldfastError {
    const places = this.#places.filter(isAllowed);
    const failures = places.flatMap(({ folder, failure, isResting }) =>
      isResting && failure ? [`; ${folder} has failed: ${(failure.error as Error).message}`] : [],
    );
    const text = `no room is left in ${places.map(({ folder }) => folder).join(', ')}`;
    return new HoldfastError('disk-full', text + failures.join(''));
  }

  /** Others have used half of what scratch files leave free, and the end of those would at least double what remains. */
  isNeededBack(place: Place): boolean {
    return place.freeBytes < Math.min(this.#keptIn(place) / 2, place.takenBytes);
  }

  /** The store keeps the same share for its guests (docs/internals/protocols/space.md). */
  #keptIn({ totalBytes }: Place): number {
    const least = Math.min(leastKept.bytes, leastKept.share * totalBytes);
    return Math.max(least, (totalBytes * (100 - this.#layout.fullAtPercent)) / 100);
  }

  #roomIn(place: Place): number {
    const sharing = this.#places.filter(({ fileSystem }) => fileSystem === place.fileSystem);
    const reservedBytes = sum(sharing.map((one) => one.reservedBytes));
    const roomBytes = place.freeBytes - this.#keptIn(place) - reservedBytes;
    return place === this.#runDir
      ? Math.min(roomBytes, maxRunDirBytes - place.takenBytes)
      : roomBytes;
  }

  /** Lower is better. A device that is not mounted is a folder of the system drive. */
  #rankOf(place: Place): number {
    const usedPercent = 100 * (1 - place.freeBytes / place.totalBytes);
    if (place.overdue > 0) return 5;
    if (place === this.#runDir) return 4;
    const isOnSystemDrive = place.fileSystem === this.#system.fileSystem;
    return Number(isOnSystemDrive) + 2 * Number(usedPercent >= this.#layout.nearFullAtPercent);
  }
}
