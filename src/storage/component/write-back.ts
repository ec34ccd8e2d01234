// Bounds what a component has written to the page cache but not synced, to what its device writes in a part of the writer's
// timeout. The cache takes writes far faster than a slow device does. Without a bound, the next flush would take minutes,
// and so would the syncs of all others on the device. Large writes are also written back continuously, so that no flush on
// the device waits behind more than a few MiB of them. docs/internals/protocols/disk.md, "Unsynced writes".

import { limits } from '../../model/limits.ts';
import { isLarge, StreamWindow } from '../block/stream-window.ts';
import type { ReadTimeout } from './block-reads.ts';

const mebibyte = 1024 * 1024;

/** Data takes time by its amount, and by the number of places that it is scattered over. */
interface Amount {
  readonly bytes: number;
  readonly places: number;
}

const placeBytes = mebibyte;
/** The bounds of a *batch*: so much unsynced data begins a sync. */
const minBatch: Amount = { bytes: 4 * mebibyte, places: 32 };
const maxBatch: Amount = { bytes: 256 * mebibyte, places: 4096 };
/** How long the sync of a batch should take, as a fraction of the writer's timeout. */
const targetPart = 1 / 4;
/** A drive's own cache can make a small sync look fast, so a batch grows to at most this multiple of a real sync. */
const maxGrowth = 8;
/** Writes wait while so many batches are unsynced. Copies wait first, which leaves room for the guest. */
const maxBatches = { repair: 1.5, small: 2, large: 2 };
/** A *burst* is so many bytes of large writes, and begins a write-back: 4 MiB, unless the window is narrow. */
const maxBurstBytes = (): number => 4 * limits.regionBytes;
/** Writes wait while so many bursts are not written back. A guest's small writes pass its large ones. They gain
 * from staying in the cache, where they merge and are overwritten. */
const maxBursts = { repair: 1.5, small: Number.POSITIVE_INFINITY, large: 2 };

type WriteKind = keyof typeof maxBatches;

/** What the component does in the background. */
interface Background {
  /** Has to call `syncing`. */
  sync(ended: () => void): void;
  writeBack(ended: () => void): void;
}

export class WriteBack {
  /** Some guest on the device flushes small writes, so bursts are as small as keep the drive busy. */
  isNarrow = false;
  /** The live blocks of the ring, which the device has to write too. */
  livePlaces = (): number => 0;
  readonly #narrowBurst = new StreamWindow(maxBurstBytes());
  readonly #timeout: ReadTimeout | null;
  readonly #background: Background;
  #batch: Amount;
  /** What no sync has begun for. */
  #bytes = 0;
  readonly #places = new Set<number>();
  /** What running syncs cover. */
  readonly #syncing = { bytes: 0, places: 0 };
  #bytesInFlight = 0;
  /** Bytes of large writes: in flight, in the cache, and covered by a running write-back or sync. */
  readonly #large = { inFlight: 0, dirty: 0, leaving: 0 };
  /** Sums over the last seconds of syncing. One sync can look fast because the one before it has written its data. */
  readonly #recent = { bytes: 0, places: 0, ms: 0 };
  /** When the last sync or write-back ended. */
  #lastEndedAtMs = 0;
  /** The time of the write-backs since the last sync. They have done a part of the next one's work. */
  #writeBackMs = 0;
  #isSyncing = false;
  #isAdmitting = false;
  #isClosed = false;
  readonly #waiting: Record<WriteKind, (() => void)[]> = { repair: [], small: [], large: [] };

  /** Without a `timeout`, batches have their largest size. */
  constructor(timeout: ReadTimeout | null, background: Background) {
    this.#timeout = timeout;
    this.#background = background;
    this.#batch = timeout === null ? maxBatch : minBatch;
  }

