// Group commit for the flushes of a stripe. A flush joins the one in flight if no write has completed since that began.
// Otherwise it waits for that one, and shares the next with all that arrive meanwhile. The devices would run their syncs
// one after the other anyway.

export class GroupFlush {
  readonly #flush: (done: () => void) => void;
  /** Those that wait for the flush in flight. Null: there is none. */
  #current: (() => void)[] | null = null;
  #next: (() => void)[] = [];
  #hasWritten = false;

  constructor(flush: (done: () => void) => void) {
    this.#flush = flush;
  }

  /** Call this before a write is acknowledged. */
  wrote(): void {
    this.#hasWritten = true;
  }

  request(done: () => void): void {
    if (this.#current === null) this.#begin([done]);
    else if (this.#hasWritten) this.#next.push(done);
    else this.#current.push(done);
  }

  #begin(waiting: (() => void)[]): void {
    this.#current = waiting;
    this.#hasWritten = false;
    this.#flush(() => {
      const next = this.#next;
      this.#next = [];
      this.#current = null;
      if (next.length > 0) this.#begin(next);
      for (const done of waiting) done();
    });
  }
}
