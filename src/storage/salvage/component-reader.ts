// Reads a component's files and writes nothing to them. Opening a component for a writer would rewrite its header, and
// closing it its checksums.

import { HoldfastError } from '../../model/errors.ts';
import type { ComponentId } from '../../model/ids.ts';
import { limits } from '../../model/limits.ts';
import { takeBuffer } from '../../ports/buffers.ts';
import { DiskError, type DiskFile, type LocalDisk } from '../../ports/disk.ts';
import { readFrom } from '../../ports/disk-calls.ts';
import { bitmapBytes, RegionSet } from '../block/region-set.ts';
import { BlockChecksums } from '../component/block-checksums.ts';
import { BlockReads, UnreadableError } from '../component/block-reads.ts';
import { PageCache } from '../component/checksum-cache.ts';
import { EmptyRanges } from '../component/empty-ranges.ts';
import { dataPath, headerPath } from '../component/files.ts';
import { inUsualLayout } from '../component/growth/extents.ts';
import type { WriteIntent } from '../component/intent/write-intent.ts';
import { type ComponentMeta, decodeSlots, slotBytes } from '../component/meta.ts';
import { type ComponentFacts, maxPieceBytes, type SalvagedPiece } from './messages.ts';

const { blockBytes } = limits;
const bitmapOffset = 2 * slotBytes;

/** Opens the component's files for the duration of `use`. Rejects with a DiskError, or with `store-damaged`. */
export async function withReader<T>(
  disk: LocalDisk,
  id: ComponentId,
  use: (reader: ComponentReader) => Promise<T>,
): Promise<T> {
  const header = await disk.open(headerPath(id), { create: false });
  try {
    const slots = new Uint8Array(bitmapOffset);
    await readFrom(header, 0, slots);
    const { meta } = decodeSlots(slots, id);
    const data = await disk.open(dataPath(id), { create: false });
    try {
      assertHasData(meta, data);
      return await use(new ComponentReader(disk, meta, header, inUsualLayout(data, meta)));
    } finally {
      await data.close();
    }
  } finally {
    await header.close();
  }
}

/** A file that has lost only checksums is read: its blocks then fail their check, unless they are zeros. Missing data would
 * pass for zeros. */
function assertHasData({ component, sizeBytes, formerSizes }: ComponentMeta, data: DiskFile): void {
  const tableBytes = (size: number): number => BlockChecksums.fileBytes(size) - size;
  const endOfData = sizeBytes + tableBytes(formerSizes?.at(-1) ?? 0);
  if (data.sizeBytes >= endOfData) return;
  throw new HoldfastError('store-damaged', `The file ${dataPath(component)} has lost its end`);
}

class ComponentReader {
  readonly #meta: ComponentMeta;
  readonly #header: DiskFile;
  readonly #data: DiskFile;
  readonly #reads: BlockReads;
  readonly #sums: BlockChecksums;
  #unverifiedBytes = 0;
  #isFlushed = false;

