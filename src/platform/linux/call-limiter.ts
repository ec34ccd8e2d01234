// Concurrency limits for blocking calls. File calls run on a small thread pool, and a call to a hung device keeps its
// thread forever. So each device has its own limiter, which uses only part of the pool and leaves the rest to other
// devices. A device that gains from more calls at once borrows them from a spare part of the pool.
//
// System calls that Node lacks go through koffi, on the same threads. koffi allows 256 calls in flight in total and
// throws on one more, so each kind of call has a limiter too.

import { DepthTuner } from './depth-tuner.ts';

/** Threads in libuv's pool: four, unless the environment says otherwise (bin/holdfast does). */
const threads = Number(process.env['UV_THREADPOOL_SIZE']) || 4;
let threadsOfDevice = Math.max(1, Math.min(4, Math.floor(threads / 2)));

/** The most calls that a device gets at once: the queue depth of a SATA drive. */
const maxDepth = 32;

/** Threads that belong to no device. */
export interface SpareThreads {
  free: number;
  readonly total: number;
}

const spareOf = (total: number): SpareThreads => ({ free: total, total });

let spareThreads = spareOf(Math.floor(threads / 5));

/** For a worker thread, before it opens a device: the pool serves all workers, so each gets only a share of it. */
export function shareThreadPool(workers: number): void {
  threadsOfDevice = Math.min(threadsOfDevice, Math.max(2, Math.ceil(threadsOfDevice / workers)));
  spareThreads = spareOf(Math.floor(spareThreads.total / workers));
}

export class CallLimiter {
  readonly #atOnce: number;
  readonly #spare: SpareThreads;
  readonly #tuner: DepthTuner | null;
  readonly #doCallsMerge: boolean;
  readonly #waiting: ((ended: () => void) => void)[] = [];
  #running = 0;
  #isBeginning = false;

  /** With `spare`, more than `atOnce` calls may run if that makes them complete faster. `doCallsMerge`: that is known
   * without a trial, so they may take the first half of the spare threads at once. */
  constructor(atOnce: number, spare?: SpareThreads, doCallsMerge = false) {
    this.#atOnce = atOnce;
    this.#spare = spare ?? spareOf(0);
    this.#doCallsMerge = doCallsMerge;
    this.#tuner = spare === undefined ? null : new DepthTuner(atOnce, maxDepth);
  }

  /** Begins the call, now or when earlier ones have ended. `begin` must call `ended` once. */
  run(begin: (ended: () => void) => void): void {
    this.#waiting.push(begin);
    this.#beginWaiting();
  }

  /** A loop, because calls may end at once: thousands of them in a row would need too much stack. */
  #beginWaiting(): void {
    if (this.#isBeginning) return;
    this.#isBeginning = true;
    try {
      while (this.#hasThread()) {
        const begin = this.#waiting.shift();
        if (begin === undefined) return;
        if (this.#running >= this.#atOnce) this.#spare.free -= 1;
        this.#running += 1;
        begin(() => this.#ended());
      }
    } finally {
      this.#isBeginning = false;
    }
  }

  get isBusy(): boolean {
    return !this.#hasThread();
  }

  #hasThread(): boolean {
    if (this.#running < this.#atOnce) return true;
    const { free, total } = this.#spare;
    if (this.#doCallsMerge && free > total / 2) return true;
    return this.#running < (this.#tuner?.depth ?? 0) && free > 0;
  }

  #ended(): void {
    this.#running -= 1;
    if (this.#running >= this.#atOnce) this.#spare.free += 1;
    if (this.#waiting.length > 0) this.#tuner?.completed(performance.now());
    else this.#tuner?.drained();
    this.#beginWaiting();
  }

  /** Like `run`, for work that ends when its promise settles. */
  runAsync<T>(work: () => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      this.run((ended) => void work().finally(ended).then(resolve, reject));
    });
  }
}

/** The limiters of one device. */
export class DeviceLimiters {
  readonly calls = new CallLimiter(threadsOfDevice, spareThreads);
  /** Discards wait here first, and then in `calls`: a guest that trims a whole disk must not keep reads and writes
   * waiting. */
  readonly discards = new CallLimiter(Math.ceil(threadsOfDevice / 2));
  /** Syncs have their own limiter: one may have gigabytes to write, and must not block reads from the cache. Those
   * that run together share a commit of the file system's journal, and a flush of the drive. */
  readonly syncs = new CallLimiter(threadsOfDevice, spareThreads, true);
  /** Write-backs wait here first, and then in `syncs`: guests that stream must not keep a flush waiting for a thread. */
  readonly writeBacks = new CallLimiter(Math.ceil(threadsOfDevice / 2));
  /** Seeks that wait for a sync, as on ZFS. They have their own thread, so that a guest's TRIM keeps neither the
   * flushes nor the reads of others waiting. */
  readonly slowSeeks = new CallLimiter(1);
  /** Called when a sync begins. Returns a function to call when the sync has ended and its callers know how. */
  readonly syncBegan: () => (hasFailed: boolean) => void;

  constructor(syncBegan: DeviceLimiters['syncBegan'] = () => () => {}) {
    this.syncBegan = syncBegan;
  }
}
