// A partial replica as the disk's writer sees it. It gets every write of its stripe, and no guest ever reads it. Its
// component is an ordinary one, which has the written sectors at their own offsets, and two bitmaps behind them.
// docs/internals/protocols/partial-replicas.md.

import { limits } from '../../../model/limits.ts';
import { type Clock, pause } from '../../../ports/clock.ts';
import { promised } from '../../../ports/disk-calls.ts';
import type { ZeroOptions } from '../../block/block-device.ts';
import { pieceBytes, type Range } from '../../block/piece-map.ts';
import { RegionSet } from '../../block/region-set.ts';
import {
  decodeSectors,
  encodeSectors,
  type HeldBlock,
  markerOf,
  sectorBytes,
} from '../../block/sectors.ts';
import { ClosedRegions } from '../closed-regions.ts';
import type { Marks } from '../marks.ts';
import type { ReadKind, Replica } from '../replica.ts';
import { isBlockError } from '../replica-errors.ts';
import { toAll } from '../to-all.ts';
import { type BitmapStore, PieceBitmap, pieceBitmapBytes } from './piece-bitmap.ts';
import { SkippedBlocks } from './skipped-blocks.ts';

const retryMs = 100;
/** A block counts as lost when so many attempts to read it have failed. */
const maxBadReads = 3;

/** What a change of the stripe is submitted to. */
export type WriteTarget = Pick<Replica, 'write' | 'zero' | 'writeBad'>;

/** The present content of the blocks in which a change begins or ends within a sector, by offset. Null: it is bad. */
export type Edges = ReadonlyMap<number, Uint8Array | null>;

/** Submits a change once more, to a whole replica. */
export type Replay = (target: WriteTarget, unmap: boolean, done: () => void) => void;

const noEdges: Edges = new Map();

interface PartialCopyOptions {
  readonly clock: Clock;
  /** The size of the stripe. */
  readonly dataBytes: number;
  readonly salt: string;
  /** One of its blocks is bad. */
  readonly onDamage: () => void;
}

/** The size of the component of a partial replica. */
export function partialBytes(dataBytes: number): number {
  return bitmapsStart(dataBytes) + 2 * pieceBitmapBytes(dataBytes);
}

/** Where the bitmap `zeroed` begins. `unproven` follows it. */
export function bitmapsStart(dataBytes: number): number {
  return Math.ceil(dataBytes / limits.regionBytes) * limits.regionBytes;
}

export class PartialCopy implements WriteTarget {
  readonly replica: Replica;
  readonly marker: Uint8Array;
  readonly dataBytes: number;
  /** The pieces that were zeroed as a whole. Sectors that were written since count all the same. */
  readonly zeroed: PieceBitmap;
  /** The pieces that the proof of the base leaves out. */
  readonly unproven: PieceBitmap;
  /** The regions in which it may hold sectors. */
  readonly written = new RegionSet();
  /** The regions in which an earlier writer may have left it different from the in-sync replicas. Reads wait for them. */
  readonly behind = new ClosedRegions();
  readonly skipped = new SkippedBlocks();
  /** Its base, once a resync has checked that the two together have the stripe's content. */
  checkedBase: Replica | null = null;
  isEnded = false;
  /** A block cannot be read, so the requests that need it never end. */
  hasLostBlock = false;
  readonly #options: PartialCopyOptions;
  readonly #outstanding = new Map<() => void, Replay | null>();
  /** Counts the beginnings and ends of the bitmaps' writes. The others are its values at the last flush and the last `markEqual`. */
  readonly #bitmapWrites = { inFlight: 0, count: 0, flushed: 0, settled: 0 };

  constructor(replica: Replica, options: PartialCopyOptions) {
    const { dataBytes } = options;
    this.replica = replica;
    this.#options = options;
    this.marker = markerOf(options.salt);
    this.dataBytes = dataBytes;
    const store: BitmapStore = {
      read: (offset, length) => this.read({ offset, length }),
      write: (offset, bytes) => this.#writeBitmap(offset, bytes),
      emptyBytes: (offset, length) =>
        new Promise((done) => replica.emptyBytes(offset, length, done)),
    };
    const start = bitmapsStart(dataBytes);
    this.zeroed = new PieceBitmap(store, start, dataBytes);
    this.unproven = new PieceBitmap(store, start + pieceBitmapBytes(dataBytes), dataBytes);
  }

