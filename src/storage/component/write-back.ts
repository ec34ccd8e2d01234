// Bounds what a component has written to the page cache but not synced, to what its device writes in a part of the writer's
// timeout. The cache takes writes far faster than a slow device does. Without a bound, the next flush would take minutes,
// and so would the syncs of all others on the device. docs/internals/protocols/disk.md, "Unsynced writes".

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
const maxBatches = { guest: 2, repair: 1.5 };

export class WriteBack {
  readonly #timeout: ReadTimeout | null;
  readonly #beginSync: (ended: () => void) => void;
  #batch: Amount;
  /** What no sync has begun for. */
  #bytes = 0;
  readonly #places = new Set<number>();
  /** What running syncs cover. */
  readonly #syncing = { bytes: 0, places: 0 };
  #bytesInFlight = 0;
  /** Sums over the last seconds of syncing. One sync can look fast because the one before it has written its data. */
  readonly #recent = { bytes: 0, places: 0, ms: 0 };
  #lastSyncEndedAtMs = 0;
  #isSyncing = false;
  #isAdmitting = false;
  #isClosed = false;
  readonly #waiting = { guest: [] as (() => void)[], repair: [] as (() => void)[] };

  /** `beginSync` has to call `syncing`. Without a `timeout`, batches have their largest size. */
  constructor(timeout: ReadTimeout | null, beginSync: (ended: () => void) => void) {
    this.#timeout = timeout;
    this.#beginSync = beginSync;
    this.#batch = timeout === null ? maxBatch : minBatch;
  }

  /** Calls `start` when the write may begin, or the component is closed; at once if little is unsynced. */
  admit(isRepair: boolean, start: () => void): void {
    const kind = isRepair ? 'repair' : 'guest';
    if (this.#waiting[kind].length === 0 && this.#hasRoom(kind)) return start();
    this.#waiting[kind].push(start);
    this.#update();
  }

  began(bytes: number): void {
    this.#bytesInFlight += bytes;
  }

  /** Call this for each `began`, also if the write has failed. */
  ended(bytes: number): void {
    this.#bytesInFlight -= bytes;
    this.#update();
  }

  /** These bytes are in the page cache now. */
  wrote(offset: number, bytes: number): void {
    this.#bytes += bytes;
    if (bytes > 0) this.#places.add(Math.floor(offset / placeBytes));
  }

  /** Call this when any sync of the data begins; the returned function when it has ended. */
  syncing(): () => void {
    const covered = { bytes: this.#bytes, places: this.#places.size };
    const beganAtMs = this.#timeout?.clock.now() ?? 0;
    this.#bytes = 0;
    this.#places.clear();
    this.#syncing.bytes += covered.bytes;
    this.#syncing.places += covered.places;
    return () => {
      this.#syncing.bytes -= covered.bytes;
      this.#syncing.places -= covered.places;
      this.#learn(covered, beganAtMs);
      this.#update();
    };
  }

  /** Begins no more syncs, and lets the waiting writes go on, to be refused. */
  close(): void {
    this.#isClosed = true;
    this.#update();
  }

  #hasRoom(kind: keyof typeof maxBatches): boolean {
    const bytes = this.#bytesInFlight + this.#bytes + this.#syncing.bytes;
    const places = this.#places.size + this.#syncing.places;
    const most = maxBatches[kind];
    return (
      this.#isClosed || (bytes < most * this.#batch.bytes && places < most * this.#batch.places)
    );
  }

  #update(): void {
    const { guest, repair } = this.#waiting;
    if (guest.length + repair.length > 0) this.#admitWaiting();
    if (this.#isSyncing || this.#isClosed) return;
    // If writes wait although no batch is full, then running writes or syncs are the cause, and their end calls this again.
    if (this.#bytes < this.#batch.bytes && this.#places.size < this.#batch.places) return;
    this.#isSyncing = true;
    this.#beginSync(() => {
      this.#isSyncing = false;
      this.#update();
    });
  }

  /** A loop, because writes may end at once. Copies go first, or a busy guest would never leave them room. */
  #admitWaiting(): void {
    if (this.#isAdmitting) return;
    this.#isAdmitting = true;
    try {
      for (const kind of ['repair', 'guest'] as const) {
        const waiting = this.#waiting[kind];
        while (waiting.length > 0 && this.#hasRoom(kind)) waiting.shift()?.();
      }
    } finally {
      this.#isAdmitting = false;
    }
  }

  /** A quick sync says little of the device's speed if it was small, so it never shrinks the batch. */
  #learn(covered: Amount, beganAtMs: number): void {
    if (this.#timeout === null) return;
    const nowMs = this.#timeout.clock.now();
    // The syncs of a file run one after the other.
    const tookMs = nowMs - Math.max(beganAtMs, this.#lastSyncEndedAtMs);
    this.#lastSyncEndedAtMs = nowMs;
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
