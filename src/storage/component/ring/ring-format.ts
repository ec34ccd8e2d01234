// The file of a component's ring: an anchor page, and two halves of records. A record is a header page and its blocks. The anchor is
// a record without blocks, whose sequence number is the start. docs/internals/protocols/ring.md, "The file".

import type { HoldfastError } from '../../../model/errors.ts';
import { limits } from '../../../model/limits.ts';
import { withFile } from '../../../model/primitives/with-file.ts';
import { takeBuffer } from '../../../ports/buffers.ts';
import { DiskError, type DiskFile, type LocalDisk } from '../../../ports/disk.ts';
import { digestOf } from '../../block/entries.ts';
import type { Versions } from '../../block/messages.ts';
import { BlockReads, inTurnOn, readOrZeros } from '../block-reads.ts';
import { damaged } from '../damage.ts';
import { maxRingBytes, ownerOf, ringPath } from '../layout.ts';
import type { ComponentMeta, LogPosition } from '../meta.ts';
import { isBefore } from '../table/replay.ts';

const { blockBytes } = limits;
const magic = 0x48465231; // "HFR1"
/** Big-endian. From `sequence` on, each field is a double. A block then has its number as a double, and its digest. */
const at = { magic: 0, crc: 4, owner: 8, count: 12, sequence: 16, blocks: 64 } as const;
const bytesPerBlock = 12;
export const maxBlocksPerRecord = Math.floor((blockBytes - at.blocks) / bytesPerBlock);

/** By the number of the block. */
export type Blocks = Map<number, Uint8Array>;

/** The versions, which count only if the log of checksums reaches `logEnd`. */
export interface RingStamp extends Versions {
  readonly logEnd: LogPosition;
}
export const noStamp: RingStamp = {
  version: 0,
  confirmed: 0,
  logEnd: { generation: 0, offset: 0, link: 0 },
};

interface RecordFields extends RingStamp {
  readonly sequence: number;
  /** The records below this sequence number were durable when this one was written. */
  readonly syncedBelow: number;
}

interface RingRecord extends RecordFields {
  /** Those that have their digest. */
  readonly blocks: Blocks;
  readonly isWhole: boolean;
}

const viewOf = (bytes: Uint8Array): DataView =>
  new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
const digestOfBlock = (bytes: Uint8Array): number =>
  digestOf(new Uint32Array(bytes.buffer, bytes.byteOffset, blockBytes / 4));
const crcOf = (page: Uint8Array, count: number, crc32: LocalDisk['crc32']): number =>
  crc32(page.subarray(at.owner, at.blocks + count * bytesPerBlock));

/** Such a block must not enter the ring. */
export const looksLikeHeader = (block: Uint8Array): boolean =>
  block[0] === magic >>> 24 && viewOf(block).getUint32(0) === magic;

/** Returns a buffer of the pool, and lets `blocks` refer to their copies in it. */
export function encodeRecord(
  owner: number,
  { sequence, syncedBelow, version, confirmed, logEnd }: RecordFields,
  blocks: Blocks,
  crc32: LocalDisk['crc32'],
): Uint8Array {
  const record = takeBuffer((1 + blocks.size) * blockBytes).fill(0, 0, blockBytes);
  const view = viewOf(record);
  view.setUint32(at.magic, magic);
  view.setUint32(at.owner, owner);
  view.setUint32(at.count, blocks.size);
  const fields = [sequence, syncedBelow, version, confirmed, logEnd.generation, logEnd.offset];
  for (const [index, value] of fields.entries()) view.setFloat64(at.sequence + 8 * index, value);
  let index = 0;
  for (const [block, bytes] of blocks) {
    const copy = record.subarray((1 + index) * blockBytes, (2 + index) * blockBytes);
    copy.set(bytes);
    blocks.set(block, copy);
    view.setFloat64(at.blocks + index * bytesPerBlock, block);
    view.setUint32(at.blocks + index * bytesPerBlock + 8, digestOfBlock(copy));
    index += 1;
  }
  view.setUint32(at.crc, crcOf(record, blocks.size, crc32));
  return record;
}

/** The record at the start of these bytes, if its header is whole and the owner's. */
export function decodeRecord(
  owner: number,
  bytes: Uint8Array,
  crc32: LocalDisk['crc32'],
): RingRecord | null {
  if (bytes.length < blockBytes || !looksLikeHeader(bytes)) return null;
  const view = viewOf(bytes);
  const count = view.getUint32(at.count);
  if (view.getUint32(at.owner) !== owner || count > maxBlocksPerRecord) return null;
  if (view.getUint32(at.crc) !== crcOf(bytes, count, crc32)) return null;
  const blocks: Blocks = new Map();
  for (let index = 0; index < count && (2 + index) * blockBytes <= bytes.length; index += 1) {
    const content = bytes.subarray((1 + index) * blockBytes, (2 + index) * blockBytes);
    const place = at.blocks + index * bytesPerBlock;
    if (digestOfBlock(content) === view.getUint32(place + 8))
      blocks.set(view.getFloat64(place), content);
  }
  const field = (index: number): number => view.getFloat64(at.sequence + 8 * index);
  return {
    ...{ sequence: field(0), syncedBelow: field(1), version: field(2), confirmed: field(3) },
    logEnd: { generation: field(4), offset: field(5), link: 0 },
    blocks,
    isWhole: blocks.size === count,
  };
}

