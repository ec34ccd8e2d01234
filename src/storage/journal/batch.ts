// One batch of the journal, which goes to the disk with one write and one sync. The header has a checksum of its own,
// so a whole header gives its number even if the payload is torn. That checksum covers the payload's checksum, so that
// both together cover the batch.
//
// The header has 32 bytes, big-endian: magic u32, generation u32, sequence u64, payload length u32, entry count u32,
// CRC of the payload u32, CRC of the header before it u32. The payload has for each entry its length u32 and its bytes.
// A batch begins at a multiple of 512 bytes and is padded with zeros. So no sector of an acknowledged batch is ever
// written again with other bytes.

import { crc32 } from '../../model/primitives/crc32.ts';

export const blockBytes = 512;
export const headerBytes = 32;
/** "\xffHFJ": 0xff never occurs in UTF-8 text, so no JSON entry can look like a header. */
const magic = 0xff48464a;

export interface BatchHeader {
  readonly generation: number;
  readonly sequence: number;
  readonly payloadBytes: number;
  readonly entryCount: number;
  readonly payloadCrc: number;
}

/** Size on the disk, in bytes, of a batch with this much payload. */
export function batchBytes(payloadBytes: number): number {
  return Math.ceil((headerBytes + payloadBytes) / blockBytes) * blockBytes;
}

/** `checksum` must compute CRC-32, too; it is there for a faster implementation. */
export function encodeBatch(
  generation: number,
  sequence: number,
  entries: readonly Uint8Array[],
  checksum: (bytes: Uint8Array) => number = crc32,
): Uint8Array {
  const payloadBytes = entries.reduce((sum, entry) => sum + 4 + entry.length, 0);
  const bytes = new Uint8Array(batchBytes(payloadBytes));
  const view = new DataView(bytes.buffer);
  let offset = headerBytes;
  for (const entry of entries) {
    view.setUint32(offset, entry.length);
    bytes.set(entry, offset + 4);
    offset += 4 + entry.length;
  }
  view.setUint32(0, magic);
  view.setUint32(4, generation);
  view.setBigUint64(8, BigInt(sequence));
  view.setUint32(16, payloadBytes);
  view.setUint32(20, entries.length);
  view.setUint32(24, checksum(bytes.subarray(headerBytes, headerBytes + payloadBytes)));
  view.setUint32(28, crc32(bytes.subarray(0, 28)));
  return bytes;
}

/** The digest of a file's batches up to this one, given that of the batches before it; 0 before the first. Batches name
 * no store, so only their digest tells the journals of two stores apart. */
export function chained(digest: number, batch: Uint8Array): number {
  // Without the header's own CRC: a CRC over a message and its CRC is the same for all messages.
  return crc32(batch.subarray(0, 28), digest);
}

/** Returns the header at the beginning of `bytes`, or null if there is no whole one. */
export function decodeHeader(bytes: Uint8Array): BatchHeader | null {
  if (bytes.length < headerBytes) return null;
  const view = new DataView(bytes.buffer, bytes.byteOffset, headerBytes);
  if (view.getUint32(0) !== magic) return null;
  if (view.getUint32(28) !== crc32(bytes.subarray(0, 28))) return null;
  return {
    generation: view.getUint32(4),
    sequence: Number(view.getBigUint64(8)),
    payloadBytes: view.getUint32(16),
    entryCount: view.getUint32(20),
    payloadCrc: view.getUint32(24),
  };
}

/** Returns the entries of a batch as views of the payload, or null if the payload does not match the header. */
export function decodeEntries(header: BatchHeader, payload: Uint8Array): Uint8Array[] | null {
  if (payload.length !== header.payloadBytes || crc32(payload) !== header.payloadCrc) return null;
  const view = new DataView(payload.buffer, payload.byteOffset, payload.byteLength);
  const entries: Uint8Array[] = [];
  let offset = 0;
  for (let index = 0; index < header.entryCount; index += 1) {
    if (offset + 4 > payload.length) return null;
    const end = offset + 4 + view.getUint32(offset);
    if (end > payload.length) return null;
    entries.push(payload.subarray(offset + 4, end));
    offset = end;
  }
  return offset === payload.length ? entries : null;
}