  /** Calls `start` when the write may begin, or the component is closed; at once if little is unsynced. */
  admit(isRepair: boolean, bytes: number, start: () => void): void {
    const guestKind = isLarge(bytes) ? 'large' : 'small';
    const kind = isRepair ? 'repair' : guestKind;
    if (this.#waiting[kind].length === 0 && this.#hasRoom(kind)) return start();
    this.#waiting[kind].push(start);
    this.#update();
  }

  began(bytes: number): void {
    this.#bytesInFlight += bytes;
    if (isLarge(bytes)) this.#large.inFlight += bytes;
  }

  /** Call this for each `began`, also if the write has failed. */
  ended(bytes: number): void {
    this.#bytesInFlight -= bytes;
    if (isLarge(bytes)) this.#large.inFlight -= bytes;
    this.#update();
  }

  /** These bytes are in the page cache now. */
  wrote(offset: number, bytes: number): void {
    this.#bytes += bytes;
    if (isLarge(bytes)) this.#large.dirty += bytes;
    if (bytes > 0) this.#places.add(Math.floor(offset / placeBytes));
  }

  /** Call this when any sync of the data begins; the returned function when it has ended. */
  syncing(): () => void {
    const covered = { bytes: this.#bytes, places: this.#places.size };
    const left = this.#leaving();
    this.#bytes = 0;
    this.#places.clear();
    this.#syncing.bytes += covered.bytes;
    this.#syncing.places += covered.places;
    return () => {
      this.#syncing.bytes -= covered.bytes;
      this.#syncing.places -= covered.places;
      this.#learn(covered, left() + this.#writeBackMs);
      this.#writeBackMs = 0;
      this.#update();
    };
  }

  /** Call this when a sync or write-back begins. The returned function ends it, and returns how long it took. */
  #leaving(): () => number {
    const large = this.#large;
    const covered = large.dirty;
    const beganAtMs = this.#timeout?.clock.now() ?? 0;
    large.dirty = 0;
    large.leaving += covered;
    return () => {
      large.leaving -= covered;
      // The syncs and write-backs of a file run one after the other.
      const fromMs = Math.max(beganAtMs, this.#lastEndedAtMs);
      this.#lastEndedAtMs = this.#timeout?.clock.now() ?? 0;
      return this.#lastEndedAtMs - fromMs;
    };
  }

  /** How many scattered writes the device syncs in good time. */
  get batchPlaces(): number {
    return this.#batch.places;
  }

  /** Begins no more syncs, and lets the waiting writes go on, to be refused. */
  close(): void {
    this.#isClosed = true;
    this.#update();
  }

  get #burstBytes(): number {
    return this.isNarrow ? this.#narrowBurst.bytes : maxBurstBytes();
  }

  #hasRoom(kind: WriteKind): boolean {
    if (this.#isClosed) return true;
    const { inFlight, dirty, leaving } = this.#large;
    if (inFlight + dirty + leaving >= maxBursts[kind] * this.#burstBytes) return false;
    const bytes = this.#bytesInFlight + this.#bytes + this.#syncing.bytes;
    const live = Math.min(this.livePlaces(), this.#batch.places / 2);
    const places = this.#places.size + this.#syncing.places + live;
    const most = maxBatches[kind];
    return bytes < most * this.#batch.bytes && places < most * this.#batch.places;
  }

  #update(): void {
    const { repair, small, large } = this.#waiting;
    if (repair.length + small.length + large.length > 0) this.#admitWaiting();
    if (this.#isSyncing || this.#isClosed) return;
    // If writes wait although no batch or burst is full, then running calls are the cause, and their end calls this again.
    if (this.#bytes >= this.#batch.bytes || this.#places.size >= this.#batch.places) this.#sync();
    else if (this.#large.dirty >= this.#burstBytes && this.#large.leaving === 0) this.writeBack();
  }

  #sync(): void {
    this.#isSyncing = true;
    this.#background.sync(() => {
      this.#isSyncing = false;
      this.#update();
    });
  }

  /** Sends all that is dirty to the drive. */
  writeBack(done?: () => void): void {
    const left = this.#leaving();
    this.#background.writeBack(() => {
      const tookMs = left();
      this.#writeBackMs += tookMs;
      if (this.isNarrow && done === undefined)
        this.#narrowBurst.took(this.#narrowBurst.bytes, tookMs, true);
      this.#update();
      done?.();
    });
  }

  /** A loop, because writes may end at once. Copies go first, or a busy guest would never leave them room. */
  #admitWaiting(): void {
    if (this.#isAdmitting) return;
    this.#isAdmitting = true;
    try {
      for (const kind of ['repair', 'small', 'large'] as const) {
        const waiting = this.#waiting[kind];
        while (waiting.length > 0 && this.#hasRoom(kind)) waiting.shift()?.();
      }
    } finally {
      this.#isAdmitting = false;
    }
  }

  /** A quick sync says little of the device's speed if it was small, so it never shrinks the batch. */
  #learn(covered: Amount, tookMs: number): void {
    if (this.#timeout === null) return;
    const recent = this.#recent;
    const weight = Math.exp(-tookMs / this.#timeout.writeMs);
    for (const key of ['bytes', 'places'] as const)
      recent[key] = recent[key] * weight + covered[key];
    recent.ms = recent.ms * weight + tookMs;
    if (covered.bytes === 0) return;
    const targetMs = this.#timeout.writeMs * targetPart;
    const next = (key: keyof Amount): number => {
      if (tookMs > targetMs) return Math.max(minBatch[key], (covered[key] * targetMs) / tookMs);
      const possible = (recent[key] * targetMs) / recent.ms;
      return Math.max(this.#batch[key], Math.min(possible, covered[key] * maxGrowth));
    };
    this.#batch = {
      bytes: Math.min(maxBatch.bytes, next('bytes')),
      places: Math.min(maxBatch.places, next('places')),
    };
  }
}
