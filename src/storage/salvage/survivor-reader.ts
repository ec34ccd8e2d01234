// Reads one disk object from its surviving components. What no component has reads as zeros.

import { HoldfastError } from '../../model/errors.ts';
import type { ObjectId } from '../../model/ids.ts';
import { limits } from '../../model/limits.ts';
import type { Component, DiskRecord, PlacedPartial } from '../../model/record.ts';
import { isBitmapPlace } from '../../model/storage/overlay-layout.ts';
import type { TypedPeer } from '../../peer/typed-peer.ts';
import { promised } from '../../ports/disk-calls.ts';
import type { DiskReader } from '../api/export-copy.ts';
import type { SalvagedDisk, SurvivingDisk } from '../api/salvage.ts';
import type { BlockDevice } from '../block/block-device.ts';
import { markerOf, sectorBytes } from '../block/sectors.ts';
import { diskOffset } from '../block/stripe-map.ts';
import { readBare } from './bare-files.ts';
import { KnownHoles } from './known-holes.ts';
import type { Piece, SalvageMessages } from './messages.ts';
import { Overlay } from './overlay.ts';
import { overlayOf, type Survey, type Survivor } from './survey.ts';
import { type ReadPiece, withBlocksOfTwins } from './twins.ts';

const { blockBytes } = limits;
/** A drive may take seconds for each block that it cannot read. */
const readTimeoutMs = 300_000;
/** A library image is not down to its last replica. */
const imageTimeoutMs = 30_000;
/** Zeros are skipped in pieces of this size, so that the copy stays thin. */
const sparseBytes = 64 * 1024;

export interface Source {
  /** Null: no reachable host has it. */
  readonly record: DiskRecord | null;
  readonly stripes: Survey;
  readonly view: SurvivingDisk;
  /** Its id, if the object is an overlay. */
  readonly overlay?: ObjectId | undefined;
}

/** What stands for a sector at this place that no component can give. In an overlay, zeros would show older data. A bitmap is the
 * exception: without it, only blocks that the guest has zeroed get their older data. */
export function lostSector({ overlay }: Source, place: number): Uint8Array {
  return overlay === undefined || isBitmapPlace(place)
    ? new Uint8Array(sectorBytes)
    : markerOf(overlay);
}

type ReadRange = (offset: number, end: number) => Promise<Piece>;

/** A range of the disk, as it lies in one stripe's component. */
interface Extent {
  readonly stripe: number;
  readonly offset: number;
  readonly length: number;
}

export class SurvivorReader implements DiskReader {
  readonly name: string;
  readonly sizeBytes: number;
  readonly #request: ReadPiece;
  readonly #source: Source;
  /** One for each stripe. */
  readonly #holes: readonly KnownHoles[];
  #unreadableBytes = 0;
  #unverifiedBytes = 0;

  constructor(
    peer: TypedPeer<SalvageMessages>,
    source: Source,
    isCancelled: () => boolean,
    isImage = false,
  ) {
    this.name = source.view.name;
    this.sizeBytes = source.view.sizeBytes;
    this.#request = pieceReader(peer, isCancelled, isImage);
    this.#source = source;
    this.#holes = source.stripes.map(() => new KnownHoles());
  }

  /** Counts what has been read so far. */
  outcome(): SalvagedDisk {
    return {
      ...this.#source.view,
      unreadableBytes: this.#unreadableBytes,
      unverifiedBytes: this.#unverifiedBytes,
    };
  }

  async copyTo(target: BlockDevice, onProgress: (doneBytes: number) => void): Promise<void> {
    const { stripes } = this.#source;
    for (const [stripe, [best]] of stripes.entries()) {
      for await (const piece of this.#pieces(stripe, 0, best?.component.sizeBytes ?? 0)) {
        await this.#write(target, stripe, piece);
        onProgress((stripe * this.sizeBytes) / stripes.length + piece.offset);
      }
    }
  }

  async read(from: number, length: number): Promise<Uint8Array> {
    const lead = from % blockBytes;
    const wholeBytes = Math.ceil((lead + length) / blockBytes) * blockBytes;
    let bytes: Uint8Array | undefined;
    for (let at = 0; at < wholeBytes;) {
      const extent = this.#extentAt(from - lead + at, wholeBytes - at);
      const { stripe, offset } = extent;
      for await (const piece of this.#pieces(stripe, offset, offset + extent.length)) {
        if (piece.bytes.length === wholeBytes) bytes = piece.bytes;
        else (bytes ??= new Uint8Array(wholeBytes)).set(piece.bytes, at + piece.offset - offset);
      }
      at += extent.length;
    }
    return bytes?.subarray(lead, lead + length) ?? new Uint8Array(length);
  }

  async zeroBytes(from: number, asked: number): Promise<number> {
    // Stripes take a step for each MiB, and most steps wait for nothing.
    const length = this.#source.stripes.length === 1 ? asked : Math.min(asked, 2 ** 30);
    for (let at = 0; at < length;) {
      const extent = this.#extentAt(from + at, length - at);
      const zeros = (await this.#nextData(extent)) - extent.offset;
      if (zeros < extent.length) return at + Math.max(0, zeros);
      at += extent.length;
    }
    return length;
  }

  #extentAt(at: number, length: number): Extent {
    const { record, stripes } = this.#source;
    if (record === null || stripes.length === 1) return { stripe: 0, offset: at, length };
    const { stripeBytes } = record.blueprint;
    const [chunk, within] = [Math.floor(at / stripeBytes), at % stripeBytes];
    return {
      stripe: chunk % stripes.length,
      offset: Math.floor(chunk / stripes.length) * stripeBytes + within,
      length: Math.min(length, stripeBytes - within),
    };
  }

