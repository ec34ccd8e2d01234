// CRC-32 (IEEE 802.3, as in zlib). It detects torn and damaged bytes, not tampering.

import CRC32 from 'crc-32';

/** The checksum of `bytes`, continuing from `previous` (the checksum of what stands before them). */
export function crc32(bytes: Uint8Array, previous = 0): number {
  return CRC32.buf(bytes, previous) >>> 0;
}
