// Length-prefixed frames (u32, big-endian) on a byte stream. Disk data is received straight into the pooled buffer of
// its frame, and is sent from where it lies.

import type { Writable } from 'node:stream';
import { releaseBuffer, takeBuffer } from '../../ports/buffers.ts';
import { atEndOfTurn } from '../turn.ts';

const lengthBytes = 4;
/** The most that one TLS record holds, and so the most that arrives at once. */
const recordBytes = 16 * 1024;
/** Shorter frames are cut from a slab, no part of which is used twice. */
const minPooledBytes = 2048;
const slabBytes = 64 * 1024;

export class FrameReader {
  readonly #maxFrameBytes: number;
  readonly #scratch = new Uint8Array(recordBytes);
  #slab = new Uint8Array(0);
  #slabUsed = 0;
  #length = 0;
  #lengthFilled = 0;
  #frame: Uint8Array | null = null;
  #frameFilled = 0;
  /** The next bytes arrive in their place in the frame. */
  #isDirect = false;

  constructor(maxFrameBytes: number) {
    this.#maxFrameBytes = maxFrameBytes;
  }

  /** Where the bytes of the next `push` must have been received, if this is called. */
  space(): Uint8Array {
    const frame = this.#frame;
    this.#isDirect = frame !== null && frame.length - this.#frameFilled >= recordBytes;
    return frame !== null && this.#isDirect ? frame.subarray(this.#frameFilled) : this.#scratch;
  }

  /** Passes each frame that is now complete; stops as soon as `onFrame` returns false. Returns false
   * if the stream announces a frame that is longer than allowed. */
  push(bytes: Uint8Array, onFrame: (frame: Uint8Array) => boolean): boolean {
    let at = 0;
    while (at < bytes.length) {
      if (this.#frame === null) {
        for (; this.#lengthFilled < lengthBytes; this.#lengthFilled += 1, at += 1) {
          if (at === bytes.length) return true;
          this.#length = this.#length * 256 + (bytes[at] as number);
        }
        if (this.#length > this.#maxFrameBytes) return false;
        this.#frame = this.#allocate(this.#length);
        this.#frameFilled = this.#length = this.#lengthFilled = 0;
      }
      const frame = this.#frame;
      const count = Math.min(frame.length - this.#frameFilled, bytes.length - at);
      if (!this.#isDirect) frame.set(bytes.subarray(at, at + count), this.#frameFilled);
      this.#isDirect = false;
      this.#frameFilled += count;
      at += count;
      if (this.#frameFilled < frame.length) return true;
      this.#frame = null;
      if (!onFrame(frame)) return true;
    }
    return true;
  }

  #allocate(length: number): Uint8Array {
    if (length >= minPooledBytes) return takeBuffer(length);
    if (this.#slabUsed + length > this.#slab.length) {
      this.#slab = new Uint8Array(slabBytes);
      this.#slabUsed = 0;
    }
    this.#slabUsed += length;
    return this.#slab.subarray(this.#slabUsed - length, this.#slabUsed);
  }
}

/** Pieces are joined into buffers of at most this size. A longer piece is written by itself. */
const maxJoinedBytes = 512 * 1024;

interface Piece {
  readonly bytes: Uint8Array;
  /** The frame's length, which is written before its first piece; -1 for its further pieces. */
  readonly prefix: number;
}

/**
 * Gathers the frames of one turn of the event loop into one write to the system. The stream gets one buffer at a time:
 * TLS encrypts a single buffer where it lies, but allocates memory to join several.
 */
export class FrameWriter {
  readonly #stream: Writable;
  readonly #onWritten: () => void;
  #pieces: Piece[] = [];
  #bytes = 0;
  /** A write is in progress or scheduled. */
  #isBusy = false;

  /** `onWritten` is called whenever `pendingBytes` has fallen. */
  constructor(stream: Writable, onWritten: () => void) {
    this.#stream = stream;
    this.#onWritten = onWritten;
  }

  /** Bytes that the system has not taken yet. */
  get pendingBytes(): number {
    return this.#bytes;
  }

  /** The chunks must not be changed afterwards. Each is released when it is no longer needed. */
  write(chunks: readonly Uint8Array[]): void {
    let prefix = 0;
    for (const chunk of chunks) prefix += chunk.length;
    for (const bytes of chunks) {
      this.#pieces.push({ bytes, prefix });
      this.#bytes += bytes.length + (prefix < 0 ? 0 : lengthBytes);
      prefix = -1;
    }
    if (this.#isBusy) return;
    this.#isBusy = true;
    atEndOfTurn(this.#flush);
  }

  readonly #flush = (): void => {
    if (this.#stream.destroyed || this.#stream.writableEnded) this.#pieces = [];
    this.#isBusy = this.#pieces.length > 0;
    if (!this.#isBusy) return;
    const bytes = this.#nextBuffer();
    this.#stream.write(bytes, (error) => {
      this.#bytes -= bytes.length;
      if (!error) releaseBuffer(bytes);
      this.#onWritten();
      this.#flush();
    });
  };

  #nextBuffer(): Uint8Array {
    const pieces = this.#pieces;
    let count = 0;
    let length = 0;
    for (const { bytes, prefix } of pieces) {
      if (count > 0 && length + bytes.length > maxJoinedBytes) break;
      length += bytes.length + (prefix < 0 ? 0 : lengthBytes);
      count += 1;
    }
    const taken = pieces.splice(0, count);
    const first = taken[0] as Piece;
    if (count === 1 && first.prefix < 0) return first.bytes;
    const joined = takeBuffer(length);
    let at = 0;
    for (const { bytes, prefix } of taken) {
      if (prefix >= 0) for (let shift = 24; shift >= 0; shift -= 8) joined[at++] = prefix >>> shift;
      joined.set(bytes, at);
      at += bytes.length;
      releaseBuffer(bytes);
    }
    return joined;
  }
}