  async #nextData({ stripe, offset }: Extent): Promise<number> {
    const [best] = this.#source.stripes[stripe] ?? [];
    if (best?.facts == null || offset >= best.component.sizeBytes) return Infinity;
    return (this.#holes[stripe] as KnownHoles).nextData(offset - (offset % blockBytes), (from) =>
      this.#request(best, from, best.component.sizeBytes),
    );
  }

  /** The data in a range of a stripe. A bad block is zeros, and follows once more if another replica has it. */
  async *#pieces(stripe: number, from: number, to: number): AsyncGenerator<Piece> {
    const [best, ...others] = this.#source.stripes[stripe] ?? [];
    if (best?.facts == null) return;
    // Only a replica with the same content may stand in for a bad block.
    const spares = others.filter(({ state }) => state === 'current');
    const end = Math.min(to, best.component.sizeBytes);
    for (let offset = from; offset < end;) {
      const own = await this.#request(best, offset, end);
      const piece = await withBlocksOfTwins(own, spares, this.#request);
      this.#unverifiedBytes += piece.unverifiedBytes;
      yield piece;
      for (const at of piece.bad) {
        const block = await this.#goodBlock(spares, at);
        if (block === null) this.#unreadableBytes += blockBytes;
        if (block !== null) yield block;
        else if (this.#source.overlay !== undefined) yield this.#lostBlock(stripe, at);
      }
      offset = piece.offset + piece.bytes.length;
    }
  }

  #lostBlock(stripe: number, offset: number): Piece {
    const { record, stripes } = this.#source;
    const { stripeBytes } = record?.blueprint ?? limits;
    const sector = lostSector(
      this.#source,
      diskOffset(stripes.length, stripeBytes, stripe, offset),
    );
    const bytes = new Uint8Array(blockBytes);
    for (let at = 0; at < blockBytes; at += sectorBytes) bytes.set(sector, at);
    return { offset, bytes, bad: [], unverifiedBytes: 0 };
  }

  async #goodBlock(from: readonly Survivor[], offset: number): Promise<Piece | null> {
    for (const spare of from) {
      const piece = await this.#request(spare, offset, offset + blockBytes).catch(() => null);
      if (piece !== null && piece.bad.length + piece.unverifiedBytes === 0) return piece;
    }
    return null;
  }

  /** Writes a piece of a stripe to its places on the disk. The last chunk of a stripe may reach beyond the disk. */
  async #write(target: BlockDevice, stripe: number, { offset, bytes }: Piece): Promise<void> {
    const { record, stripes } = this.#source;
    const { stripeBytes } = record?.blueprint ?? limits;
    const writes: Promise<void>[] = [];
    for (let at = 0, length = 0; at < bytes.length; at += length) {
      const [chunk, within] = [
        Math.floor((offset + at) / stripeBytes),
        (offset + at) % stripeBytes,
      ];
      length = Math.min(
        sparseBytes - (within % sparseBytes),
        stripeBytes - within,
        bytes.length - at,
      );
      const to = (chunk * stripes.length + stripe) * stripeBytes + within;
      const part = bytes.subarray(at, at + Math.max(0, Math.min(length, target.sizeBytes - to)));
      if (part.every((byte) => byte === 0)) continue;
      writes.push(promised((done) => target.write(to, part, false, done)));
    }
    await Promise.all(writes);
  }
}

async function readNothing(_offset: number, end: number): Promise<Piece> {
  return { offset: end, bytes: new Uint8Array(0), bad: [], unverifiedBytes: 0 };
}

export function pieceReader(
  peer: TypedPeer<SalvageMessages>,
  isCancelled: () => boolean,
  isImage = false,
): ReadPiece {
  const overlays = new WeakMap<Survivor, ReadRange>();
  const read = (component: Component, offset: number, end: number, isBare = false) =>
    new Promise<Piece>((resolve, reject) => {
      if (isCancelled()) throw new HoldfastError('stopped', 'The copy was cancelled');
      if (isBare) return resolve(readBare(peer, component, offset, end, readTimeoutMs));
      const { id, host } = component;
      peer.request(
        host,
        'salvage.read',
        { component: id, offset, end, ...(isImage && { isFlushed: true as const }) },
        new Uint8Array(0),
        isImage ? imageTimeoutMs : readTimeoutMs,
        (error, piece, bytes) => (error === null ? resolve({ ...piece, bytes }) : reject(error)),
      );
    });
  return (from, offset, end) => {
    const partial = overlayOf(from);
    const { component: base, lonePartial } = from;
    const layers = partial ? [...partial.earlier, partial.component] : lonePartial && [lonePartial];
    if (layers === undefined) return read(base, offset, end, from.isBare);
    const layOver = (below: ReadRange, above: PlacedPartial): ReadRange => {
      const overlay = new Overlay(base, above, (one, at, to) =>
        one === base ? below(at, to) : read(one, at, to),
      );
      return (at, to) => overlay.piece(at, to);
    };
    const lowest: ReadRange = lonePartial ? readNothing : (at, to) => read(base, at, to);
    const overlaid = overlays.getOrInsertComputed(from, () => layers.reduce(layOver, lowest));
    return overlaid(offset, end);
  };
}
