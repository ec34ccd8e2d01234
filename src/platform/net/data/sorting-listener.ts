// Lets the connections between workers share the port of the storage network. Such a connection begins with one byte that
// names the worker and that no TLS record begins with. The listener reads it and passes the descriptor to that worker,
// before TLS begins: the state of a TLS session cannot move to another thread.

import { createServer, type Server, type Socket } from 'node:net';
import { duplicate } from '../../linux/descriptors.ts';
import { handshakeTimeoutMs } from '../tls-session.ts';

const firstWorkerByte = 0xe0;

export const workerByte = (worker: number): Buffer => Buffer.from([firstWorkerByte + worker]);

export interface SortingEvents {
  tls(socket: Socket): void;
  /** The receiver must close the descriptor. Nothing about the connection is authenticated yet. */
  worker(worker: number, descriptor: number): void;
}

export function createSortingListener(events: SortingEvents): Server {
  return createServer((socket) => {
    const timer = setTimeout(() => socket.destroy(), handshakeTimeoutMs);
    socket.on('error', () => {}); // `close` follows
    socket.once('close', () => clearTimeout(timer));
    socket.once('data', (bytes: Buffer) => {
      clearTimeout(timer);
      const worker = (bytes[0] as number) - firstWorkerByte;
      if (worker >= 0 && bytes.length === 1) return passOn(socket, worker, events);
      socket.pause().unshift(bytes);
      events.tls(socket);
    });
  });
}

/** The caller sends nothing more until the worker has answered, so no byte stays behind in this thread. */
function passOn(socket: Socket, worker: number, events: SortingEvents): void {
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
