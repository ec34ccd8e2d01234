// The entries of a checksum table, and the digests of its pages. An entry is a block's CRC-32, XORed with that of a block
// of zeros. What was never written has the entry 0, so a new component needs no table.
//
// A digest is the sum of a hash of each entry and its position, so a change of one entry updates it in constant time
// (Bellare and Micciancio's AdHash). It depends on nothing but the content, so replicas can be compared by their digests.

import { limits } from '../../model/limits.ts';
import type { BlockCrcs, LocalDisk } from '../../ports/disk.ts';

const { blockBytes } = limits;

export const entriesPerPage = blockBytes / 4;
/** The data that one page of the table covers. */
export const pageSpanBytes = entriesPerPage * blockBytes;
/** The entry of a block that is known to be bad, whatever it holds. No block's checksum takes this value. */
export const knownBad = 0xa5000001;

/** What is left of one bad block. */
export interface Remains {
  /** What a replica holds there. */
  readonly bytes?: Uint8Array;
  /** The entry that the block's right content has. */
  readonly entry?: number;
}

/** What a value at this position adds to a digest. Zero adds nothing, and no two values add the same. */
function term(position: number, value: number): number {
  // The finaliser of MurmurHash3, after a multiplication by an odd number. Each step can be undone.
  let hash = Math.imul(value, Math.imul(position, 0x9e3779b2) | 1);
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return Math.imul(hash ^ (hash >>> 16), 2 * position + 1);
}

/** The digest after one value has changed. */
export function updated(digest: number, position: number, before: number, after: number): number {
  return (digest - term(position, before) + term(position, after)) >>> 0;
}

/** `first`: the position of the first value. */
export function digestOf(values: Uint32Array, first = 0): number {
  let digest = 0;
  for (let at = 0; at < values.length; at += 1) {
    const value = values[at] as number;
    if (value !== 0) digest = (digest + term(first + at, value)) | 0;
  }
  return digest >>> 0;
}

export const bytesOf = (words: Uint32Array): Uint8Array =>
  new Uint8Array(words.buffer, words.byteOffset, words.byteLength);

export class EntryMaker {
  readonly #blockCrcs: BlockCrcs;
  readonly #crcOfZeros: number;
  #computed = new Uint32Array(32);

  constructor({ crc32, blockCrcs }: Pick<LocalDisk, 'crc32' | 'blockCrcs'>) {
    this.#blockCrcs = blockCrcs ?? blockByBlock(crc32);
    this.#crcOfZeros = crc32(new Uint8Array(blockBytes));
  }

  /** The entries for whole blocks, at the start of an array that the next call overwrites. */
  of(bytes: Uint8Array): Uint32Array {
    const count = bytes.length / blockBytes;
    if (this.#computed.length < count) this.#computed = new Uint32Array(count);
    const sums = this.#computed;
    this.#blockCrcs(bytes, sums);
    for (let index = 0; index < count; index += 1) {
      const sum = ((sums[index] as number) ^ this.#crcOfZeros) >>> 0;
      sums[index] = sum === knownBad ? sum + 1 : sum;
    }
    return sums;
  }
}

function blockByBlock(crc32: LocalDisk['crc32']): BlockCrcs {
  return (bytes, sums) => {
    for (let at = 0; at < bytes.length; at += blockBytes) {
      sums[at / blockBytes] = crc32(bytes.subarray(at, at + blockBytes));
    }
  };
}
