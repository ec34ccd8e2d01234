// A set of bytes, kept as a sorted list of ranges that neither overlap nor adjoin. The list has a bounded length. A change
// that would need one more range makes the set larger than it should be, never smaller.

import { firstWhere } from '../../model/primitives/binary-search.ts';
import type { Range } from './piece-map.ts';

export class RangeSet {
  readonly #maxRanges: number;
  readonly #ranges: Range[] = [];
  #bytes = 0;

  constructor(maxRanges: number) {
    this.#maxRanges = maxRanges;
  }

  get bytes(): number {
    return this.#bytes;
  }

  add(offset: number, end: number): void {
    const ranges = this.#ranges;
    let first = this.#firstBeyond(offset - 1);
    let last = first;
    while (last < ranges.length && (ranges[last] as Range).offset <= end) last += 1;
    if (first === last && ranges.length >= this.#maxRanges) {
      const [before, after] = [ranges[first - 1], ranges[first]];
      const gapBefore = before === undefined ? Infinity : offset - endOf(before);
      if (after === undefined || gapBefore < after.offset - end) first -= 1;
      else last += 1;
    }
    const merged = [...ranges.slice(first, last), between(offset, end)];
    const from = Math.min(offset, (merged[0] as Range).offset);
    this.#replace(first, last, [between(from, Math.max(...merged.slice(-2).map(endOf)))]);
  }

  delete(offset: number, end: number): void {
    const ranges = this.#ranges;
    const first = this.#firstBeyond(offset);
    let last = first;
    while (last < ranges.length && (ranges[last] as Range).offset < end) last += 1;
    if (first === last || offset >= end) return;
    const rest = [
      between((ranges[first] as Range).offset, offset),
      between(end, endOf(ranges[last - 1] as Range)),
    ].filter(({ length }) => length > 0);
    if (ranges.length - (last - first) + rest.length <= this.#maxRanges)
      this.#replace(first, last, rest);
  }

  /** The first range of the set that lies at or beyond `offset`, cut off there. */
  from(offset: number): Range | null {
    const range = this.#ranges[this.#firstBeyond(offset)];
    return range === undefined ? null : between(Math.max(offset, range.offset), endOf(range));
  }

  /** At most so many ranges that contain the set. They bridge its smallest gaps. */
  cover(maxRanges: number): Range[] {
    const ranges = this.#ranges;
    const gapBefore = (index: number): number =>
      index === 0 ? Infinity : (ranges[index] as Range).offset - endOf(ranges[index - 1] as Range);
    const firsts = [...ranges.keys()]
      .sort((a, b) => gapBefore(b) - gapBefore(a))
      .slice(0, maxRanges)
      .sort((a, b) => a - b);
    return firsts.map((first, index) => {
      const last = (firsts[index + 1] ?? ranges.length) - 1;
      return between((ranges[first] as Range).offset, endOf(ranges[last] as Range));
    });
  }

  /** The index of the first range that ends after `offset`. */
  #firstBeyond(offset: number): number {
    return firstWhere(this.#ranges, (range) => endOf(range) > offset);
  }

  #replace(first: number, last: number, added: readonly Range[]): void {
    for (const { length } of this.#ranges.splice(first, last - first, ...added))
      this.#bytes -= length;
    for (const { length } of added) this.#bytes += length;
  }
}

const between = (offset: number, end: number): Range => ({ offset, length: end - offset });
const endOf = ({ offset, length }: Range): number => offset + length;
