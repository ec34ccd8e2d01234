// The local user at the other end of a TCP connection on IPv4's loopback, from the kernel's tables of sockets.

import { readFile } from 'node:fs/promises';
import type { Socket } from 'node:net';

/** The prefix of an IPv4 address in an IPv6 socket, as the table shows it. */
const mapped = '0000000000000000FFFF0000';
const established = '01';

/** Null: the kernel names nobody. That is so once the other end is closed, because the table then shows root as its owner. */
export async function peerUid(socket: Socket): Promise<number | null> {
  const peer = endOf(socket.remoteAddress, socket.remotePort);
  const own = endOf(socket.localAddress, socket.localPort);
  const read = (file: string): Promise<string> => readFile(file, 'latin1').catch(() => '');
  const tables = await Promise.all(['/proc/net/tcp', '/proc/net/tcp6'].map(read));
  for (const line of tables.join('').replaceAll(mapped, '').split('\n')) {
    const [, local, remote, state, , , , uid, , inode] = line.trim().split(/\s+/);
    if (local === peer && remote === own && state === established && inode !== '0')
      return Number(uid);
  }
  return null;
}

/** As a little-endian kernel writes it: 127.0.0.1:5900 is `0100007F:170C`. */
function endOf(address = '', port = 0): string {
  const bytes = Buffer.from(address.split('.').map(Number).toReversed());
  return `${bytes.toString('hex')}:${port.toString(16).padStart(4, '0')}`.toUpperCase();
}
