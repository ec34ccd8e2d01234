// The pace of a checkpoint, which applies the sealed segment of the checksum log to the table. It keeps step with the
// filling of the other segment, so each flush syncs a few of its pages, and it ends before that segment is full. If it falls
// behind, a record waits for its own share of the pages, and never for all that are left.
// docs/internals/protocols/checksums.md, "The log of checksums".

/** A guest's flush waits for all that is unsynced in the file, so a checkpoint leaves no more pages than this unsynced. A
 * checkpoint that has no more pages is done at once. */
const pagesPerSync = 128;
/** Fewer pages are not worth a batch of reads and writes. */
const minPagesPerBatch = 16;
/** As parts of the room in the log: all pages are written when `filled` is used, and may be late by `slack`. */
const pace = { filled: 3 / 4, slack: 1 / 8 };

export interface CheckpointSteps {
  /** Makes the sealed segment durable. */
  begin(): Promise<void>;
  /** Writes these pages of the table, with the changes of the sealed segment. */
  apply(pages: readonly number[]): Promise<void>;
  /** Syncs the table, and calls `syncing`. */
  sync(): Promise<void>;
  /** Frees the sealed segment. */
  end(): Promise<void>;
}

export class Checkpoint {
  readonly #steps: CheckpointSteps;
  readonly #pages: readonly number[];
  readonly #segmentBytes: number;
  /** Numbers of pages. */
  #wanted = 0;
  #written = 0;
  #synced = 0;
  /** Where the log and the checkpoint were when it last began. Null: it has not begun, or has failed since. */
  #origin: { readonly offset: number; readonly written: number } | null = null;
  /** The last known offset of the next record. */
  #offset = 0;
  /** A checkpoint that has failed begins again when the log has reached this offset. */
  #resumeAtOffset = 0;
  #isLogDurable = false;
  #running: Promise<void> | null = null;
  #waiting: { readonly pages: number; readonly proceed: () => void } | null = null;

  constructor(pages: readonly number[], segmentBytes: number, steps: CheckpointSteps) {
    this.#pages = pages;
    this.#segmentBytes = segmentBytes;
    this.#steps = steps;
  }

  /** A record is to fill the log from `offset` to `end`. Calls back when it may be written: at once, unless the checkpoint
   * is late. One call at a time. */
  makeWay(offset: number, end: number, proceed: () => void): void {
    this.#offset = offset;
    if (this.#origin === null) {
      if (offset < this.#resumeAtOffset) return proceed();
      this.#origin = { offset, written: this.#written };
      // One that was interrupted has less room left, so it does not wait for the log.
      if (offset > 0 || this.#pages.length <= pagesPerSync) this.#wanted = this.#pages.length;
    }
    const batches = Math.ceil(this.#pagesDueAt(end, 0) / minPagesPerBatch);
    this.#advanceTo(batches * minPagesPerBatch).catch(() => undefined);
    const pages = this.#pagesDueAt(end, pace.slack);
    if (this.#written >= pages) proceed();
    else this.#waiting = { pages, proceed };
  }

  /** Does all the rest without a pause. */
  finish(): Promise<void> {
    return this.#advanceTo(this.#pages.length);
  }

  /** Call this when a sync of the table begins; the returned function if it has succeeded. */
  syncing(): () => void {
    const covered = this.#written;
    return () => {
      this.#synced = Math.max(this.#synced, covered);
    };
  }

  #pagesDueAt(end: number, slack: number): number {
    const { offset, written } = this.#origin ?? { offset: 0, written: 0 };
    const used = (end - offset) / Math.max(1, this.#segmentBytes - offset);
    const part = Math.max(0, Math.min(1, (used - slack) / pace.filled));
    return written + Math.floor(part * (this.#pages.length - written));
  }

  #advanceTo(pages: number): Promise<void> {
    this.#wanted = Math.max(this.#wanted, Math.min(pages, this.#pages.length));
    const hasWork = this.#written < this.#wanted || this.#written === this.#pages.length;
    if (hasWork) this.#running ??= this.#run();
    return this.#running ?? Promise.resolve();
  }

  async #run(): Promise<void> {
    const steps = this.#steps;
    try {
      // The table must never have an entry that a crash can take from the log.
      await (this.#isLogDurable ? undefined : steps.begin());
      this.#isLogDurable = true;
      while (this.#written < this.#wanted) {
        if (this.#written - this.#synced >= pagesPerSync) await steps.sync();
        const end = Math.min(this.#wanted, this.#synced + pagesPerSync);
        await steps.apply(this.#pages.slice(this.#written, end));
        this.#written = end;
        if (end >= (this.#waiting?.pages ?? 0)) this.#wake();
      }
      if (this.#written < this.#pages.length) return;
      if (this.#synced < this.#written) await steps.sync();
      await steps.end();
    } catch (error) {
      this.#origin = null;
      this.#resumeAtOffset = this.#offset + this.#segmentBytes / 8;
      throw error;
    } finally {
      this.#running = null;
      this.#wake();
    }
  }

  #wake(): void {
    const waiting = this.#waiting;
    this.#waiting = null;
    waiting?.proceed();
  }
}
