// Lets a walk over a set of regions visit only what may have data. It asks about many regions at once, and the answer serves
// the following steps. docs/internals/protocols/disk.md, "Skipping holes", says why an answer does not grow stale.

import { limits } from '../../model/limits.ts';
import { type EmptyQuery, QueryBackoff } from './hole-skipper.ts';
import { maxSurveyedRanges } from './messages.ts';
import { type Range, regionRange } from './piece-map.ts';
import { cutAt, differenceOf, emptyOf, endOf, type Survey, spanOf } from './range-lists.ts';
import type { RegionSet } from './region-set.ts';

/** Always calls back, with `unsurveyed` if it cannot tell. */
export type SurveyQuery = (ranges: readonly Range[], done: (survey: Survey) => void) => void;

/** So many regions in a row are empty. If none is, `used` has the parts of the first that may have data. */
export type Stepped = (emptyRegions: number, used: readonly Range[]) => void;

/** How far a set of regions is searched for one query. That grows within a hole, so the work on the set's bitmap follows
 * the length of the hole. The limit bounds the work in one turn of the event loop. */
const reachRegions = { first: 16_384, growth: 16, most: 2 ** 22 };

export class DataWalk {
  readonly #query: SurveyQuery;
  readonly #isOnlyHoles: boolean;
  readonly #backoff = new QueryBackoff();
  #reach = reachRegions.first;
  /** The last answer says nothing from here on. */
  #knownEnd = 0;
  /** What it has found empty and the walk has not passed yet, in descending order. */
  #empty: Range[] = [];

  constructor(query: SurveyQuery, isOnlyHoles = false) {
    this.#query = query;
    this.#isOnlyHoles = isOnlyHoles;
  }

  /** For a device that can only tell where a hole ends. Each region with data is then visited as a whole. */
  static overHoles(query: EmptyQuery): DataWalk {
    return new DataWalk((ranges, done) => {
      const { offset, length } = spanOf(ranges);
      query(offset, length, (bytes) => done({ end: offset + bytes, used: [] }));
    }, true);
  }

  /** `first`: a region of the set beyond all that earlier steps have covered. `sizeBytes` is where the last region ends. */
  step(regions: RegionSet, first: number, sizeBytes: number, done: Stepped): void {
    const region = regionRange(first, sizeBytes);
    const answer = (): void => done(...this.#lookUp(regions, first, sizeBytes));
    if (endOf(region) <= this.#knownEnd || this.#backoff.isWaiting()) return answer();
    const asked = this.#runsFrom(regions, first, sizeBytes);
    // A single region is handled faster than it is asked about, unless the answer narrows it down.
    if (spanOf(asked).length < (this.#isOnlyHoles ? 2 * limits.regionBytes : 1)) return answer();
    this.#query(asked, (survey) => {
      this.#knownEnd = Math.min(survey.end, endOf(spanOf(asked)));
      this.#empty = emptyOf(survey, asked).reverse();
      this.#backoff.note(endOf(region) <= this.#knownEnd);
      const further = Math.ceil(this.#knownEnd / limits.regionBytes - first) * reachRegions.growth;
      this.#reach = Math.max(reachRegions.first, Math.min(reachRegions.most, further));
      answer();
    });
  }

  #runsFrom(regions: RegionSet, first: number, sizeBytes: number): Range[] {
    const { regionBytes } = limits;
    const most = this.#isOnlyHoles ? 1 : maxSurveyedRanges;
    const end = first + this.#reach;
    const runs: Range[] = [];
    for (let from = regions.next(first, end); from !== null;) {
      const count = regions.runLength(from, end - from);
      runs.push({ offset: from * regionBytes, length: count * regionBytes });
      from = runs.length < most ? regions.next(from + count, end) : null;
    }
    return cutAt(runs, sizeBytes);
  }

  #lookUp(regions: RegionSet, first: number, sizeBytes: number): Parameters<Stepped> {
    const region = regionRange(first, sizeBytes);
    const empty = this.#empty;
    while (empty.length > 0 && endOf(empty.at(-1) as Range) <= region.offset) empty.pop();
    const near = empty.slice(empty.findLastIndex(({ offset }) => offset >= endOf(region)) + 1);
    const used = differenceOf([region], near.reverse());
    if (used.length > 0 || near[0] === undefined) return [0, used];
    const holeEnd = endOf(near[0]);
    const endRegion = Math[holeEnd === sizeBytes ? 'ceil' : 'floor'](holeEnd / limits.regionBytes);
    return [regions.runLength(first, endRegion - first), []];
  }
}
