// The open file of a ring, and its live blocks. Writes that arrive together share a record, and one record is written at a time, so that a
// sync leaves no gap before an acknowledged one. The halves take turns: one is filled, while the other is *sealed* and drained.

import { limits } from '../../../model/limits.ts';
import { succeeds } from '../../../model/primitives/succeeds.ts';
import { releaseBuffer } from '../../../ports/buffers.ts';
import type { DiskError, DiskFile, Done, LocalDisk } from '../../../ports/disk.ts';
import { beforeBatch, promised, syncFile, writeTo } from '../../../ports/disk-calls.ts';
import type { Versions } from '../../block/messages.ts';
import { sliceBytes } from '../../block/stream-window.ts';
import type { ComponentHeader } from '../header.ts';
import { ownerOf, ringPath } from '../layout.ts';
import type { ComponentSyncs } from '../syncs.ts';
import {
  type Blocks,
  encodeRecord,
  maxBlocksPerRecord,
  noStamp,
  type RingStamp,
  type StoredRing,
} from './ring-format.ts';

const { blockBytes } = limits;
/** Blocks fill no more of a half, so that the flushes that follow have room for their versions. */
const partForBlocks = 7 / 8;

interface Parts {
  readonly disk: LocalDisk;
  readonly header: ComponentHeader;
  readonly syncs: ComponentSyncs;
}

interface Half {
  readonly firstPage: number;
  pages: number;
  readonly blocks: Blocks;
  readonly records: Uint8Array[];
}

interface SealedHalf extends Half {
  /** The sequence number that follows its records. */
  readonly end: number;
  /** The component has these when the half's blocks are home. */
  readonly versions: Versions;
}

const newHalf = (firstPage: number, blocks: Blocks = new Map()): Half => ({
  firstPage,
  pages: 0,
  blocks,
  records: [],
});

export class RingFile {
  /** It takes nothing new, and is to be removed. */
  isEnding = false;
  /** The versions in the newest record that was written. */
  stamp = noStamp;
  readonly #parts: Parts;
  readonly #file: DiskFile;
  readonly #owner: number;
  readonly #pagesPerHalf: number;
  #current = newHalf(1);
  #writeError: DiskError | null = null;
  #sealed: SealedHalf | null = null;
  /** Sequence numbers: of the next record, and those below which all records are in the file, and are durable. */
  #next: number;
  #writtenBelow: number;
  #syncedBelow: number;
  #gathered: { blocks: Blocks; stamp: RingStamp | null; waiting: Done[] } | null = null;
  /** Those that wait for the record that is being written. Null: none is. */
  #writing: Done[] | null = null;

  private constructor(parts: Parts, file: DiskFile, next: number) {
    this.#parts = parts;
    this.#file = file;
    this.#owner = ownerOf(parts.header.meta.component);
    this.#pagesPerHalf = Math.floor((file.sizeBytes / blockBytes - 1) / 2);
    this.#next = this.#writtenBelow = this.#syncedBelow = next;
  }

  /** The file must have been synced. */
  static found(parts: Parts, file: DiskFile, stored: StoredRing, stamp: RingStamp): RingFile {
    const ring = new RingFile(parts, file, stored.next);
    ring.#sealed = { ...newHalf(1, stored.blocks), end: stored.next, versions: stamp };
    return Object.assign(ring, { isEnding: true, stamp });
  }

  /** All pages are written, because a sync of a new page would commit the file system's journal. */
  static async create(parts: Parts, bytes: number): Promise<RingFile> {
    const { disk, header } = parts;
    const { component, ring: { start } = { start: 1 } } = header.meta;
    const file = await disk.open(ringPath(component), { create: true });
    try {
      const zeros = new Uint8Array(sliceBytes());
      for (let offset = blockBytes; offset < bytes; offset += zeros.length) {
        await writeTo(file, offset, zeros.subarray(0, bytes - offset));
        await promised((done) => file.writeBack(done));
      }
      const ring = new RingFile(parts, file, start);
      await ring.#writeAnchor(start);
      await syncFile(file);
      await header.change({ ring: { start, bytes } });
      return ring;
    } catch (error) {
      await file.close();
      throw error;
    }
  }

  get hasSyncFailed(): boolean {
    return this.#file.hasSyncFailed;
  }

  /** The number of live blocks. One that both halves have counts twice. */
  get size(): number {
    return this.#current.blocks.size + (this.#sealed?.blocks.size ?? 0);
  }

  get hasRecords(): boolean {
    return this.#sealed !== null || this.#current.pages > 0 || this.#gathered !== null;
  }

  get isSealed(): boolean {
    return this.#sealed !== null;
  }

