// Remembers which blocks of an object may be other than zeros, so that a read can pass over an overlay without asking it.
// A block is left out only on proof that it is blank: a survey, a read, or a hole that was punched. So a damaged block is always read.

import { limits } from '../../model/limits.ts';
import type { Range } from '../block/piece-map.ts';
import { endOf, type Survey } from '../block/range-lists.ts';
import { RegionSet } from '../block/region-set.ts';

const { blockBytes } = limits;
const segmentBlocks = 4096;
const segmentBytes = segmentBlocks * blockBytes;
/** About 50 MiB of memory. Beyond that all is forgotten, and surveyed again. */
const maxUsedSegments = 65_536;
const reachGrowth = 16;

export interface Surveyed {
  readonly sizeBytes: number;
  /** See `OpenDisk.survey`. */
  survey(range: Range): Promise<Survey>;
}

export class UsedBlocks {
  /** Counts the calls of `note`. */
  changes = 0;
  readonly #object: Surveyed;
  /** The segments that a survey has covered. All blocks of the others count as used. */
  #known = new RegionSet();
  #used = new RegionSet();
  readonly #blocks = new Map<number, RegionSet>();
  readonly #surveys = new Map<number, Promise<void>>();
  /** How many segments the next survey asks about. That grows on a sparse object, and one survey covers an empty one. */
  #reach = Number.POSITIVE_INFINITY;

  constructor(object: Surveyed) {
    this.#object = object;
  }

  isKnown(range: Range): boolean {
    const [first, end] = segmentsOf(range);
    return this.#known.runLength(first, end - first) === end - first;
  }

  /** Whether `within` would find nothing. Each read asks this of each overlay, so it allocates nothing. */
  isBlank(offset: number, length: number): boolean {
    const end = (offset + length) / blockBytes;
    for (let at = offset / blockBytes; at < end;) {
      const segment = Math.floor(at / segmentBlocks);
      const start = segment * segmentBlocks;
      if (!this.#known.has(segment)) return false;
      if ((this.#blocks.get(segment)?.next(at - start, end - start) ?? null) !== null) return false;
      at = start + segmentBlocks;
    }
    return true;
  }

  /** Never rejects. The range may stay unknown, for example while replicas are being reconciled. */
  async load(range: Range): Promise<void> {
    const [first, end] = segmentsOf(range);
    for (let segment = first; segment < end; segment += 1) {
      if (this.#known.has(segment)) continue;
      await this.#surveys.getOrInsertComputed(segment, (it) =>
        this.#survey(it).finally(() => this.#surveys.delete(it)),
      );
    }
  }

  /** The blocks of the range that may be used. The range has whole blocks. */
  within(range: Range): Range[] {
    const used: Range[] = [];
    eachSegment(range, (segment, first, end) => {
      const start = segment * segmentBytes;
      if (!this.#known.has(segment)) used.push(rangeOf(start, first, end - first));
      else if (this.#used.has(segment))
        used.push(...runsIn(this.#blocks.get(segment) as RegionSet, start, first, end));
    });
    return used;
  }

  /** No block from this offset on is used before the result. */
  nextUsed(offset: number): number {
    const first = Math.floor(offset / segmentBytes);
    const count = Math.ceil(this.#object.sizeBytes / segmentBytes);
    const used = this.#used.next(first, count) ?? count;
    return Math.max(offset, (first + this.#known.runLength(first, used - first)) * segmentBytes);
  }

  /** Call this when a write has ended, and before anybody hears of that. */
  note(range: Range): void {
    this.changes += 1;
    this.#add(range);
  }

  /** The blocks that lie wholly within the range are blank. */
  clear(range: Range): void {
    eachSegment(range, (segment, first, end) => {
      const blocks = this.#blocks.get(segment);
      blocks?.deleteRange(Math.ceil(first), Math.floor(end));
      if (blocks?.size !== 0) return;
      this.#blocks.delete(segment);
      this.#used.delete(segment);
    });
  }

  #add(range: Range): void {
    if (this.#blocks.size > maxUsedSegments) {
      this.#known = new RegionSet();
      this.#used = new RegionSet();
      this.#blocks.clear();
    }
    eachSegment(range, (segment, first, end) => {
      const blocks = this.#blocks.getOrInsertComputed(segment, () => new RegionSet());
      blocks.addRange(Math.floor(first), Math.ceil(end));
      this.#used.add(segment);
    });
  }

  async #survey(segment: number): Promise<void> {
    const known = this.#known;
    const { sizeBytes } = this.#object;
    const start = segment * segmentBytes;
    const nextKnown = known.next(segment) ?? Number.POSITIVE_INFINITY;
    const end = Math.min(sizeBytes, Math.min(nextKnown, segment + this.#reach) * segmentBytes);
    let at = start;
    while (at < Math.min(end, start + segmentBytes)) {
      const found = await this.#object.survey({ offset: at, length: end - at });
      if (found.end <= at) return;
      for (const range of found.used) this.#add(range);
      at = Math.min(found.end, end);
    }
    this.#reach = at < end ? 1 : this.#reach * reachGrowth;
    // If all was forgotten meanwhile, this set is no longer in use. What an object gains by growing is blank.
    known.addRange(segment, Math[at === sizeBytes ? 'ceil' : 'floor'](at / segmentBytes));
  }
}

/** The runs of a set of blocks from `first` up to `end`. Block 0 is at the offset `start`. */
export function runsIn(blocks: RegionSet, start: number, first: number, end: number): Range[] {
  const runs: Range[] = [];
  for (let at = blocks.next(first, end); at !== null;) {
    const count = blocks.runLength(at, end - at);
    runs.push(rangeOf(start, at, count));
    at = blocks.next(at + count, end);
  }
  return runs;
}

function rangeOf(start: number, block: number, count: number): Range {
  return { offset: start + block * blockBytes, length: count * blockBytes };
}

function segmentsOf(range: Range): [first: number, end: number] {
  return [Math.floor(range.offset / segmentBytes), Math.ceil(endOf(range) / segmentBytes)];
}

/** `first` and `end` count the segment's blocks. They have fractions where the range has a part of a block. */
function eachSegment(
  range: Range,
  visit: (segment: number, first: number, end: number) => void,
): void {
  const [first, end] = segmentsOf(range);
  for (let segment = first; segment < end; segment += 1) {
    const from = (range.offset - segment * segmentBytes) / blockBytes;
    visit(segment, Math.max(0, from), Math.min(segmentBlocks, from + range.length / blockBytes));
  }
}
