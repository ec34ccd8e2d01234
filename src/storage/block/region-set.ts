// A bitmap of the regions of a component or stripe. The rebuild of a large disk has tens of millions of regions. A
// `Set` takes about 40 bytes for each and cannot hold more than 16 million, and a list takes seconds to build, during
// which the host renews no lease. Here a region takes one bit, and bulk operations work on words, or on runs of
// equal bytes.

import { limits } from '../../model/limits.ts';
import { equalWords } from './zero-runs.ts';

const noBits = new Uint8Array(0);
const noWords = new Int32Array(0);

export class RegionSet {
  private bits: Uint8Array;
  private count: number;

  /** Takes over `bits` as the set's own bitmap. `count`: how many of them are set. */
  constructor(bits = noBits, count = countOf(bits)) {
    // Each copy of a large, empty bitmap would cost its size.
    this.bits = count === 0 ? noBits : bits;
    this.count = count;
  }

  static of(regions: Iterable<number>): RegionSet {
    const set = new RegionSet();
    for (const region of regions) set.add(region);
    return set;
  }

  get size(): number {
    return this.count;
  }

  /** The bitmap: eight regions in each byte, the first in the lowest bit. It may end after the last region of the set. Callers
   * must not change it. */
  get bytes(): Uint8Array {
    return this.bits;
  }

  has(region: number): boolean {
    return ((this.bits[region >>> 3] ?? 0) & (1 << (region & 7))) !== 0;
  }

  add(region: number): void {
    if (this.has(region)) return;
    const index = region >>> 3;
    if (index >= this.bits.length) this.grow(Math.max(index + 1, 2 * this.bits.length));
    this.bits[index] = (this.bits[index] as number) | (1 << (region & 7));
    this.count += 1;
  }

  /** Returns whether the region was in the set. */
  delete(region: number): boolean {
    if (!this.has(region)) return false;
    const index = region >>> 3;
    this.bits[index] = (this.bits[index] as number) & ~(1 << (region & 7));
    this.count -= 1;
    return true;
  }

  /** Adds the regions from `first` up to, but not including, `end`. */
  addRange(first: number, end: number): void {
    const bytes = Math.ceil(end / 8);
    if (bytes > this.bits.length) this.grow(Math.max(bytes, 2 * this.bits.length));
    this.fill(first, end, 0xff);
  }

  deleteRange(first: number, end: number): void {
    if (this.count > 0) this.fill(first, Math.min(end, 8 * this.bits.length), 0);
  }

  /** The number of consecutive regions in the set from `first` on, but at most `most`. */
  runLength(first: number, most: number): number {
    return this.endOfRun(first, first + most, 0xff) - first;
  }

  addAll({ bits, count }: RegionSet): void {
    if (count === 0) return;
    if (bits.length > this.bits.length) this.grow(bits.length);
    const [own, other] = [wordsOf(this.bits), wordsOf(bits)];
    const words = Math.min(own.length, other.length);
    for (let at = equalWords(other, 0); at < words; at += 1) {
      const word = other[at] as number;
      const added = word === 0 ? 0 : word & ~(own[at] as number);
      if (added === 0) continue;
      own[at] = (own[at] as number) | added;
      this.count += bitsInWord(added);
    }
    for (let at = 4 * words; at < bits.length; at += 1)
      this.put(at, (this.bits[at] as number) | (bits[at] as number));
  }

  /** Returns those regions that were in the set. */
  deleteAll({ bits, count }: RegionSet): RegionSet {
    const before = this.count;
    if (count === 0 || before === 0) return new RegionSet();
    const both = new Uint8Array(Math.min(bits.length, this.bits.length));
    const [own, other, shared] = [wordsOf(this.bits), wordsOf(bits), wordsOf(both)];
    const words = Math.min(own.length, other.length);
    for (let at = equalWords(other, 0); this.count > 0 && at < words; at += 1) {
      const word = other[at] as number;
      const deleted = word === 0 ? 0 : word & (own[at] as number);
      if (deleted === 0) continue;
      shared[at] = deleted;
      own[at] = (own[at] as number) & ~deleted;
      this.count -= bitsInWord(deleted);
    }
    for (let at = 4 * words; at < both.length; at += 1) {
      both[at] = (this.bits[at] as number) & (bits[at] as number);
      this.put(at, (this.bits[at] as number) & ~(bits[at] as number));
    }
    return new RegionSet(both, before - this.count);
  }

  /** Sets the bits of this set in `target`, which stands for the bitmap from the byte `from` on. */
  addTo(target: Uint8Array, from: number): void {
    if (this.count === 0) return;
    const bits = this.bits.subarray(from, from + target.length);
    const [own, other] = [wordsOf(target), wordsOf(bits)];
    const words = Math.min(own.length, other.length);
    for (let at = 0; at < words; at += 1) own[at] = (own[at] as number) | (other[at] as number);
    for (let at = 4 * words; at < bits.length; at += 1)
      target[at] = (target[at] as number) | (bits[at] as number);
  }

  without(others: RegionSet): RegionSet {
    const rest = this.copy();
    rest.deleteAll(others);
    return rest;
  }

  copy(): RegionSet {
    return this.count === 0 ? new RegionSet() : new RegionSet(this.bits.slice(), this.count);
  }

