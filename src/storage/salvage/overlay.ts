// Reads a base and its partial replica as one component, and changes neither. The result is what a merge would give:
// docs/internals/protocols/partial-replicas.md, "What a partial replica holds".

import { limits } from '../../model/limits.ts';
import type { Component, PlacedPartial } from '../../model/record.ts';
import { pieceBytes } from '../block/piece-map.ts';
import { RegionSet } from '../block/region-set.ts';
import { decodeSectors, markerOf } from '../block/sectors.ts';
import { bitmapsStart } from '../mirror/partial/partial-copy.ts';
import { pieceBitmapBytes, runsOf } from '../mirror/partial/piece-bitmap.ts';
import type { Piece } from './messages.ts';
import { unverifiedBlocks } from './twins.ts';

const { blockBytes } = limits;

/** See `SalvageRead`. */
type Read = (component: Component, offset: number, end: number) => Promise<Piece>;

interface Zeroed {
  readonly pieces: RegionSet;
  /** The pieces whose bits are in a bad block. */
  readonly unknown: RegionSet;
}

export class Overlay {
  readonly #base: Component;
  readonly #partial: PlacedPartial;
  readonly #read: Read;
  /** The pieces of the two end at different places, so the rest of one is needed for the next request. */
  readonly #last = new Map<Component, { readonly from: number; readonly piece: Piece }>();
  #zeroed: Promise<Zeroed> | null = null;

  constructor(base: Component, partial: PlacedPartial, read: Read) {
    this.#base = base;
    this.#partial = partial;
    this.#read = read;
  }

  /** See `SalvageRead`. A bad block of the partial replica stays bad, because the base's content is older. */
  async piece(from: number, asked: number): Promise<Piece> {
    // The disk may have grown since the partial replica was retired.
    const { dataBytes } = this.#partial.partial;
    if (from >= dataBytes) return this.#read(this.#base, from, asked);
    const limit = Math.min(asked, dataBytes);
    this.#zeroed ??= this.#loadZeroed();
    const [zeroed, below, above] = await Promise.all([
      this.#zeroed,
      this.#pieceOf(this.#base, from, limit),
      this.#pieceOf(this.#partial, from, limit),
    ]);
    const end = Math.min(limit, endOf(below), endOf(above));
    const offset = Math.min(end, Math.max(from, Math.min(below.offset, above.offset)));
    const range = { offset, length: end - offset };
    const bytes = cut(below, offset, end);
    const isWithin = (at: number): boolean => at >= offset && at < end;
    const bad = new Set(below.bad.filter(isWithin));
    const unverified = new Set(unverifiedBlocks(below).filter(isWithin));
    const replace = (at: number, length: number): void => {
      for (const blocks of [bad, unverified])
        for (const block of blocks)
          if (block >= at && block + blockBytes <= at + length) blocks.delete(block);
    };
    for (const run of runsOf(zeroed.pieces, range, range.length)) {
      bytes.fill(0, Math.max(0, run.offset - offset), run.offset + run.length - offset);
      replace(run.offset, run.length);
    }
    for (const run of runsOf(zeroed.unknown, range, range.length))
      for (let at = run.offset; at < run.offset + run.length; at += blockBytes)
        if (isWithin(at)) unverified.add(at);
    const stored = cut(above, offset, end);
    for (const { at, length } of decodeSectors(stored, markerOf(this.#partial.partial.salt))) {
      bytes.set(stored.subarray(at, at + length), at);
      replace(offset + at, length);
    }
    for (const at of above.bad.filter(isWithin)) bad.add(at);
    for (const at of bad) bytes.fill(0, at - offset, at - offset + blockBytes);
    for (const at of unverifiedBlocks(above).filter(isWithin)) unverified.add(at);
    const unverifiedBytes = unverified.size * blockBytes;
    return { offset, bytes, bad: [...bad], unverifiedBytes, unverified: [...unverified] };
  }

  async #pieceOf(component: Component, from: number, limit: number): Promise<Piece> {
    const last = this.#last.get(component);
    if (last !== undefined && from >= last.from && from < endOf(last.piece)) return last.piece;
    const piece = await this.#read(component, from, limit);
    this.#last.set(component, { from, piece });
    return piece;
  }

  async #loadZeroed(): Promise<Zeroed> {
    const { dataBytes } = this.#partial.partial;
    const start = bitmapsStart(dataBytes);
    const bits = new Uint8Array(pieceBitmapBytes(dataBytes));
    const unknown = new RegionSet();
    for (let at = start; at < start + bits.length;) {
      const piece = await this.#read(this.#partial, at, start + bits.length);
      bits.set(piece.bytes, piece.offset - start);
      for (const block of piece.bad) {
        const first = 8 * (block - start);
        unknown.addRange(first, Math.min(first + 8 * blockBytes, dataBytes / pieceBytes()));
      }
      at = endOf(piece);
    }
    return { pieces: new RegionSet(bits), unknown };
  }
}

function endOf({ offset, bytes }: Piece): number {
  return offset + bytes.length;
}

/** A copy of the range, which ends within the piece or in the hole before it. */
function cut({ offset, bytes }: Piece, from: number, end: number): Uint8Array {
  const copy = new Uint8Array(end - from);
  const start = Math.max(from, offset);
  if (start < end) copy.set(bytes.subarray(start - offset, end - offset), start - from);
  return copy;
}
