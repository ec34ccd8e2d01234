// Reads a socket into memory that the reader chooses. By default Node allocates a buffer for each read. Its `onread`
// option avoids that, but cannot be given for a socket that a server has accepted. So this sets the fields that the
// option sets; if a release of Node lacks them, the reader gets ordinary chunks.

import type { Socket } from 'node:net';
import type { StreamEvents } from '../../ports/streams.ts';

interface Internals {
  _handle?: { useUserBuffer?: (buffer: Uint8Array) => void } | null;
  [field: symbol]: unknown;
}

/**
 * The same bytes as a plain Uint8Array, which the code behind the ports expects. A Buffer behaves differently: its
 * `slice` does not copy, and the memory around it belongs to others.
 */
function plainBytes(bytes: Buffer): Uint8Array {
  return new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

/** Starts reading. See `StreamEvents` for the reader's side. */
export function readSocket(socket: Socket, reader: Pick<StreamEvents, 'data' | 'space'>): void {
  socket.on('data', (bytes: Buffer) => reader.data(plainBytes(bytes)));
  const space = reader.space?.bind(reader);
  const internals = socket as unknown as Internals;
  const symbols = Object.getOwnPropertySymbols(socket);
  const [buffer, onRead, nextBuffer] = ['kBuffer', 'kBufferCb', 'kBufferGen'].map((name) =>
    symbols.find(({ description }) => description === name),
  );
  if (buffer === undefined || onRead === undefined || nextBuffer === undefined) return;
  // Bytes that have arrived already would be overtaken.
  if (space === undefined || socket.readableLength > 0) return;
  if (internals._handle?.useUserBuffer === undefined) return;
  let target = space();
  // After each read, Node checks whether the buffer in this field is detached, and that check throws for shared memory.
  // So the field only reports `true`, and the buffer is kept in `target`.
  Object.defineProperty(socket, buffer, {
    get: () => true,
    set(next: Uint8Array) {
      target = next;
    },
  });
  internals[nextBuffer] = space;
  internals[onRead] = (length: number) =>
    reader.data(length === target.length ? target : target.subarray(0, length));
  internals._handle.useUserBuffer(target);
}
