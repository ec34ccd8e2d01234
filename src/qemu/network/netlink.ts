// Receives the notifications that the kernel sends to a netlink group. Node has no netlink sockets.

import koffi from 'koffi';

export const libc = koffi.load('libc.so.6');
export const socket = libc.func('int socket(int domain, int type, int protocol)');
const bind = libc.func('int bind(int fd, const void *address, uint32_t length)');
const setsockopt = libc.func(
  'int setsockopt(int fd, int level, int name, void *value, uint length)',
);
const recv = libc.func('long recv(int fd, void *buffer, size_t length, int flags)');
export const close = libc.func('int close(int fd)');

const AF_NETLINK = 16;
export const rawNonblockCloexec = 3 | 0o4000 | 0o2000000;
const SOL_SOCKET = 1;
const SO_RCVBUFFORCE = 33;

/** RTNLGRP_LINK and NFNLGRP_NFTABLES, with their protocols. */
const groups = { links: [0, 1], nftables: [12, 7] } as const;

const datagram = Buffer.alloc(64 * 1024);

export class NetlinkGroup {
  readonly #fd: number;

  private constructor(fd: number) {
    this.#fd = fd;
  }

  /** Null if that is not allowed. In a user namespace the queue keeps its default size. */
  static join(name: keyof typeof groups, queueBytes?: number): NetlinkGroup | null {
    const [protocol, group] = groups[name];
    const fd = socket(AF_NETLINK, rawNonblockCloexec, protocol) as number;
    if (fd < 0) return null;
    if (queueBytes !== undefined)
      setsockopt(fd, SOL_SOCKET, SO_RCVBUFFORCE, Int32Array.of(queueBytes), 4);
    const address = Buffer.alloc(12);
    address.writeUInt16LE(AF_NETLINK, 0);
    address.writeUInt32LE(1 << (group - 1), 8);
    if (bind(fd, address, address.length) === 0) return new NetlinkGroup(fd);
    close(fd);
    return null;
  }

  /** Passes on the queued datagrams, each valid only during the call. Returns false if some were lost. */
  drain(onDatagram: (bytes: Buffer) => void): boolean {
    for (let isComplete = true; ;) {
      const length = Number(recv(this.#fd, datagram, datagram.length, 0));
      if (length >= 0) onDatagram(datagram.subarray(0, length));
      else if (koffi.errno() === koffi.os.errno.ENOBUFS) isComplete = false;
      else return isComplete && koffi.errno() === koffi.os.errno.EAGAIN;
    }
  }
}
