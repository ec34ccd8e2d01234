// The component protocol (`component.*`): the messages between the writer of a disk and the hosts of its components.

import { HoldfastError } from '../../model/errors.ts';
import type { ComponentId, ObjectId, StoreId } from '../../model/ids.ts';
import { limits } from '../../model/limits.ts';
import type { Fence } from '../../model/record.ts';
import type { Message } from '../../peer/typed-peer.ts';
import type { Range } from './piece-map.ts';
import { RegionSet } from './region-set.ts';

export interface ComponentMessages {
  'component.create': Message<CreateComponent>;
  'component.abandon': Message<AbandonComponent>;
  /** Opens the component and fences off older writers. */
  'component.take': Message<FenceComponent, FenceResponse>;
  'component.reserve': Message<ReserveComponent>;
  /** The payload of the response is the data. */
  'component.read': Message<ReadComponent>;
  /** The response is the number of bytes at the start of the range that are known to be empty. The request's payload may
   * narrow the range down to parts of it. The response then also counts the rest, and the used parts that its own
   * payload names; see `encodeRanges`. Release 0.8.0 ignores the payload, and its answer is right all the same. */
  'component.empty': Message<QueryEmpty, number>;
  /** The response's payload is the pieces; see `encodePieces`. */
  'component.pieces': Message<QueryPieces>;
  /** The response is the send window: how many bytes the writer may have unanswered. Null: any number. */
  'component.write': Message<WriteComponent, number | null>;
  'component.zero': Message<ZeroComponent>;
  /** The response is the version that the component has durably; null in format 1. */
  'component.flush': Message<FlushComponent, number | null>;
  /** The response's payload is the digests of pages of the checksum table; see `decodeWords`. Only for format 2. */
  'component.digests': Message<QueryPieces>;
  /** The response's payload is the entries of one page of the checksum table. Only for format 2. */
  'component.entries': Message<QueryEntries>;
  /** The response's payload is `GrainHashes`. The request's may be too: unsettled grains that agree with it are adopted. */
  'component.hash': Message<HashComponent>;
  /** Checks the component's files. It needs no token. */
  'component.inspect': Message<{ readonly component: ComponentId }, ComponentState>;
  /** Gives the component format 2, which invalidates the token. */
  'component.convert': Message<ConvertComponent>;
  /** One-way. */
  'component.clear': Message<ClearIntent>;
  /** One-way. */
  'component.equal': Message<MarkEqual>;
  /** The response says whether the receiver still has the disk open, and so will repair the block. If not, the block
   * goes to the host that repairs the idle VM, without a response. */
  'component.bad': Message<BadBlock, boolean>;
  /** The response is the number of the receiver's worker threads; that of the object runs now. A host without workers
   * answers `bad-request`. */
  'component.workers': Message<{ readonly object: ObjectId }, number>;
}

/** Whether the error says that a component's files are damaged or missing, so that no further attempt will help. */
export function isDamage(error: unknown): error is HoldfastError {
  return error instanceof HoldfastError && error.details?.kind === 'replica-damaged';
}

/** The writer of a stripe counts its writes, and goes on from where the last writer has stopped. */
export interface Versions {
  /** The component has all writes that had been completed when the count stood here. */
  readonly version: number;
  /** Every in-sync replica has had this version durably. One that reports a lower version has gone back. */
  readonly confirmed: number;
}

/** What the writer adds to a flush or FUA write. */
export interface Stamp extends Versions {
  /** Another replica is in sync. */
  readonly isMirrored: boolean;
}

export interface ComponentState {
  /** Null: format 1. */
  readonly proof: (Versions & { readonly root: number }) | null;
  /** Damage that the component has dealt with by itself since it was last inspected. */
  readonly mended: string | null;
}

/** A request of the writer that has taken the component. */
interface OfWriter {
  readonly component: ComponentId;
  /** See `FenceResponse`. */
  readonly token: string;
}

export interface ConvertComponent extends OfWriter {
  readonly thick?: true;
}

export interface QueryEntries extends OfWriter {
  readonly page: number;
}

export interface CreateComponent {
  readonly component: ComponentId;
  readonly object: ObjectId;
  readonly sizeBytes: number;
  /** The device on which the component is created. */
  readonly store: StoreId;
  /** Allocate all space of the component before responding. */
  readonly thick?: true;
  /** The component is a new replica of existing data, so it starts with all write-intent bits set. */
  readonly mustCopyAll?: true;
  /** Absent: format 1. */
  readonly format?: 2;
}

/** Removes a component that its creator will never add to the record. */
export interface AbandonComponent {
  readonly component: ComponentId;
}

