// Group commit for the pages of a component's write-intent records: one batch at a time, and one sync for each batch.

import type { DiskError, DiskFile, Done } from '../../../ports/disk.ts';

export interface PageWrite {
  readonly offset: number;
  readonly bytes: Uint8Array;
  /** Called at the end of the batch. Without an error the page is durable. */
  readonly landed: Done;
}

export class PageWriter {
  readonly #file: DiskFile;
  readonly #takeWrites: () => PageWrite[];
  readonly #defer: (callback: () => void) => void;
  #waiting: Done[] = [];
  #isWriting = false;

  /** `defer` lets the requests that arrive together join one batch. */
  constructor(file: DiskFile, takeWrites: () => PageWrite[], defer: (then: () => void) => void) {
    this.#file = file;
    this.#takeWrites = takeWrites;
    this.#defer = defer;
  }

  /** Writes the pages that have changed by now. Calls back with the first error of the batch. */
  commit(done: Done): void {
    this.#waiting.push(done);
    if (this.#isWriting) return;
    this.#isWriting = true;
    this.#defer(() => this.#writeBatch());
  }

  /** Calls back when no batch is being written, at once if none is. */
  idle(then: () => void): void {
    if (this.#isWriting) this.commit(() => then());
    else then();
  }

  #writeBatch(): void {
    const batch = this.#waiting;
    this.#waiting = [];
    const writes = this.#takeWrites();
    const errors = new Map<PageWrite, DiskError>();
    const finish = (syncError: DiskError | null) => {
      for (const write of writes) write.landed(errors.get(write) ?? syncError);
      const [error = null] = errors.values();
      for (const done of batch) done(syncError ?? error);
      this.#isWriting = this.#waiting.length > 0;
      if (this.#isWriting) this.#writeBatch();
    };
    let missing = writes.length;
    if (missing === 0) return finish(null);
    for (const write of writes) {
      this.#file.write(write.offset, [write.bytes], (error) => {
        if (error !== null) errors.set(write, error);
        missing -= 1;
        if (missing > 0) return;
        if (errors.size === writes.length) finish(null);
        else this.#file.sync(finish);
      });
    }
  }
}
