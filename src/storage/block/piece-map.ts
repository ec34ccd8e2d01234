// Which pieces of each region were written. A region has 16 pieces, so a set of them is a mask of 16 bits. The map only
// narrows a region down: where it knows nothing, all of the region counts. That lets it bound its memory.

import { limits } from '../../model/limits.ts';
import type { RegionSet } from './region-set.ts';

export interface Range {
  readonly offset: number;
  readonly length: number;
}

export const allPieces = 0xffff;
/** A page of the map takes 2 KiB, and stands for 1 GiB of data. */
export const regionsPerPage = 1024;
const maxPages = 16_384;

interface Page {
  /** 0: all pieces. */
  readonly masks: Uint16Array;
  /** The masks that are not 0. */
  count: number;
}

export class PieceMap {
  readonly #pages = new Map<number, Page>();

  get(region: number): number {
    const page = this.#pages.get(Math.floor(region / regionsPerPage));
    return page?.masks[region % regionsPerPage] || allPieces;
  }

  set(region: number, pieces: number): void {
    const index = Math.floor(region / regionsPerPage);
    const mask = pieces === allPieces ? 0 : pieces;
    let page = this.#pages.get(index);
    if (page === undefined) {
      if (mask === 0 || this.#pages.size >= maxPages) return;
      page = { masks: new Uint16Array(regionsPerPage), count: 0 };
      this.#pages.set(index, page);
    }
    const at = region % regionsPerPage;
    page.count += Number(mask !== 0) - Number(page.masks[at] !== 0);
    page.masks[at] = mask;
    if (page.count === 0) this.#pages.delete(index);
  }

  /** From now on all pieces of these regions count. */
  forget(regions: RegionSet): void {
    for (const index of this.#pages.keys()) {
      const first = index * regionsPerPage;
      for (const region of regions.within(first, first + regionsPerPage))
        this.set(region, allPieces);
    }
  }

  /** The bytes of the region's pieces, in a component of this size. Adjoining pieces form one range. */
  ranges(region: number, sizeBytes: number): Range[] {
    const pieces = this.get(region);
    const { offset: start, length: held } = regionRange(region, sizeBytes);
    const bytes = pieceBytes();
    const ranges: Range[] = [];
    for (let piece = 0; piece * bytes < held; piece += 1) {
      const from = piece * bytes;
      while ((pieces >>> piece) & 1) piece += 1;
      const length = Math.min(piece * bytes, held) - from;
      if (length > 0) ranges.push({ offset: start + from, length });
    }
    return ranges;
  }

  /** The bytes of all pieces of these regions. */
  bytesOf(regions: RegionSet, sizeBytes: number): number {
    const last = Math.ceil(sizeBytes / limits.regionBytes) - 1;
    let bytes = regions.size * limits.regionBytes;
    if (regions.has(last)) bytes -= this.#unused(last, sizeBytes);
    for (const index of this.#pages.keys()) {
      const first = index * regionsPerPage;
      for (const region of regions.within(first, Math.min(first + regionsPerPage, last)))
        bytes -= this.#unused(region, sizeBytes);
    }
    return bytes;
  }

  /** The same for the regions from `first` up to `end`. */
  bytesOfRun(first: number, end: number, sizeBytes: number): number {
    let bytes = (end - first) * limits.regionBytes - this.#unused(end - 1, sizeBytes);
    for (let from = first; from < end - 1 && this.#pages.size > 0;) {
      const index = Math.floor(from / regionsPerPage);
      const to = Math.min(end - 1, (index + 1) * regionsPerPage);
      if (this.#pages.has(index))
        for (let region = from; region < to; region += 1) bytes -= this.#unused(region, sizeBytes);
      from = to;
    }
    return bytes;
  }

  #unused(region: number, sizeBytes: number): number {
    const { regionBytes } = limits;
    if ((region + 1) * regionBytes > sizeBytes)
      return regionBytes - lengthOf(this.ranges(region, sizeBytes));
    let bytes = regionBytes;
    for (let rest = this.get(region); rest !== 0 && bytes > 0; rest &= rest - 1)
      bytes -= pieceBytes();
    return bytes;
  }
}

/** The pieces of a region that a range touches. */
export function piecesOf(region: number, offset: number, length: number): number {
  const start = region * limits.regionBytes;
  const from = Math.max(0, offset - start);
  const to = Math.min(limits.regionBytes, offset + length - start);
  if (to - from === limits.regionBytes) return allPieces;
  return (1 << Math.ceil(to / pieceBytes())) - (1 << Math.floor(from / pieceBytes()));
}

/** The last region of a component may be short. */
export function regionRange(region: number, sizeBytes: number): Range {
  const offset = region * limits.regionBytes;
  return { offset, length: Math.max(0, Math.min(limits.regionBytes, sizeBytes - offset)) };
}

export function lengthOf(ranges: readonly Range[]): number {
  return ranges.reduce((sum, { length }) => sum + length, 0);
}

/** Merges adjoining ranges, which must ascend. */
export function joined(parts: readonly Range[]): Range[] {
  const ranges: { offset: number; length: number }[] = [];
  for (const { offset, length } of parts) {
    const last = ranges.at(-1);
    if (last !== undefined && last.offset + last.length === offset) last.length += length;
    else ranges.push({ offset, length });
  }
  return ranges;
}

export function pieceBytes(): number {
  return Math.max(limits.blockBytes, limits.regionBytes / 16);
}
