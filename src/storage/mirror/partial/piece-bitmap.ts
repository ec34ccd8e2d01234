// A set of pieces of a stripe, one bit each, which a partial replica stores behind its data. Bits are only ever set, so
// a torn write of the bitmap loses none that was durable.

import { inBlocks, limits } from '../../../model/limits.ts';
import { pieceBytes, type Range } from '../../block/piece-map.ts';
import { RegionSet } from '../../block/region-set.ts';

const { blockBytes } = limits;
const piecesPerBlock = 8 * blockBytes;

export interface BitmapStore {
  read(offset: number, length: number): Promise<Uint8Array>;
  /** Resolves when the bytes are durable. */
  write(offset: number, bytes: Uint8Array): Promise<void>;
  emptyBytes(offset: number, length: number): Promise<number>;
}

interface Addition {
  readonly ranges: readonly Range[];
  readonly done: () => void;
}

/** The space that a bitmap takes for a stripe of this size. */
export function pieceBitmapBytes(dataBytes: number): number {
  return inBlocks(Math.ceil(dataBytes / pieceBytes() / 8));
}

export class PieceBitmap {
  readonly #store: BitmapStore;
  readonly #start: number;
  readonly #bytes: number;
  readonly #blocks = new Map<number, Uint8Array>();
  readonly #waiting: Addition[] = [];
  #isStoring = false;

  constructor(store: BitmapStore, start: number, dataBytes: number) {
    this.#store = store;
    this.#start = start;
    this.#bytes = pieceBitmapBytes(dataBytes);
  }

  /** Adds the pieces that lie wholly within the ranges. Additions that arrive together share their writes. */
  add(ranges: readonly Range[]): Promise<void> {
    return new Promise((done) => {
      this.#waiting.push({ ranges, done });
      if (!this.#isStoring) void this.#storeAll();
    });
  }

  /** The numbers of all pieces. */
  async load(): Promise<RegionSet> {
    const bits = new Uint8Array(this.#bytes);
    for (let at = 0; at < bits.length;) {
      const empty = await this.#store.emptyBytes(this.#start + at, bits.length - at);
      at += empty - (empty % blockBytes);
      const length = Math.min(limits.regionBytes, bits.length - at);
      if (length > 0) bits.set(await this.#store.read(this.#start + at, length), at);
      at += length;
    }
    return new RegionSet(bits);
  }

  /** Whether it has the piece in which this byte lies. */
  async has(offset: number): Promise<boolean> {
    const piece = Math.floor(offset / pieceBytes());
    const index = Math.floor(piece / piecesPerBlock);
    const bits = this.#blocks.get(index) ?? (await this.#readBlock(index));
    return (((bits[(piece % piecesPerBlock) >> 3] as number) >> (piece % 8)) & 1) === 1;
  }

  async #readBlock(index: number): Promise<Uint8Array> {
    return new Uint8Array(await this.#store.read(this.#start + index * blockBytes, blockBytes));
  }

  async #storeAll(): Promise<void> {
    this.#isStoring = true;
    while (this.#waiting.length > 0) {
      const additions = this.#waiting.splice(0);
      const changed = new Map<number, Uint8Array>();
      for (const range of additions.flatMap(({ ranges }) => ranges))
        await this.#set(range, changed);
      const write = ([index, bits]: [number, Uint8Array]) =>
        this.#store.write(this.#start + index * blockBytes, bits.slice());
      await Promise.all([...changed].map(write));
      for (const { done } of additions) done();
    }
    this.#isStoring = false;
  }

  async #set({ offset, length }: Range, changed: Map<number, Uint8Array>): Promise<void> {
    const end = Math.floor((offset + length) / pieceBytes());
    for (let piece = Math.ceil(offset / pieceBytes()); piece < end;) {
      const index = Math.floor(piece / piecesPerBlock);
      const bits = this.#blocks.get(index) ?? (await this.#readBlock(index));
      this.#blocks.set(index, bits);
      for (; piece < Math.min(end, (index + 1) * piecesPerBlock); piece += 1) {
        const at = (piece % piecesPerBlock) >> 3;
        const byte = (bits[at] as number) | (1 << (piece % 8));
        if (byte !== bits[at]) changed.set(index, bits);
        bits[at] = byte;
      }
    }
  }
}

/** The bytes of those of the pieces that lie in a range, in runs of at most `mostBytes`. */
export function* runsOf(pieces: RegionSet, within: Range, mostBytes: number): Generator<Range> {
  if (within.length === 0) return;
  const bytes = pieceBytes();
  const end = Math.ceil((within.offset + within.length) / bytes);
  let first = pieces.next(Math.floor(within.offset / bytes), end);
  while (first !== null) {
    const count = pieces.runLength(first, Math.min(end - first, Math.ceil(mostBytes / bytes)));
    yield { offset: first * bytes, length: count * bytes };
    first = pieces.next(first + count, end);
  }
}
