// Gathers what is written to a socket in one turn of the event loop into one system call. Short chunks are joined,
// because Node spends more on each chunk than copying it costs.

import { writeSync } from 'node:fs';
import type { Socket } from 'node:net';
import { releaseBuffer, takeBuffer } from '../../ports/buffers.ts';
import { descriptorOf } from '../linux/descriptors.ts';
import { enlargeSendBuffer } from '../linux/send-buffer.ts';
import { atEndOfTurn } from '../turn.ts';

/** A longer chunk is written from where it lies. */
const maxJoinedBytes = 16 * 1024;
/** From this much on, the writer is told to wait. */
const highWaterBytes = 256 * 1024;
/** For a socket that gets long chunks. Linux doubles this, so one system call takes the reply to a read of 1 MiB. */
const sendBufferBytes = 1024 * 1024;

export class SocketOutput {
  onDrained: () => void = () => {};
  /** Bytes that the system has not taken yet. */
  unsentBytes = 0;
  readonly #socket: Socket;
  #chunks: Uint8Array[] = [];
  #callbacks: (() => void)[] = [];
  #needsDrain = false;
  #isEnlarged = false;

  constructor(socket: Socket) {
    this.#socket = socket;
  }

  /** See `Stream.write`. */
  write(chunks: readonly Uint8Array[], written?: () => void): boolean {
    if (this.#socket.destroyed || this.#socket.writableEnded) return true;
    if (this.#chunks.length === 0) atEndOfTurn(this.flush);
    for (const chunk of chunks) {
      this.#chunks.push(chunk);
      this.unsentBytes += chunk.length;
    }
    if (written !== undefined) this.#callbacks.push(written);
    this.#needsDrain ||= this.unsentBytes >= highWaterBytes;
    return !this.#needsDrain;
  }

  readonly flush = (): void => {
    const socket = this.#socket;
    const chunks = this.#chunks;
    const callbacks = this.#callbacks;
    this.#chunks = [];
    this.#callbacks = [];
    if (chunks.length === 0 || socket.destroyed || socket.writableEnded) return;
    const joined: Uint8Array[] = [];
    const pieces = joinShort(chunks, joined);
    let bytes = 0;
    for (const piece of pieces) bytes += piece.length;
    if (bytes >= highWaterBytes && !this.#isEnlarged) {
      this.#isEnlarged = true;
      enlargeSendBuffer(socket, sendBufferBytes);
    }
    const sent = (error?: Error | null): void => {
      this.unsentBytes -= bytes;
      if (error || socket.destroyed) return;
      for (const buffer of joined) releaseBuffer(buffer);
      for (const written of callbacks) written();
      if (!this.#needsDrain || this.unsentBytes > 0) return;
      this.#needsDrain = false;
      this.onDrained();
    };
    const last = pieces.pop() as Uint8Array;
    const isAlone = pieces.length === 0 && bytes <= maxJoinedBytes && this.unsentBytes === bytes;
    const taken = isAlone ? writeDirectly(socket, last) : 0;
    if (taken === bytes) return sent();
    if (pieces.length > 0) socket.cork();
    for (const piece of pieces) socket.write(piece);
    socket.write(taken === 0 ? last : last.subarray(taken), sent);
    if (pieces.length > 0) socket.uncork();
  };
}

/** Bypasses Node's stream, which costs more than the system call. Returns the number of bytes that the system has
 * taken. The stream gets the rest, and reports errors. */
function writeDirectly(socket: Socket, bytes: Uint8Array): number {
  try {
    return writeSync(descriptorOf(socket) ?? -1, bytes);
  } catch {
    return 0;
  }
}

/** Replaces each run of short chunks by a pooled buffer, which is also added to `joined`. */
function joinShort(chunks: readonly Uint8Array[], joined: Uint8Array[]): Uint8Array[] {
  const pieces: Uint8Array[] = [];
  for (let from = 0; from < chunks.length;) {
    let to = from;
    let length = 0;
    for (; to < chunks.length && length < highWaterBytes; to += 1) {
      const chunk = chunks[to] as Uint8Array;
      if (chunk.length > maxJoinedBytes) break;
      length += chunk.length;
    }
    if (to - from < 2) {
      pieces.push(chunks[from] as Uint8Array);
      from += 1;
      continue;
    }
    const buffer = takeBuffer(length);
    for (let at = 0; from < to; from += 1) {
      const chunk = chunks[from] as Uint8Array;
      buffer.set(chunk, at);
      at += chunk.length;
    }
    joined.push(buffer);
    pieces.push(buffer);
  }
  return pieces;
}
