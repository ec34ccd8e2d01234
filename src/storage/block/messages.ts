// The messages between the writer of a disk and the hosts of its components (`component.*`).

import type { ComponentId, ObjectId, StoreId } from '../../model/ids.ts';
import { limits } from '../../model/limits.ts';
import type { Fence } from '../../model/record.ts';
import type { Message } from '../../peer/typed-peer.ts';
import { RegionSet } from './region-set.ts';

export interface ComponentMessages {
  'component.create': Message<CreateComponent>;
  'component.abandon': Message<AbandonComponent>;
  /** Opens the component and fences off older writers. */
  'component.take': Message<FenceComponent, FenceResponse>;
  /** The payload of the response is the data. */
  'component.read': Message<ReadComponent>;
  'component.write': Message<WriteComponent>;
  'component.zero': Message<ZeroComponent>;
  'component.flush': Message<FlushComponent>;
  /** One-way. */
  'component.clear': Message<ClearIntent>;
  /** The response says whether the receiver still has the disk open, and so will repair the block. */
  'component.bad': Message<BadBlock, boolean>;
}

export interface CreateComponent {
  readonly component: ComponentId;
  readonly object: ObjectId;
  readonly sizeBytes: number;
  /** The device of the host on which the component is made. Absent: the main one. */
  readonly store?: StoreId;
  /** All space of the component is to be allocated before the answer. */
  readonly thick?: true;
  /** The component takes the place of another one, so all data is to be copied to it. */
  readonly mustCopyAll?: true;
}

/** Removes a component that will never be named by the writer that had it made. */
export interface AbandonComponent {
  readonly component: ComponentId;
}

export interface FenceComponent {
  readonly component: ComponentId;
  readonly fence: Fence;
}

/** The payload of the answer is the write-intent bitmap's set regions, see `encodeRegions`. */
export interface FenceResponse {
  /** Goes into all requests of this writer. Another take makes it void. */
  readonly token: string;
  readonly incarnation: string;
  /** Acknowledged writes that were not flushed may be lost. Reported at each take until a flush. */
  readonly mayHaveLost: boolean;
  /** Some blocks of the regions may not match their checksums because of a crash. */
  readonly isUnsettled: boolean;
  /** A sync has failed, and none has succeeded since. The writer that asked for it may have given up waiting. */
  readonly hasFailedSync?: boolean;
}

export interface ReadComponent {
  readonly component: ComponentId;
  readonly token: string;
  readonly offset: number;
  readonly length: number;
  /** Blocks that a crash may have left half written are to be taken as they are. */
  readonly adopt: boolean;
}

/** The payload is the data. */
export interface WriteComponent {
  readonly component: ComponentId;
  readonly token: string;
  readonly offset: number;
  readonly fua: boolean;
  /** In place of a payload: so many bytes (whole blocks) are bad, because nobody knows what they should be. */
  readonly badBytes?: number;
}

/** From the scrub to the writer that has taken the component: this block is not what was written. */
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
export interface ZeroComponent {
  readonly component: ComponentId;
  readonly token: string;
  readonly offset: number;
  readonly length: number;
  readonly fua: boolean;
  readonly unmap: boolean;
}

export interface FlushComponent {
  readonly component: ComponentId;
  readonly token: string;
  /** See `OpenComponent.flush`. */
  readonly isLast?: boolean;
}

/** The payload is the regions, see `encodeRegions`. */
export interface ClearIntent {
  readonly component: ComponentId;
  readonly token: string;
  readonly isSoon: boolean;
}

/**
 * Encodes regions as the non-empty words of a bitmap: for each 32 regions of which at least one is in the set, the
 * word's number and its bits, both as big-endian 32-bit numbers. So all regions of the largest disk fit into one
 * message.
 */
export function encodeRegions({ bytes }: RegionSet): Uint8Array {
  const wordAt = (at: number) =>
    (bytes[at] ?? 0) |
    ((bytes[at + 1] ?? 0) << 8) |
    ((bytes[at + 2] ?? 0) << 16) |
    ((bytes[at + 3] ?? 0) << 24);
  let count = 0;
  for (let at = 0; at < bytes.length; at += 4) if (wordAt(at) !== 0) count += 1;
  const encoded = new DataView(new ArrayBuffer(8 * count));
  let to = 0;
  for (let at = 0; at < bytes.length; at += 4) {
    const word = wordAt(at);
    if (word === 0) continue;
    encoded.setUint32(to, at / 4);
    encoded.setInt32(to + 4, word);
    to += 8;
  }
  return new Uint8Array(encoded.buffer);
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