  /** Takes the marks with which the component was opened, and returns the active regions of its data. */
  opened({ regions, active }: Marks): RegionSet {
    const bitmaps = this.#bitmapRegions();
    this.written.addAll(regions.without(bitmaps));
    return active.without(bitmaps);
  }

  /** For a change that begins or ends within a sector. */
  withEdges(edges: Edges): WriteTarget {
    return {
      write: (offset, bytes, fua, done) => this.#write(offset, bytes, fua, edges, done),
      zero: (offset, length, how, done) => this.#zero({ offset, length }, how.fua, edges, done),
      writeBad: (offset, length, done) => this.writeBad(offset, length, done),
    };
  }

  write(offset: number, bytes: Uint8Array, fua: boolean, done: () => void): void {
    if (this.isEnded) return done();
    this.#noteWritten(offset, bytes.length);
    // A late answer of the partial replica may end the request, whose buffer is then reused.
    const replay: Replay = (target, _unmap, landed) =>
      target.write(offset, new Uint8Array(bytes), false, landed);
    this.replica.write(offset, encodeSectors(bytes, this.marker), fua, this.#tracked(done, replay));
  }

  zero(offset: number, length: number, { fua }: ZeroOptions, done: () => void): void {
    this.#zero({ offset, length }, fua, noEdges, done);
  }

  writeBad(offset: number, length: number, done: () => void): void {
    if (this.isEnded) return done();
    this.#noteWritten(offset, length);
    const replay: Replay = (target, _unmap, landed) => target.writeBad(offset, length, landed);
    const marked = (): void => {
      this.#options.onDamage();
      done();
    };
    this.replica.writeBad(offset, length, this.#tracked(marked, replay));
  }

  flush(done: () => void): void {
    if (this.isEnded) return done();
    const writes = this.#bitmapWrites;
    const covered = writes.inFlight === 0 ? writes.count : writes.flushed;
    const landed = this.#tracked(done);
    this.replica.flush(() => {
      writes.flushed = covered;
      landed();
    });
  }

  /** Its marks are never cleared: they say where it holds sectors. */
  markEqual(regions: RegionSet): void {
    const writes = this.#bitmapWrites;
    if (this.isEnded) return;
    this.replica.markEqual(regions);
    if (writes.flushed !== writes.count || writes.settled === writes.count) return;
    writes.settled = writes.count;
    this.replica.markEqual(this.#bitmapRegions());
  }

  /** Resolves when all that has been submitted so far has landed. */
  async landed(): Promise<void> {
    const earlier = [...this.#outstanding.keys()];
    while (earlier.some((one) => this.#outstanding.has(one)))
      await pause(this.#options.clock, retryMs / 10);
  }

  /** The changes that have not landed. One that lands before its turn replays nothing. */
  unlanded(): Replay[] {
    return [...this.#outstanding].map(([landed, replay]) => (target, unmap, done) => {
      if (replay !== null && this.#outstanding.has(landed)) replay(target, unmap, done);
      else done();
    });
  }

  /** The record no longer calls it complete, so nothing waits for it. */
  release(): void {
    this.end();
    this.skipped.clear();
    for (const landed of [...this.#outstanding.keys()]) landed();
    this.behind.openAll(this.behind.regions.copy());
  }

  /** See `Replica.end`. */
  end(): void {
    this.isEnded = true;
    this.replica.end();
  }

  #write(offset: number, bytes: Uint8Array, fua: boolean, edges: Edges, done: () => void): void {
    const { blockBytes } = limits;
    const end = offset + bytes.length;
    const from = offset - (offset % sectorBytes);
    const padded = new Uint8Array(Math.ceil(end / sectorBytes) * sectorBytes - from);
    let [goodFrom, goodTo] = [from, from + padded.length];
    const requests: ((landed: () => void) => void)[] = [];
    for (const [block, content] of edges) {
      if (block >= end || block + blockBytes <= offset) continue;
      if (content === null) {
        // The rest of the block is unknown, so it stays bad.
        requests.push((landed) => this.writeBad(block, blockBytes, landed));
        if (block <= from) goodFrom = block + blockBytes;
        else goodTo = block;
      } else {
        const part = content.subarray(Math.max(0, from - block), from + padded.length - block);
        padded.set(part, Math.max(0, block - from));
      }
    }
    padded.set(bytes, offset - from);
    const good = padded.subarray(goodFrom - from, goodTo - from);
    if (good.length > 0) requests.push((landed) => this.write(goodFrom, good, fua, landed));
    toAll(requests, (request, landed) => request(landed), done);
  }

  /** Whole pieces take no space. Their bits are durable before the hole, or a crash could bring back what the base has
   * there. Their marks come before the bits, or the next writer would not catch up where only the bits have landed. */
  #zero({ offset, length }: Range, fua: boolean, edges: Edges, done: () => void): void {
    if (this.isEnded) return done();
    const end = offset + length;
    const from = Math.min(end, Math.ceil(offset / pieceBytes()) * pieceBytes());
    const to = Math.max(from, end - (end % pieceBytes()));
    const requests: ((landed: () => void) => void)[] = [];
    const zeros = (at: number, bytes: number) => (landed: () => void) =>
      this.#write(at, new Uint8Array(bytes), fua, edges, landed);
    const unmap = (landed: () => void): void =>
      this.replica.zero(from, to - from, { unmap: true, fua }, landed);
    if (from === to) requests.push(zeros(offset, length));
    else {
      const whole = [{ offset: from, length: to - from }];
      this.#noteWritten(from, to - from);
      requests.push((landed) =>
        this.replica.mark(from, to - from, () => {
          void this.zeroed.add(whole).then(() => unmap(landed));
        }),
      );
      if (from > offset) requests.push(zeros(offset, from - offset));
      if (to < end) requests.push(zeros(to, end - to));
    }
    const replay: Replay = (target, unmap, landed) =>
      from === to ? landed() : target.zero(from, to - from, { unmap, fua: false }, landed);
    toAll(requests, (request, landed) => request(landed), this.#tracked(done, replay));
  }

  #tracked(done: () => void, replay: Replay | null = null): () => void {
    const landed = (): void => {
      if (this.#outstanding.delete(landed)) done();
    };
    this.#outstanding.set(landed, replay);
    return landed;
  }

  #noteWritten(offset: number, length: number): void {
    const { regionBytes } = limits;
    const end = Math.ceil((offset + length) / regionBytes);
    for (let region = Math.floor(offset / regionBytes); region < end; region += 1)
      this.written.add(region);
  }

  #bitmapRegions(): RegionSet {
    const { regionBytes } = limits;
    const regions = new RegionSet();
    const end = Math.ceil(partialBytes(this.dataBytes) / regionBytes);
    regions.addRange(bitmapsStart(this.dataBytes) / regionBytes, end);
    return regions;
  }

  /** Like any request, it waits for the replica, and never ends if that is given up. A block that a crash has torn is
   * taken as it is: each of its sectors is old or new. */
  read(range: Range): Promise<Uint8Array> {
    const { clock, onDamage } = this.#options;
    let badReads = 0;
    return new Promise((resolve) => {
      const again = (): void => void (this.isEnded || clock.after(retryMs, attempt));
      const found = (bytes: Uint8Array): void => {
        if (badReads >= maxBadReads) this.hasLostBlock = false;
        resolve(bytes);
      };
      const attempt = (): void => {
        if (!this.replica.isReady) return again();
        readFrom(this.replica, range, 'adopt').then(found, (error) => {
          if (!isBlockError(error)) return again();
          badReads += 1;
          this.hasLostBlock ||= badReads >= maxBadReads;
          onDamage();
          again();
        });
      };
      attempt();
    });
  }

  /** What it holds of a block, verified by its own checksums. Null: it was released meanwhile. */
  held(block: Range): Promise<HeldBlock | null> {
    const read = async (): Promise<HeldBlock> => {
      const bytes = new Uint8Array(await this.read(block));
      const runs = decodeSectors(bytes, this.marker);
      const isZeroed = await this.zeroed.has(block.offset);
      return { bytes, runs: isZeroed ? [{ at: 0, length: block.length }] : runs };
    };
    return new Promise((resolve) => {
      if (this.isEnded) return resolve(null);
      const landed = this.#tracked(() => resolve(null));
      void read().then(resolve).then(landed);
    });
  }

  async #writeBitmap(offset: number, bytes: Uint8Array): Promise<void> {
    const writes = this.#bitmapWrites;
    writes.inFlight += 1;
    writes.count += 1;
    await new Promise<void>((done) => this.replica.write(offset, bytes, true, done));
    writes.inFlight -= 1;
    writes.count += 1;
  }
}

export function readFrom(replica: Replica, range: Range, kind: ReadKind): Promise<Uint8Array> {
  return promised((done) => replica.read(range.offset, range.length, kind, done));
}
