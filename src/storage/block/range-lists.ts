// Lists of ranges as sets of bytes. Unless a function says otherwise, the ranges of a list ascend and do not overlap.

import { inBlocks, limits } from '../../model/limits.ts';
import type { Range } from './piece-map.ts';

export function endOf({ offset, length }: Range): number {
  return offset + length;
}

/** The blocks that the range touches. */
export function wholeBlocks(range: Range): Range {
  const offset = range.offset - (range.offset % limits.blockBytes);
  return { offset, length: inBlocks(endOf(range)) - offset };
}

/** From the first byte to the last. */
export function spanOf(ranges: readonly Range[]): Range {
  const [first, last] = [ranges[0], ranges.at(-1)];
  if (first === undefined || last === undefined) return { offset: 0, length: 0 };
  return { offset: first.offset, length: endOf(last) - first.offset };
}

/** The ranges may come in any order, and overlap. Gaps of up to `gapBytes` between them are closed. */
export function unionOf(ranges: readonly Range[], gapBytes = 0): Range[] {
  const union: { offset: number; length: number }[] = [];
  for (const { offset, length } of ranges.toSorted((a, b) => a.offset - b.offset)) {
    const last = union.at(-1);
    if (last !== undefined && offset <= endOf(last) + gapBytes)
      last.length = Math.max(last.length, offset + length - last.offset);
    else if (length > 0) union.push({ offset, length });
  }
  return union;
}

export function intersectionOf(some: readonly Range[], others: readonly Range[]): Range[] {
  const common: Range[] = [];
  for (let [at, otherAt] = [0, 0]; at < some.length && otherAt < others.length;) {
    const [one, other] = [some[at] as Range, others[otherAt] as Range];
    const offset = Math.max(one.offset, other.offset);
    const length = Math.min(endOf(one), endOf(other)) - offset;
    if (length > 0) common.push({ offset, length });
    if (endOf(one) < endOf(other)) at += 1;
    else otherAt += 1;
  }
  return common;
}

export function differenceOf(some: readonly Range[], removed: readonly Range[]): Range[] {
  const gaps: Range[] = [];
  let offset = 0;
  for (const range of removed) {
    gaps.push({ offset, length: range.offset - offset });
    offset = endOf(range);
  }
  return intersectionOf(some, [...gaps, { offset, length: Number.POSITIVE_INFINITY }]);
}

/** The parts of the ranges that lie before `end`. */
export function cutAt(ranges: readonly Range[], end: number): Range[] {
  return intersectionOf(ranges, [{ offset: 0, length: end }]);
}

/** What a search for data has found. Before `end`, all that it was asked about is empty, except for `used`. */
export interface Survey {
  readonly end: number;
  /** Whole blocks, which may or may not have data. */
  readonly used: readonly Range[];
}

export const unsurveyed: Survey = { end: 0, used: [] };

/** The parts of the ranges that were asked about and found empty. */
export function emptyOf({ end, used }: Survey, asked: readonly Range[]): Range[] {
  return differenceOf(cutAt(asked, end), used);
}

/** How many bytes at the start of the range the survey has answered for. */
export function coveredBytes({ end }: Survey, { offset, length }: Range): number {
  return Math.max(0, Math.min(length, end - offset));
}
