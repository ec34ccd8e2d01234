// How the write-intent bitmap is stored, in pages. In format 1 a page has only bits. In format 2 it has two copies, which
// are written alternately, so a torn write leaves the older one. Each begins with a CRC-32 of the rest, its owner, its page
// number and its sequence number (32, 32, 32 and 64 bits, big-endian).

import { crc32 } from '../../../model/primitives/crc32.ts';
import type { DiskFile, LocalDisk } from '../../../ports/disk.ts';
import { readFrom } from '../../../ports/disk-calls.ts';
import { bitmapBytes } from '../../block/region-set.ts';
import { bitmapOffset, ownerOf } from '../layout.ts';
import { type ComponentMeta, isProven } from '../meta.ts';

const blockBytes = 4096;
const headerBytes = 32;

export interface StoredBitmap {
  readonly bits: Uint8Array<ArrayBuffer>;
  /** Of each page. */
  readonly sequences: number[];
  /** Some page has no intact copy, so the bits say nothing. */
  readonly isDamaged: boolean;
}

export class BitmapFormat {
  /** The bytes of the bitmap that one page has. */
  readonly pageBytes: number;
  /** Null: format 1. */
  readonly owner: number | null;
  readonly #crc32: LocalDisk['crc32'];

  constructor(meta: ComponentMeta, fastCrc32: LocalDisk['crc32'] = crc32) {
    this.#crc32 = fastCrc32;
    this.owner = isProven(meta) ? ownerOf(meta.component) : null;
    this.pageBytes = blockBytes - (this.owner === null ? 0 : headerBytes);
  }

  pages(sizeBytes: number): number {
    return Math.ceil(bitmapBytes(sizeBytes) / this.pageBytes);
  }

  encode(page: number, sequence: number, bits: Uint8Array): { offset: number; bytes: Uint8Array } {
    if (this.owner === null) return { offset: bitmapOffset + page * blockBytes, bytes: bits };
    const bytes = new Uint8Array(blockBytes);
    const view = new DataView(bytes.buffer);
    bytes.set(bits, headerBytes);
    view.setUint32(4, this.owner);
    view.setUint32(8, page);
    view.setFloat64(12, sequence);
    view.setUint32(0, this.#crc32(bytes.subarray(4)));
    return { offset: bitmapOffset + (2 * page + (sequence % 2)) * blockBytes, bytes };
  }

  /** Both copies of the pages of format 2 from `first` on, as one write. */
  encodeFrom(first: number, bits: Uint8Array): { offset: number; bytes: Uint8Array } {
    const { pageBytes } = this;
    const pages = Math.ceil(bits.length / pageBytes);
    const offset = bitmapOffset + 2 * first * blockBytes;
    const bytes = new Uint8Array(2 * (pages - first) * blockBytes);
    for (let page = first; page < pages; page += 1) {
      for (const sequence of [0, 1]) {
        const own = bits.subarray(page * pageBytes, (page + 1) * pageBytes);
        const copy = this.encode(page, sequence, own);
        bytes.set(copy.bytes, copy.offset - offset);
      }
    }
    return { offset, bytes };
  }

  async read(head: DiskFile, sizeBytes: number): Promise<StoredBitmap> {
    const bits = new Uint8Array(bitmapBytes(sizeBytes));
    const sequences = Array.from({ length: this.pages(sizeBytes) }, () => 0);
    const stored = this.owner === null ? bits : new Uint8Array(2 * sequences.length * blockBytes);
    await readFrom(head, bitmapOffset, stored);
    const isCut = head.sizeBytes < bitmapOffset + stored.length;
    if (this.owner === null) return { bits, sequences, isDamaged: isCut };
    for (const page of sequences.keys()) {
      const copyAt = (copy: number): Uint8Array =>
        stored.subarray((2 * page + copy) * blockBytes, (2 * page + copy + 1) * blockBytes);
      const newer = claimedSequence(copyAt(1)) > claimedSequence(copyAt(0)) ? 1 : 0;
      let sequence = this.#sequenceOf(page, copyAt(newer));
      if (sequence < 0) sequence = this.#sequenceOf(page, copyAt(1 - newer));
      if (sequence < 0) return { bits, sequences, isDamaged: true };
      const from = page * this.pageBytes;
      bits.set(copyAt(sequence % 2).subarray(headerBytes, headerBytes + bits.length - from), from);
      sequences[page] = sequence;
    }
    return { bits, sequences, isDamaged: false };
  }

  /** -1: the copy is not intact. */
  #sequenceOf(page: number, copy: Uint8Array): number {
    const view = new DataView(copy.buffer, copy.byteOffset, copy.length);
    const isOurs = view.getUint32(4) === this.owner && view.getUint32(8) === page;
    return isOurs && view.getUint32(0) === crc32(copy.subarray(4)) ? claimedSequence(copy) : -1;
  }
}

const claimedSequence = (copy: Uint8Array): number =>
  new DataView(copy.buffer, copy.byteOffset).getFloat64(12);
