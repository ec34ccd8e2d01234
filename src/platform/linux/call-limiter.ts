// Limits how many calls run at once. File calls run on a small pool of threads, and a call to a device that hangs never
// ends and keeps its thread. So each device has a line of its own, which uses only a part of the threads, and the other
// devices go on with the rest.
//
// System calls that Node does not have are made through koffi, on the same threads. It runs 256 at a time, of all kinds
// together, and throws on one more. So each kind of call has a line, too.

/** Threads in libuv's pool: four, unless the environment says otherwise (bin/holdfast does). */
const threads = Number(process.env['UV_THREADPOOL_SIZE']) || 4;
const threadsOfDevice = Math.max(1, Math.min(4, Math.floor(threads / 2)));

export class CallLine {
  readonly #atOnce: number;
  readonly #waiting: ((ended: () => void) => void)[] = [];
  #running = 0;
  #isBeginning = false;

  constructor(atOnce: number) {
    this.#atOnce = atOnce;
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
      while (this.#running < this.#atOnce) {
        const begin = this.#waiting.shift();
        if (begin === undefined) return;
        this.#running += 1;
        begin(() => {
          this.#running -= 1;
          this.#beginWaiting();
        });
      }
    } finally {
      this.#isBeginning = false;
    }
  }

  /** Like `run`, for work that ends when its promise settles. */
  take<T>(work: () => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      this.run((ended) => void work().finally(ended).then(resolve, reject));
    });
  }
}

/** The lines of one device. */
export class DeviceLines {
  readonly calls = new CallLine(threadsOfDevice);
  /** Discards wait here first, and then in `calls`: a guest that trims a whole disk must not keep reads and writes
   * waiting. */
  readonly discards = new CallLine(Math.ceil(threadsOfDevice / 2));
  /** Syncs have a line of their own: one may have gigabytes to write, while others read what is there, or in memory. */
  readonly syncs = new CallLine(threadsOfDevice);
  /** Called when a sync begins. Returns a function to call when the sync has ended and its callers know how. */
  readonly syncBegan: () => (hasFailed: boolean) => void;

  constructor(syncBegan: DeviceLines['syncBegan'] = () => () => {}) {
    this.syncBegan = syncBegan;
  }
}
