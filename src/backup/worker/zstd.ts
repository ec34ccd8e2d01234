// Zstandard from the system's libzstd. Node's own cannot write into a given buffer.

import koffi from 'koffi';
import { HoldfastError } from '../../model/errors.ts';

const level = 1;

function load() {
  try {
    const library = koffi.load('libzstd.so.1');
    const buffers = 'void *context, void *to, size_t capacity, const void *from, size_t bytes';
    return {
      // Errors are small negative numbers.
      compress: library.func(`int64_t ZSTD_compressCCtx(${buffers}, int level)`),
      decompress: library.func(`int64_t ZSTD_decompressDCtx(${buffers})`),
      compressor: library.func('void *ZSTD_createCCtx()')() as unknown,
      decompressor: library.func('void *ZSTD_createDCtx()')() as unknown,
    };
  } catch (cause) {
    const hint = 'As root, run: apt-get install libzstd1';
    throw new HoldfastError('repository-unusable', 'libzstd cannot be loaded', { cause, hint });
  }
}

let zstd: ReturnType<typeof load> | undefined;

/** Returns the length of the frame in `to`; null if it does not fit. */
export function compress(from: Buffer, to: Buffer): number | null {
  zstd ??= load();
  const length = Number(zstd.compress(zstd.compressor, to, to.length, from, from.length, level));
  return length < 0 ? null : length;
}

/** Whether the frame is valid, and fills `to` exactly. */
export function decompress(from: Buffer, to: Buffer): boolean {
  zstd ??= load();
  return Number(zstd.decompress(zstd.decompressor, to, to.length, from, from.length)) === to.length;
}