export interface FenceComponent {
  readonly component: ComponentId;
  readonly fence: Fence;
  /** The component's size by the record. It grows first if it is smaller. */
  readonly growth?: Pick<ReserveComponent, 'sizeBytes' | 'thick'>;
  /** Without it, release 0.8.0 sends no `activeAt`. */
  readonly withActive?: true;
  /** No undamaged replica is in sync, so damaged files are to be mended. */
  readonly isLast?: true;
  /** The component is about to be resynchronised, so damaged files are to be mended. */
  readonly mendAs?: 'thin' | 'thick';
  /** With `isLast`: files that cannot be mended are to be taken as they are. */
  readonly accepted?: ComponentShape;
}

/** What the record says of a component whose header may be lost. */
export interface ComponentShape {
  readonly sizeBytes: number;
  readonly isGrown: boolean;
}

/** Makes room in the component's files for this size. Its present size releases the room, and so does a newer fence. */
export interface ReserveComponent {
  readonly component: ComponentId;
  readonly fence: Fence;
  readonly sizeBytes: number;
  readonly thick?: true;
}

/** The payload is the set of regions whose write-intent bits are set; see `encodeRegions`. Format 1 has no versions. */
export interface FenceResponse extends Partial<Versions> {
  /** Sent with every request of this writer. The next `component.take` invalidates it. */
  readonly token: string;
  readonly incarnation: string;
  /** Acknowledged writes that were not flushed may be lost. Reported by each `component.take` until a flush. */
  readonly mayHaveLost: boolean;
  /** Some blocks of the regions may not match their checksums because of a crash. */
  readonly isUnsettled: boolean;
  /** A sync has failed, and none has succeeded since. The writer that asked for it may have timed out. */
  readonly hasFailedSync?: boolean;
  /** From this offset on, the payload has a second set: the regions that are active. */
  readonly activeAt: number;
  /** What was wrong with the files, if they had to be mended. */
  readonly mended?: string;
}

export interface MayBeRepair {
  /** The request is part of a resync. */
  readonly isRepair?: true;
  /** The resync restores redundancy, and is to get this much of a busy device. Absent: it gives way to guests. */
  readonly sharePercent?: number;
}

export interface ReadComponent extends OfWriter, MayBeRepair {
  readonly offset: number;
  readonly length: number;
  /** Accept blocks that a crash may have torn as they are, and update their checksums. */
  readonly adopt?: boolean;
  /** Return the bytes whatever their checksums say. */
  readonly isUnchecked?: true;
  /** No further replica can be asked for this one block. If it is corrupt, the component lists it as bad. */
  readonly isLast?: true;
}

/** Whole blocks, at most as many as a region has. */
export interface HashQuery {
  readonly offset: number;
  readonly length: number;
  readonly grainBytes: number;
}

export interface HashComponent extends OfWriter, HashQuery, MayBeRepair {}

/** A block is empty if it is a hole and has the checksum of zeros. */
export interface QueryEmpty extends OfWriter {
  readonly offset: number;
  readonly length: number;
}

/** Asks about so many regions or pages, at most `maxQueriedRegions` or `maxQueriedPages`. */
export interface QueryPieces extends OfWriter {
  readonly first: number;
  readonly count: number;
}

export const maxQueriedRegions = 16_384;
export const maxQueriedPages = 16_384;
export const maxSurveyedRanges = 256;

/** The payload is the data. Only a FUA write has versions. */
export interface WriteComponent extends OfWriter, MayBeRepair, Partial<Stamp> {
  readonly offset: number;
  readonly fua: boolean;
  /** Mark this many bytes (whole blocks) as bad, because no replica has their content. For a single block, the payload and
   * `entry` may be its `Remains`. */
  readonly badBytes?: number;
  readonly entry?: number;
}

/** From the scrub to the component's writer: this block fails its checksum or cannot be read. */
export interface BadBlock {
  readonly component: ComponentId;
  readonly object: ObjectId;
  readonly offset: number;
}

/**
 * `component.zero`: the range is to read as zeros; no payload. In everything else this is a write: intent bits are set
 * first, a range outside of the component is refused, and the zeros are durable before the answer if `fua`. With
 * `unmap` the space goes back to the device, if it can; without it the range may stay allocated.
 */
export interface ZeroComponent extends OfWriter, MayBeRepair, Partial<Stamp> {
  readonly offset: number;
  readonly length: number;
  readonly fua: boolean;
  readonly unmap: boolean;
  /** Sets the range's write-intent marks, and leaves its data unchanged. Only partial replicas get this flag. */
  readonly isOnlyMark?: true;
}