  /** How far the current half is filled, from 0 to 1, if it may have so many different blocks. */
  fullness(maxBlocks: number, addedBlocks = 0): number {
    const { pages, blocks } = this.#current;
    const added = addedBlocks + (this.#gathered?.blocks.size ?? 0);
    if (this.isEnding || added > maxBlocksPerRecord) return Number.POSITIVE_INFINITY;
    const ofPages = (pages + 1 + added) / (partForBlocks * this.#pagesPerHalf);
    return Math.max(ofPages, (blocks.size + added) / maxBlocks);
  }

  get hasRoomForStamp(): boolean {
    return !this.isEnding && this.#current.pages < this.#pagesPerHalf;
  }

  get(block: number): Uint8Array | undefined {
    return this.#current.blocks.get(block) ?? this.#sealed?.blocks.get(block);
  }

  /** The live blocks from `first` up to `end`, in ascending order. */
  within(first: number, end: number): number[] {
    if (end - first >= this.size)
      return this.liveBlocks()
        .filter((block) => block >= first && block < end)
        .sort((a, b) => a - b);
    const found: number[] = [];
    for (let block = first; block < end; block += 1) if (this.get(block)) found.push(block);
    return found;
  }

  /** In no order. */
  liveBlocks(): number[] {
    const { blocks } = this.#current;
    const older = this.#sealed?.blocks.keys().filter((block) => !blocks.has(block)) ?? [];
    return [...blocks.keys(), ...older];
  }

  /** The caller has checked that there is room. After an error the blocks are live all the same: the file may have them. */
  append(blocks: Blocks, stamp: RingStamp | null, done: Done): void {
    const isIdle = this.#gathered === null && this.#writing === null;
    this.#gathered ??= { blocks: new Map(), stamp: null, waiting: [] };
    for (const [block, bytes] of blocks) this.#gathered.blocks.set(block, bytes);
    if (stamp !== null) this.#gathered.stamp = stamp;
    this.#gathered.waiting.push(done);
    if (isIdle) beforeBatch(this.#file, () => this.#writeGathered());
  }

  #writeGathered(): void {
    if (this.#gathered === null || this.#writing !== null) return;
    const { blocks, stamp: wanted, waiting } = this.#gathered;
    const { disk, syncs } = this.#parts;
    const half = this.#current;
    const stamp = wanted ?? this.stamp;
    const fields = { ...stamp, sequence: this.#next, syncedBelow: this.#syncedBelow };
    const record = encodeRecord(this.#owner, fields, blocks, disk.crc32);
    const offset = (half.firstPage + half.pages) * blockBytes;
    this.#gathered = null;
    this.#writing = waiting;
    this.#next += 1;
    half.pages += 1 + blocks.size;
    half.records.push(record);
    for (const [block, bytes] of blocks) half.blocks.set(block, bytes);
    const landed: Done = (error) => {
      this.#writing = null;
      if (error !== null) [this.isEnding, this.#writeError] = [true, error];
      else [this.stamp, this.#writtenBelow] = [stamp, fields.sequence + 1];
      if (error === null && blocks.size > 0) syncs.wroteToRing();
      if (error?.kind === 'failed') syncs.doubt();
      for (const done of waiting) done(error);
      this.#writeGathered();
    };
    // A record behind one that has failed would make that look corrupt.
    if (this.#writeError !== null) landed(this.#writeError);
    else this.#file.write(offset, [record], landed);
  }

  sync(done: Done): void {
    const covered = this.#writtenBelow;
    this.#parts.syncs.syncRing(this.#file, (error) => {
      if (error === null) this.#syncedBelow = Math.max(this.#syncedBelow, covered);
      done(error);
    });
  }

  /** Seals the current half, unless the other still is. Resolves to the sealed one, when its records are written. */
  async seal(versions: Versions): Promise<Pick<SealedHalf, 'blocks' | 'versions'>> {
    if (this.#sealed === null) {
      this.#sealed = { ...this.#current, end: this.#next, versions };
      this.#current = newHalf(this.#current.firstPage === 1 ? 1 + this.#pagesPerHalf : 1);
    }
    const sealed = this.#sealed;
    const writing = this.#writing;
    if (writing !== null) await new Promise((resolve) => writing.push(resolve));
    return sealed;
  }

  /** The sealed blocks are durable at home, and in the log up to `logEnd`. The header follows the anchor, so an anchor that is behind it has gone back. */
  async retire(logEnd = noStamp.logEnd): Promise<void> {
    const { header } = this.#parts;
    if (this.#sealed === null) return;
    const { end: start, records } = this.#sealed;
    // A ring that cannot be written ends by the header alone.
    if (await succeeds(this.#writeAnchor(start, logEnd))) await promised((done) => this.sync(done));
    else this.isEnding = true;
    await header.change({ ring: { ...(!this.isEnding && header.meta.ring), start } });
    this.#sealed = null;
    for (const record of records) releaseBuffer(record);
  }

  #writeAnchor(sequence: number, logEnd = noStamp.logEnd): Promise<void> {
    const fields = { ...noStamp, sequence, syncedBelow: 0, logEnd };
    const anchor = encodeRecord(this.#owner, fields, new Map(), this.#parts.disk.crc32);
    return writeTo(this.#file, 0, anchor);
  }

  /** All records must be retired. */
  async remove(): Promise<void> {
    const { disk, header, syncs } = this.#parts;
    const { component, ring } = header.meta;
    syncs.retiredRing();
    if (ring?.bytes !== undefined) await header.change({ ring: { start: ring.start } });
    // The header's other copy takes over if this one rots, so it must not name the file either.
    await header.change({});
    await disk.remove(ringPath(component));
  }

  close(): Promise<void> {
    return this.#file.close();
  }
}
