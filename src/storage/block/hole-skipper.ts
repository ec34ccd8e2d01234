// Lets a walk over a disk skip its holes. The walk asks before each piece of work how much from there on is empty, and
// handles the piece as usual if nothing is. Fruitless queries back off exponentially. Dense data, a replica on an older
// release and a file system that seeks slowly therefore cost few queries, and a walk enters a hole by no more pieces
// than it has handled since the last one.

import { limits } from '../../model/limits.ts';
import type { RegionSet } from './region-set.ts';

/** Calls back with the number of bytes at the start of the range that are known to be empty. */
export type EmptyQuery = (offset: number, length: number, done: (bytes: number) => void) => void;

/** How far a set of regions is searched for one query. That grows within a hole, so the work on the set's bitmap follows
 * the length of the hole. The limit bounds the work in one turn of the event loop. */
const reachRegions = { first: 16_384, growth: 16, most: 2 ** 22 };
/** A shorter range is handled faster than it is asked about. */
const minUnits = 2;
/** The most pieces between two queries. */
const maxBackoff = 256;

export class HoleSkipper {
  private readonly query: EmptyQuery;
  private readonly unitBytes: number;
  private backoff = 0;
  private piecesToNextQuery = 0;
  private reach = reachRegions.first;

  constructor(query: EmptyQuery, unitBytes: number = limits.regionBytes) {
    this.query = query;
    this.unitBytes = unitBytes;
  }

  /** Calls back with the number of bytes that can be skipped: all of the range, or up to the end of a unit. If it is
   * 0, the caller handles one piece before it asks again. */
  skip(offset: number, length: number, done: (bytes: number) => void): void {
    const { unitBytes } = this;
    if (length < minUnits * unitBytes) return done(0);
    if (this.piecesToNextQuery > 0) {
      this.piecesToNextQuery -= 1;
      return done(0);
    }
    this.query(offset, length, (empty) => {
      const bytes = empty >= length ? length : Math.max(0, empty - ((offset + empty) % unitBytes));
      this.piecesToNextQuery = bytes > 0 ? 0 : this.backoff;
      this.backoff = bytes > 0 ? 0 : Math.min(maxBackoff, 2 * this.backoff + 1);
      done(bytes);
    });
  }

  /** Like `skip`, for the consecutive regions of a set from `first` on. `sizeBytes` is where the last region ends. */
  skipRegions(
    regions: RegionSet,
    first: number,
    sizeBytes: number,
    done: (count: number, bytes: number) => void,
  ): void {
    const { regionBytes } = limits;
    // While no query is due, the length of the run does not matter.
    const run = regions.runLength(first, this.piecesToNextQuery > 0 ? minUnits : this.reach);
    const offset = first * regionBytes;
    this.skip(offset, Math.min(run * regionBytes, sizeBytes - offset), (bytes) => {
      const count = Math.ceil(bytes / regionBytes);
      const further = Math.min(reachRegions.most, reachRegions.growth * count);
      this.reach = count === this.reach ? further : reachRegions.first;
      done(count, bytes);
    });
  }
}