export interface FlushComponent extends OfWriter, Partial<Stamp> {
  /** See `OpenComponent.flush`. */
  readonly isLast?: boolean;
}

/** The payload is the regions, see `encodeRegions`. */
export interface ClearIntent extends OfWriter, Partial<Pick<Versions, 'confirmed'>> {
  /** The change is to be stored soon, and not only with the next bits that are set. */
  readonly isSoon: boolean;
}

/** The regions in the payload are equal and durable on all in-sync replicas. They keep their bits. */
export interface MarkEqual extends OfWriter, Partial<Pick<Versions, 'confirmed'>> {}

/** The words are little-endian, like the processors that Holdfast runs on. */
export function decodeWords(encoded: Uint8Array): Uint32Array {
  return new Uint32Array(new Uint8Array(encoded).buffer, 0, encoded.length >>> 2);
}

/** Each range takes two doubles, in the byte order of `decodeWords`. */
export function encodeRanges(ranges: readonly Range[]): Uint8Array {
  const numbers = ranges.flatMap(({ offset, length }) => [offset, length]);
  return new Uint8Array(Float64Array.from(numbers).buffer);
}

/** Null unless they are ranges of whole bytes in ascending order. */
export function decodeRanges(encoded: Uint8Array): Range[] | null {
  if (encoded.length % 16 !== 0) return null;
  const numbers = new Float64Array(new Uint8Array(encoded).buffer);
  const ranges: Range[] = [];
  for (let [at, end] = [0, 0]; at < numbers.length; at += 2) {
    const [offset, length] = [numbers[at] as number, numbers[at + 1] as number];
    if (!(Number.isSafeInteger(offset) && Number.isSafeInteger(length))) return null;
    if (offset < end || length <= 0) return null;
    ranges.push({ offset, length });
    end = offset + length;
  }
  return ranges;
}

/** Each region's mask of pieces takes 16 bits, big-endian. */
export function encodePieces(masks: Uint16Array): Uint8Array {
  const encoded = new DataView(new ArrayBuffer(2 * masks.length));
  for (let at = 0; at < masks.length; at += 1) encoded.setUint16(2 * at, masks[at] as number);
  return new Uint8Array(encoded.buffer);
}

export function decodePieces(encoded: Uint8Array): Uint16Array {
  const view = new DataView(encoded.buffer, encoded.byteOffset, encoded.byteLength);
  const masks = new Uint16Array(encoded.length >>> 1);
  for (let at = 0; at < masks.length; at += 1) masks[at] = view.getUint16(2 * at);
  return masks;
}

/**
 * Encodes regions as the non-empty words of a bitmap: for each 32 regions of which at least one is in the set, the
 * word's number and its bits, both as big-endian 32-bit numbers. So all regions of the largest disk fit into one
 * message.
 */
export function encodeRegions(regions: RegionSet): Uint8Array {
  const { bytes } = regions;
  const wordAt = (at: number) =>
    (bytes[at] ?? 0) |
    ((bytes[at + 1] ?? 0) << 8) |
    ((bytes[at + 2] ?? 0) << 16) |
    ((bytes[at + 3] ?? 0) << 24);
  const encoded = new DataView(
    new ArrayBuffer(8 * Math.min(regions.size, Math.ceil(bytes.length / 4))),
  );
  let to = 0;
  for (let region = regions.next(0); region !== null;) {
    let number = region >>> 5;
    for (let word = wordAt(4 * number); word !== 0; word = wordAt(4 * ++number)) {
      encoded.setUint32(to, number);
      encoded.setInt32(to + 4, word);
      to += 8;
    }
    region = regions.next(32 * number);
  }
  return new Uint8Array(to === encoded.byteLength ? encoded.buffer : encoded.buffer.slice(0, to));
}

/** `encoded` may be any piece of a larger buffer, and begin anywhere in it. */
export function decodeRegions(encoded: Uint8Array): RegionSet {
  const view = new DataView(encoded.buffer, encoded.byteOffset, encoded.byteLength);
  const words = Math.floor(encoded.byteLength / 8);
  // The words ascend, so the last one gives the size. The limit keeps an invalid message from taking all memory.
  const last = words === 0 ? -1 : Math.min(view.getUint32(8 * (words - 1)), lastWord);
  const bits = new DataView(new ArrayBuffer(4 * (last + 1)));
  for (let at = 0; at < 8 * words; at += 8) {
    const word = view.getUint32(at);
    if (word <= last) bits.setUint32(4 * word, view.getUint32(at + 4), true);
  }
  return new RegionSet(new Uint8Array(bits.buffer));
}

const lastWord = Math.ceil(limits.maxDiskBytes / limits.regionBytes / 32);
