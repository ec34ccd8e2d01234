// Loads block-crc.c, which scripts/bundle.mjs compiles beside the program if the machine has gcc. It takes 0.1 ms for
// the blocks of 1 MiB, and `zlib.crc32` 0.32 ms, on the path of every read and write of a guest.

import { fileURLToPath } from 'node:url';
import { crc32 } from 'node:zlib';
import koffi from 'koffi';
import type { BlockCrcs } from '../../ports/disk.ts';

const blockBytes = 4096;
const shipped = fileURLToPath(new URL('./block-crc.so', import.meta.url));

/** Undefined if the library is missing, does not suit this processor, or disagrees with zlib. */
export function loadBlockCrcs(library = shipped): BlockCrcs | undefined {
  try {
    const loaded = koffi.load(library);
    if (loaded.func('int is_supported()')() === 0) return undefined;
    const native = loaded.func('void crc32_blocks(const void *bytes, void *sums, uint32_t count)');
    const blockCrcs: BlockCrcs = (bytes, sums) => {
      native(bytes, sums, Math.min(sums.length, Math.floor(bytes.length / blockBytes)));
    };
    const sample = new Uint8Array(blockBytes).map((_, at) => at % 251);
    const sums = new Uint32Array(1);
    blockCrcs(sample, sums);
    return sums[0] === crc32(sample) ? blockCrcs : undefined;
  } catch {
    return undefined;
  }
}
