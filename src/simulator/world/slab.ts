// A slab allocator for short-lived buffers, such as frames and requests in flight: allocating a separate buffer takes
// longer than filling it. No part of a slab is handed out twice, so keeping a buffer is safe; it only keeps its whole
// slab in memory.

const slabBytes = 64 * 1024;
/** Longer buffers are allocated on their own. */
const maxSharedBytes = slabBytes / 4;

let slab = new ArrayBuffer(0);
let used = 0;

/** Returns a buffer of zeros. */
export function allocateFromSlab(length: number): Uint8Array {
  if (length > maxSharedBytes) return new Uint8Array(length);
  if (used + length > slab.byteLength) {
    slab = new ArrayBuffer(slabBytes);
    used = 0;
  }
  const bytes = new Uint8Array(slab, used, length);
  used += (length + 7) & ~7;
  return bytes;
}

/** Copies the chunks into `whole`, one after another. */
export function joinInto(whole: Uint8Array, chunks: readonly Uint8Array[]): Uint8Array {
  let offset = 0;
  for (const chunk of chunks) {
    whole.set(chunk, offset);
    offset += chunk.length;
  }
  return whole;
}