  /** The first region of the set that is not below `from` and is below `end`, or null. */
  next(from: number, end = Number.POSITIVE_INFINITY): number | null {
    const limit = Math.min(end, 8 * this.bits.length);
    const region = this.count === 0 ? limit : this.endOfRun(from, limit, 0);
    return region < limit ? region : null;
  }

  /** In ascending order. */
  [Symbol.iterator](): Generator<number> {
    return this.within(0, Number.POSITIVE_INFINITY);
  }

  /** The regions from `first` up to `end`, in ascending order. */
  *within(first: number, end: number): Generator<number> {
    for (let at = this.next(first, end); at !== null; at = this.next(at + 1, end)) yield at;
  }

  /** The numbers of the pages, of so many regions each, that have a region of the set. */
  *pages(regionsPerPage: number): Generator<number> {
    for (let region = this.next(0); region !== null;) {
      const page = Math.floor(region / regionsPerPage);
      yield page;
      region = this.next((page + 1) * regionsPerPage);
    }
  }

  /** The first region from `first` on whose bit differs from those of `byte`, but at most `end`. */
  private endOfRun(first: number, end: number, byte: 0 | 0xff): number {
    const { bits } = this;
    const bytes = Math.min(Math.ceil(end / 8), bits.length);
    let region = first;
    while (region < end && this.has(region) === (byte !== 0)) {
      const index = region >>> 3;
      region = bits[index] === byte ? 8 * endOfBytes(bits, index, bytes) : region + 1;
    }
    return Math.min(region, end);
  }

  /** Gives the regions from `first` up to `end` the bits of `byte`. */
  private fill(first: number, end: number, byte: 0 | 0xff): void {
    if (end <= first) return;
    const [head, tail] = [first >>> 3, (end - 1) >>> 3];
    for (const index of [head, tail]) {
      const mask = maskOf(index, first, end);
      this.put(index, ((this.bits[index] as number) & ~mask) | (byte & mask));
    }
    if (tail <= head + 1) return;
    const between = this.bits.subarray(head + 1, tail);
    const added = between.length * bitsIn(byte) - countOf(between);
    if (added !== 0) between.fill(byte);
    this.count += added;
  }

  private put(index: number, byte: number): void {
    this.count += bitsIn(byte) - bitsIn(this.bits[index] as number);
    this.bits[index] = byte;
  }

  private grow(bytes: number): void {
    const larger = new Uint8Array(bytes);
    larger.set(this.bits);
    this.bits = larger;
  }
}

/** Returns a bitmap in which every region of a component of this size is set. */
export function allRegions(sizeBytes: number): Uint8Array<ArrayBuffer> {
  const bits = new Uint8Array(bitmapBytes(sizeBytes)).fill(0xff);
  const inLast = Math.ceil(sizeBytes / limits.regionBytes) % 8;
  if (inLast > 0) bits[bits.length - 1] = (1 << inLast) - 1;
  return bits;
}

/** The size of the region bitmap of a component of this size. */
export function bitmapBytes(sizeBytes: number): number {
  return Math.ceil(Math.ceil(sizeBytes / limits.regionBytes) / 8);
}

/** The bits of a byte of the bitmap that stand for regions from `first` up to `end`. */
function maskOf(index: number, first: number, end: number): number {
  const from = Math.max(0, first - 8 * index);
  const to = Math.min(8, end - 8 * index);
  return to <= from ? 0 : (1 << to) - (1 << from);
}

/** The whole words of a bitmap; none if it is not aligned, or so short that a view costs more than it saves. */
function wordsOf(bits: Uint8Array): Int32Array {
  if (bits.length <= 64 || bits.byteOffset % 4 !== 0) return noWords;
  return new Int32Array(bits.buffer, bits.byteOffset, bits.length >>> 2);
}

function bitsInWord(word: number): number {
  const pairs = word - ((word >>> 1) & 0x5555_5555);
  const nibbles = (pairs & 0x3333_3333) + ((pairs >>> 2) & 0x3333_3333);
  return Math.imul((nibbles + (nibbles >>> 4)) & 0x0f0f_0f0f, 0x0101_0101) >>> 24;
}

function countOf(bits: Uint8Array): number {
  let count = 0;
  for (let index = 0; index < bits.length;) {
    const end = endOfBytes(bits, index, bits.length);
    count += (end - index) * bitsIn(bits[index] as number);
    index = end;
  }
  return count;
}

/** Where the run of bytes that equal the one at `from` ends, but at most `end`. A long run is compared in words. */
function endOfBytes(bits: Uint8Array, from: number, end: number): number {
  const byte = bits[from] as number;
  const aligned = Math.min(end, from + 64 - ((bits.byteOffset + from) % 4));
  let at = from + 1;
  while (at < aligned && bits[at] === byte) at += 1;
  if (at < aligned || at >= end) return at;
  const words = new Int32Array(bits.buffer, bits.byteOffset + at, (end - at) >>> 2);
  at += 4 * equalWords(words, Math.imul(byte, 0x0101_0101));
  while (at < end && bits[at] === byte) at += 1;
  return at;
}

const bitCounts = Uint8Array.from({ length: 256 }, (_, byte) => {
  let count = 0;
  for (let rest = byte; rest > 0; rest >>= 1) count += rest & 1;
  return count;
});

const bitsIn = (byte: number) => bitCounts[byte] as number;
