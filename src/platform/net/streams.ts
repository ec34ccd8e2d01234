// The `Streams` port on Unix sockets. A socket file is accessible only to its owner, from its creation on.
// Writes made in one turn of the event loop go out in one system call.

import { closeSync, lstatSync, unlinkSync, writeSync } from 'node:fs';
import { createConnection, createServer, type Server, Socket } from 'node:net';
import { attempt } from 'es-toolkit/util';
import { HoldfastError } from '../../model/errors.ts';
import type { Listener, Stream, Streams } from '../../ports/streams.ts';
import { bindPrivateSocket, descriptorOf, duplicate } from '../linux/descriptors.ts';
import { answers } from '../linux/socket-probe.ts';
import { readSocket } from './socket-input.ts';
import { SocketOutput } from './socket-output.ts';

/** Length of the path in `sockaddr_un` on Linux, without the final zero. */
export const maxSocketPathBytes = 107;

/** Limit for connections that wait to be accepted: with this many at once, a guest is kept from its disk for a moment
 * only. The kernel does not keep more than `net.core.somaxconn`, which usually is this number. */
const backlog = 4096;

const servers = new WeakMap<Listener, Server>();
const socketsOfStreams = new WeakMap<Stream, Socket>();

/** Closing a listener ends accepting; the streams that it accepted stay with their owners. */
export function createStreams(): Streams {
  return {
    async listen(path, onStream) {
      if (Buffer.byteLength(path) > maxSocketPathBytes) {
        const limit = `longer than the ${maxSocketPathBytes} bytes of a Unix socket's path`;
        throw new HoldfastError('bad-request', `${path} is ${limit}; choose a shorter runDir`);
      }
      await removeStale(path);
      const server = createServer((socket) => onStream(makeStream(socket)));
      await bindPrivately(server, path);
      return makeListener(server, path);
    },
    detach,
    adopt(sockets, path, onStream) {
      const [fd, ...others] = sockets as [number, ...number[]];
      const server = createServer((socket) => onStream(makeStream(socket)));
      server.on('error', () => {}).listen({ fd }, backlog);
      return {
        listener: makeListener(server, path),
        streams: others.map((one) => makeStream(new Socket({ fd: one }))),
      };
    },
    connect: (path) =>
      new Promise((resolve, reject) => {
        const socket = createConnection(path, () => resolve(makeStream(socket)));
        socket.once('error', (cause) => {
          const text = `Cannot connect to ${path}: ${cause.message}`;
          reject(new HoldfastError('disk-error', text, { cause }));
        });
      }),
  };
}

function makeListener(server: Server, path: string): Listener {
  const listener = {
    // Does not wait for the streams, which may live on.
    async close() {
      if (!server.listening) return;
      attempt(() => unlinkSync(path)); // somebody has removed it, or the next listener will
      server.close();
    },
  };
  servers.set(listener, server);
  return listener;
}

/** Returns second descriptors, the listener's first. They keep the sockets open when this thread closes its own. */
function detach(listener: Listener, streams: readonly Stream[]): number[] | null {
  const server = servers.get(listener) as Server;
  const sockets = streams.map((stream) => socketsOfStreams.get(stream) as Socket);
  if (streams.some(({ unsentBytes }) => unsentBytes > 0)) return null;
  if (sockets.some((one) => one.readableLength > 0 || one.readableEnded)) return null;
  const descriptors: number[] = [];
  try {
    for (const one of [server, ...sockets]) descriptors.push(duplicate(descriptorOf(one) ?? -1));
  } catch {
    for (const descriptor of descriptors) closeSync(descriptor);
    return null;
  }
  for (const socket of sockets) socket.destroy();
  server.close();
  return descriptors;
}

async function bindPrivately(server: Server, path: string): Promise<void> {
  try {
    const fd = bindPrivateSocket(path);
    await new Promise<void>((resolve, reject) => {
      server.once('error', reject);
      server.listen({ fd }, backlog, resolve);
    });
    server.on('error', () => {}); // of single connections that could not be accepted
  } catch (cause) {
    const text = `Cannot listen on ${path}: ${(cause as Error).message}`;
    throw new HoldfastError('disk-error', text, { cause });
  }
}

/** Removes the socket of a process that was killed. Never removes a file or a socket that answers. */
async function removeStale(path: string): Promise<void> {
  const stats = lstatSync(path, { throwIfNoEntry: false });
  if (stats === undefined) return;
  if (!stats.isSocket()) {
    throw new HoldfastError('conflict', `${path} exists and is not a socket`);
  }
  if (await answers(path))
    throw new HoldfastError('conflict', `${path} is served by another process`);
  try {
    unlinkSync(path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
  }
}

const nothing = new Uint8Array(0);

/** On a Unix socket whose peer has closed, even an empty write fails. */
function isPeerGone(socket: Socket): boolean {
  const fd = descriptorOf(socket);
  if (fd === undefined) return true;
  // Once this side has ended, the write fails in any case.
  if (socket.writableEnded) return false;
  try {
    writeSync(fd, nothing);
    return false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPIPE';
  }
}

function makeStream(socket: Socket): Stream {
  const output = new SocketOutput(socket);
  socket.on('error', () => {}); // `close` follows
  const stream: Stream = {
    write: (chunks, written) => output.write(chunks, written),
    get unsentBytes() {
      return output.unsentBytes;
    },
    pause: () => void socket.pause(),
    resume: () => void socket.resume(),
    isPeerGone: () => isPeerGone(socket),
    end() {
      output.flush();
      socket.end();
    },
    destroy: () => void socket.destroy(),
    handle(events) {
      readSocket(socket, events);
      output.onDrained = () => events.drained();
      socket.on('close', () => events.closed());
    },
  };
  socketsOfStreams.set(stream, socket);
  return stream;
}
