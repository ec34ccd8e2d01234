// The NBD client on a Unix socket. Unlike the `Streams` port it sends at once, so that the server works while the caller
// computes.

import { connect, type Socket } from 'node:net';
import { NbdClient, type NbdOptions } from '../../ports/nbd/client.ts';
import type { StreamEvents } from '../../ports/streams.ts';
import { readSocket } from './socket-input.ts';

/** The signal closes the connection. */
export function connectNbd(
  path: string,
  options: NbdOptions,
  signal?: AbortSignal,
  tune?: (socket: Socket) => void,
): Promise<NbdClient> {
  signal?.throwIfAborted();
  const socket = connect(path);
  if (tune !== undefined) socket.once('connect', () => tune(socket));
  const stream = {
    write(chunks: readonly Uint8Array[]) {
      for (const chunk of chunks) socket.write(chunk);
      return true;
    },
    destroy: () => void socket.destroy(),
    handle: (events: StreamEvents) => readSocket(socket, events),
  };
  const client = new NbdClient(stream, options);
  const close = (): void => {
    signal?.removeEventListener('abort', close);
    client.close();
  };
  signal?.addEventListener('abort', close);
  socket.on('error', ({ message }) => client.close(`was closed: ${message}`)).on('close', close);
  return client.ready;
}
