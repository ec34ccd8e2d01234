// Lets the connections between workers share the port of the storage network. Such a connection begins with one byte that
// names the worker and that no TLS record begins with. The listener reads it and passes the descriptor to that worker,
// before TLS begins: the state of a TLS session cannot move to another thread. The channels of migrations share the port in
// the same way.

import { createServer, type Server, type Socket } from 'node:net';
import { duplicate } from '../../linux/descriptors.ts';
import { handshakeTimeoutMs } from '../tls-session.ts';

const firstWorkerByte = 0xe0;
const channelByte = 0xdf;
export const channelTokenBytes = 32;

export const channelHello = (token: string): Buffer =>
  Buffer.concat([Buffer.from([channelByte]), Buffer.from(token, 'hex')]);

export const workerByte = (worker: number): Buffer => Buffer.from([firstWorkerByte + worker]);

export interface SortingEvents {
  tls(socket: Socket): void;
  /** The receiver must close the descriptor. Nothing about the connection is authenticated yet. */
  readonly worker: ((worker: number, descriptor: number) => void) | undefined;
  readonly channel: ((token: string, socket: Socket) => void) | undefined;
}

export function createSortingListener(events: SortingEvents): Server {
  return createServer((socket) => {
    const timer = setTimeout(() => socket.destroy(), handshakeTimeoutMs);
    socket.on('error', () => {}); // `close` follows
    socket.once('close', () => clearTimeout(timer));
    const sort = (bytes: Buffer): void => {
      const channel = bytes[0] === channelByte ? events.channel : undefined;
      if (channel && bytes.length <= channelTokenBytes) {
        return void socket.once('data', (more: Buffer) => sort(Buffer.concat([bytes, more])));
      }
      clearTimeout(timer);
      if (channel) return channel(bytes.toString('hex', 1), socket);
      const worker = (bytes[0] as number) - firstWorkerByte;
      if (worker >= 0 && bytes.length === 1) return passOn(socket, worker, events);
      socket.pause().unshift(bytes);
      events.tls(socket);
    };
    socket.once('data', sort);
  });
}

/** The caller sends nothing more until the worker has answered, so no byte stays behind in this thread. */
function passOn(socket: Socket, worker: number, events: SortingEvents): void {
  if (events.worker === undefined) return void socket.destroy();
  let descriptor: number;
  try {
    descriptor = duplicate((socket as unknown as { _handle: { fd: number } })._handle.fd);
  } catch {
    return; // out of descriptors: the caller falls back to the control thread's session
  } finally {
    socket.destroy();
  }
  events.worker(worker, descriptor);
}
