// Enlarges a socket's send buffer, which Node cannot do for a stream. With the default of 208 KiB, a sender that computes
// between its writes leaves the receiver idle, and both make a system call for each small piece.

import type { Socket } from 'node:net';
import koffi from 'koffi';

const SOL_SOCKET = 1;
const SO_SNDBUF = 7;
/** It needs CAP_NET_ADMIN, and ignores the limit `net.core.wmem_max`. */
const SO_SNDBUFFORCE = 32;

const setsockopt = koffi
  .load('libc.so.6')
  .func('int setsockopt(int fd, int level, int name, void *value, uint length)');

/** As far as the system allows. */
export function enlargeSendBuffer(socket: Socket, bytes: number): void {
  const { fd = -1 } = (socket as { _handle?: { fd?: number } })._handle ?? {};
  const value = Int32Array.of(bytes);
  for (const name of [SO_SNDBUFFORCE, SO_SNDBUF]) {
    if (setsockopt(fd, SOL_SOCKET, name, value, value.byteLength) === 0) return;
  }
}
