// Lets a walk over a disk skip its holes. The walk asks before each piece of work how much from there on is empty, and
// handles the piece as usual if nothing is. Fruitless queries back off exponentially. Dense data, a replica on an older
// release and a file system that seeks slowly therefore cost few queries, and a walk enters a hole by no more pieces
// than it has handled since the last one.

import { limits } from '../../model/limits.ts';

/** Calls back with the number of bytes at the start of the range that are known to be empty. */
export type EmptyQuery = (offset: number, length: number, done: (bytes: number) => void) => void;

/** A shorter range is handled faster than it is asked about. */
const minUnits = 2;
/** The most pieces between two queries. */
const maxBackoff = 256;

export class QueryBackoff {
  #backoff = 0;
  #piecesToNextQuery = 0;

  /** Whether this piece is to be handled without a query. Call it once for each piece. */
  isWaiting(): boolean {
    if (this.#piecesToNextQuery === 0) return false;
    this.#piecesToNextQuery -= 1;
    return true;
  }

  note(isFruitful: boolean): void {
    this.#piecesToNextQuery = isFruitful ? 0 : this.#backoff;
    this.#backoff = isFruitful ? 0 : Math.min(maxBackoff, 2 * this.#backoff + 1);
  }
}

export class HoleSkipper {
  readonly #query: EmptyQuery;
  readonly #unitBytes: number;
  readonly #backoff = new QueryBackoff();

  constructor(query: EmptyQuery, unitBytes: number = limits.regionBytes) {
    this.#query = query;
    this.#unitBytes = unitBytes;
  }

  /** Calls back with the number of bytes that can be skipped: all of the range, or up to the end of a unit. If it is
   * 0, the caller handles one piece before it asks again. */
  skip(offset: number, length: number, done: (bytes: number) => void): void {
    const unitBytes = this.#unitBytes;
    if (length < minUnits * unitBytes || this.#backoff.isWaiting()) return done(0);
    this.#query(offset, length, (empty) => {
      const bytes = empty >= length ? length : Math.max(0, empty - ((offset + empty) % unitBytes));
      this.#backoff.note(bytes > 0);
      done(bytes);
    });
  }
}