/** What a ring's file holds. */
export interface StoredRing {
  /** The live blocks. */
  readonly blocks: Blocks;
  /** The stamp of each live record, oldest first, up to the first record that is missing or torn. */
  readonly stamps: readonly RingStamp[];
  /** A sequence number beyond all records, also beyond one that cannot be read now. */
  readonly next: number;
  /** Set only if the header says that the ring is in use. */
  readonly damage: HoldfastError | null;
}

export type RingMeta = Pick<ComponentMeta, 'sizeBytes' | 'ring'> & { readonly component: string };

/** Null: there is no file. */
export function openRing(disk: LocalDisk, component: string): Promise<DiskFile | null> {
  return disk.open(ringPath(component), { create: false }).catch((error: unknown) => {
    if (error instanceof DiskError && error.kind === 'missing') return null;
    throw error;
  });
}

/** For a reader that changes nothing. */
export async function examineRing(disk: LocalDisk, meta: RingMeta): Promise<StoredRing> {
  const file = await openRing(disk, meta.component);
  if (file === null) return readRing(disk, null, meta);
  return withFile(Promise.resolve(file), () => readRing(disk, file, meta));
}

export async function readRing(
  disk: LocalDisk,
  file: DiskFile | null,
  meta: RingMeta,
): Promise<StoredRing> {
  if (file === null) return decodeRing(new Uint8Array(0), meta, disk.crc32);
  return inTurnOn(disk, async () => {
    const bytes = new Uint8Array(Math.min(file.sizeBytes, maxRingBytes));
    await readOrZeros(new BlockReads(disk, file, blockBytes, null), 0, bytes);
    return decodeRing(bytes, meta, disk.crc32);
  });
}

export function decodeRing(
  bytes: Uint8Array,
  { component, sizeBytes, ring }: RingMeta,
  crc32: LocalDisk['crc32'],
): StoredRing {
  const owner = ownerOf(component);
  const anchor = decodeRecord(owner, bytes, crc32);
  // Without any start, a record cannot be told from a retired one.
  const known = [anchor?.sequence, ring?.start].filter((one) => one !== undefined);
  const start = known.length > 0 ? Math.max(...known) : Number.POSITIVE_INFINITY;
  const all: RingRecord[] = [];
  for (let offset = blockBytes; offset < bytes.length; offset += blockBytes) {
    const record = decodeRecord(owner, bytes.subarray(offset), crc32);
    if (record !== null) all.push(record);
  }
  all.sort((a, b) => a.sequence - b.sequence);
  const records = all.filter(({ sequence }) => sequence >= start);
  const gap = records.findIndex((one, index) => !one.isWhole || one.sequence !== start + index);
  const stamps = gap < 0 ? records : records.slice(0, gap);
  const newest = all.at(-1)?.sequence ?? 0;
  const problem = (): string | null => {
    if (ring?.bytes === undefined) return null;
    if (bytes.length < ring.bytes) return `it has ${bytes.length} of its ${ring.bytes} bytes`;
    if (anchor === null ? newest < start - 1 : anchor.sequence < start)
      return 'it is older than its header, or corrupt';
    const hasLost = records.some(({ syncedBelow }) => syncedBelow > start + stamps.length);
    return hasLost ? 'a record is corrupt' : null;
  };
  const why = problem();
  // A header from before a growth has no room for some blocks.
  const live = records
    .flatMap(({ blocks }) => [...blocks])
    .filter(([block]) => (block + 1) * blockBytes <= sizeBytes);
  return {
    blocks: new Map(live.map(([block, content]) => [block, content.slice()])),
    stamps: stamps.map(({ version, confirmed, logEnd }) => ({
      version,
      confirmed,
      // The retired records must be at home too.
      logEnd: anchor !== null && isBefore(logEnd, anchor.logEnd) ? anchor.logEnd : logEnd,
    })),
    next: Math.max(newest, ...known) + Math.ceil(bytes.length / blockBytes) + 1,
    damage: why === null ? null : damaged(ringPath(component), why),
  };
}

/** The versions of a component whose log has these, and ends there. */
export function versionsWith(
  stamps: readonly RingStamp[],
  log: Versions & { readonly end: LogPosition },
): Versions {
  return highest(stamps.findLast(({ logEnd }) => !isBefore(log.end, logEnd)) ?? log, log);
}

export const highest = (a: Versions, b: Versions): Versions => ({
  version: Math.max(a.version, b.version),
  confirmed: Math.max(a.confirmed, b.confirmed),
});

/** Puts the live blocks into bytes that were read from the data file, at an offset of a block. */
export function layOver(blocks: Blocks, offset: number, bytes: Uint8Array): void {
  for (let at = 0; at < bytes.length && blocks.size > 0; at += blockBytes) {
    const content = blocks.get((offset + at) / blockBytes);
    if (content !== undefined) bytes.set(content.subarray(0, bytes.length - at), at);
  }
}
