// Finds out whether a pipe or a socket still has a reader, without writing to it. It uses poll(2), for which Node has
// no call.

import koffi from 'koffi';

const poll = koffi.load('libc.so.6').func('int poll(void *fds, ulong count, int timeout)');
/** POLLERR | POLLHUP: reported without being asked for. */
const isGone = 0x8 | 0x10;

export function hasReader(descriptor: number): boolean {
  // struct pollfd: int fd, short events, short revents
  const asked = Buffer.alloc(8);
  asked.writeInt32LE(descriptor);
  poll(asked, 1, 0);
  return (asked.readInt16LE(6) & isGone) === 0;
}
