// Cuts an upload into requests. A browser spends more time on a request than on a mebibyte, so parts are large. But the
// host ends a request after 30 s, so their size follows the speed of the network.

import type { Part } from './image.ts';

const grainBytes = 512 * 1024;
const targetMs = 4000;

export class PartSizer {
  #limitBytes = grainBytes;

  sent(bytes: number, elapsedMs: number): void {
    this.#limitBytes = Math.max(grainBytes, (bytes * targetMs) / elapsedMs);
  }

  /** A run of zeros becomes a part without bytes, which only marks the progress. */
  *split({ offset, bytes }: Part): Generator<Part> {
    if (bytes instanceof Blob) {
      for (let from = 0; from < bytes.size;) {
        const to = Math.min(
          bytes.size,
          from + Math.ceil(this.#limitBytes / grainBytes) * grainBytes,
        );
        yield { offset: offset + from, bytes: bytes.slice(from, to) };
        from = to;
      }
      return;
    }
    const isZero = (at: number): boolean => isAllZero(bytes.subarray(at, at + grainBytes));
    for (let from = 0; from < bytes.length;) {
      const isHole = isZero(from);
      const end = Math.min(bytes.length, from + this.#limitBytes);
      let to = from + grainBytes;
      while (to < end && isZero(to) === isHole) to += grainBytes;
      yield { offset: offset + from, bytes: bytes.subarray(from, isHole ? from : to) };
      from = to;
    }
  }
}

/** `every` would call a function for each byte. */
function isAllZero(bytes: Uint8Array): boolean {
  for (let at = 0; at < bytes.length; at++) if (bytes[at] !== 0) return false;
  return true;
}
