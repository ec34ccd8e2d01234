// How many bytes of a stream may be under way on a link or at a drive, while some guest flushes small writes there. Such a flush
// waits behind all of them, so the window is as small as still keeps the link or the drive busy. As in TCP Vegas, it follows
// the delay. docs/internals/protocols/disk.md, "Streams beside flushed writes".

import { inBlocks, limits } from '../../model/limits.ts';

/** From 64 KiB on, a write belongs to a *stream*. */
export const isLarge = (bytes: number): boolean => bytes >= limits.regionBytes / 16;
/** The smallest window, and the most that one write in it carries: 256 KiB. */
export const sliceBytes = (): number => inBlocks(limits.regionBytes / 4);

/** A window grows while it takes less than so many times as long as the smallest one does. */
const maxSlowdown = 2;
/** A window changes by this part of the bytes that have passed it. */
const step = 1 / 8;
/** By this part the least time follows a longer one, which the smallest window has taken. */
const drift = 1 / 16;

export class StreamWindow {
  bytes = sliceBytes();
  readonly #maxBytes: number;
  /** It rises from 0, because the first bytes may have been sent before the window became narrow. */
  #leastMs = 0;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  /** `isFull`: more bytes were waiting. */
  took(bytes: number, ms: number, isFull: boolean): void {
    if (ms < this.#leastMs) this.#leastMs = ms;
    // Only the smallest window shows that the link or the drive has become slower, because a larger one has its own queue.
    else if (this.bytes === sliceBytes()) this.#leastMs += drift * (ms - this.#leastMs);
    const direction = ms > maxSlowdown * this.#leastMs ? -1 : Number(isFull);
    const wanted = this.bytes + direction * step * bytes;
    this.bytes = Math.max(sliceBytes(), Math.min(this.#maxBytes, wanted));
  }
}