  constructor(disk: LocalDisk, meta: ComponentMeta, header: DiskFile, data: DiskFile) {
    this.#meta = meta;
    this.#header = header;
    this.#data = data;
    this.#reads = new BlockReads(disk, data, blockBytes, null);
    this.#sums = new BlockChecksums(
      data,
      meta.sizeBytes,
      disk,
      this.#reads,
      readOnlyIntent,
      new PageCache(),
    );
  }

  async facts(): Promise<ComponentFacts> {
    const { fence, sizeBytes } = this.#meta;
    const bits = new Uint8Array(bitmapBytes(sizeBytes));
    await this.#readBits(0, bits);
    const dirty = new RegionSet(bits);
    const regions = Math.ceil(sizeBytes / limits.regionBytes);
    let tailStart = regions;
    while (tailStart > 0 && dirty.has(tailStart - 1)) tailStart -= 1;
    return {
      fence,
      lastWriteAt: (await this.#data.modifiedAt?.()) ?? null,
      dirtyTailRegions: regions - tailStart,
    };
  }

  /** See `SalvageRead`. */
  async piece(
    from: number,
    end: number,
    isFlushed = false,
  ): Promise<SalvagedPiece & { readonly bytes: Uint8Array }> {
    const limit = Math.min(end, this.#meta.sizeBytes);
    const empty = new EmptyRanges(this.#data, this.#sums, null);
    const offset = from + (await empty.measure(from, limit - from));
    const length = Math.max(0, Math.min(maxPieceBytes, limit - offset));
    // What a pooled buffer held before cannot pass where each block must match its checksum.
    const bytes = isFlushed && length > 0 ? takeBuffer(length) : new Uint8Array(length);
    if (bytes.length === 0) return { offset: end, bad: [], unverifiedBytes: 0, bytes };
    this.#unverifiedBytes = 0;
    this.#isFlushed = isFlushed;
    const bad = await this.#read(offset, bytes);
    for (const at of bad) bytes.fill(0, at - offset, at - offset + blockBytes);
    return { offset, bad, unverifiedBytes: this.#unverifiedBytes, bytes };
  }

  /** Returns the offsets of the bad blocks. */
  async #read(offset: number, target: Uint8Array): Promise<number[]> {
    const error = await new Promise<DiskError | null>((resolve) =>
      this.#reads.read(offset, target, resolve, true),
    );
    if (error === null) return this.#verify(offset, target);
    if (!(error instanceof UnreadableError)) throw error;
    if (target.length === blockBytes) return [offset];
    const bad: number[] = [];
    for (let at = 0; at < target.length; at += blockBytes) {
      bad.push(...(await this.#read(offset + at, target.subarray(at, at + blockBytes))));
    }
    return bad;
  }

  /** Where a write-intent bit is set, the checksum may be older than the data, which is then taken as it is. The same
   * goes for blocks whose checksums cannot be read: this may be the last copy. */
  async #verify(offset: number, bytes: Uint8Array): Promise<number[]> {
    const sums = this.#sums;
    const isDirty = this.#isFlushed ? () => false : await this.#dirtyIn(offset, bytes.length);
    const first = offset / blockBytes;
    const last = first + bytes.length / blockBytes - 1;
    return new Promise((resolve) => {
      sums.load(first, last, (error) => {
        if (error !== null) {
          if (this.#isFlushed)
            return resolve(
              Array.from({ length: last - first + 1 }, (_, at) => offset + at * blockBytes),
            );
          this.#unverifiedBytes += bytes.length;
          return resolve([]);
        }
        if (sums.areAllGood(first, bytes)) return resolve([]);
        const marked = new Set(sums.knownBad(first, last));
        const bad: number[] = [];
        for (let block = first; block <= last; block += 1) {
          const at = (block - first) * blockBytes;
          if (sums.check(block, bytes.subarray(at, at + blockBytes)) === 'good') continue;
          if (marked.has(block) || !isDirty(offset + at)) bad.push(offset + at);
          else this.#unverifiedBytes += blockBytes;
        }
        resolve(bad);
      });
    });
  }

  /** The bits that a shortened file has lost count as set. */
  async #readBits(firstByte: number, bits: Uint8Array): Promise<void> {
    await readFrom(this.#header, bitmapOffset + firstByte, bits);
    bits.fill(0xff, Math.max(0, this.#header.sizeBytes - bitmapOffset - firstByte));
  }

  /** Reads the part of the write-intent bitmap that covers a range. */
  async #dirtyIn(offset: number, length: number): Promise<(offset: number) => boolean> {
    const regionOf = (at: number) => Math.floor(at / limits.regionBytes);
    const firstByte = regionOf(offset) >>> 3;
    const bits = new Uint8Array((regionOf(offset + length - 1) >>> 3) - firstByte + 1);
    await this.#readBits(firstByte, bits);
    const dirty = new RegionSet(bits);
    return (at) => dirty.has(regionOf(at) - 8 * firstByte);
  }
}

/** The checksum table sets bits before it replaces a page that it cannot read. Here that has to fail. */
const readOnlyIntent: Pick<WriteIntent, 'set'> = {
  set: (_offset, _length, done) => done(new DiskError('failed', 'the component is read-only')),
};
