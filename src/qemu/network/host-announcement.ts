// Tells the switches where the host's own addresses on a bridge are, among them the cluster address. When a bond changes
// its port, Linux announces the addresses of the bond and of its VLAN interfaces, but not those on a bridge above it.

import { networkInterfaces } from 'node:os';
import { valueOr } from '../../model/primitives/value-or.ts';
import type { Link } from './links.ts';
import { close, libc, rawNonblockCloexec, socket } from './netlink.ts';

const sendto = libc.func(
  'long sendto(int fd, const void *bytes, size_t length, int flags, const void *to, uint32_t size)',
);

const AF_PACKET = 17;
const rarpType = 0x8035;

/** The RARP request (RFC 903) with which QEMU announces a guest. Switches learn from it, and no machine acts on it. */
function rarpFrame(mac: string): Buffer {
  const own = mac.replaceAll(':', '');
  const header = `ffffffffffff${own}${rarpType.toString(16)}`;
  return Buffer.from(`${header}0001080006040003${own}00000000${own}`.padEnd(120, '0'), 'hex');
}

function broadcast({ index, address }: Link): void {
  const fd = socket(AF_PACKET, rawNonblockCloexec, 0) as number;
  if (fd < 0) return;
  const to = Buffer.alloc(20);
  to.writeUInt16LE(AF_PACKET, 0);
  to.writeUInt16BE(rarpType, 2);
  to.writeInt32LE(index, 4);
  const frame = rarpFrame(address);
  sendto(fd, frame, frame.length, 0, to, to.length);
  close(fd);
}

function namesWithAddresses(): string[] {
  const interfaces = valueOr(networkInterfaces, {}); // the daemon may be short of descriptors
  // An address with a label, such as br0:1, is listed under that label.
  return Object.keys(interfaces).map((label) => label.replace(/:.*/, ''));
}

/** Sends one frame from each of these bridges and from each VLAN interface on them, if it has an IP address. Never throws. */
export function announceHost(bridges: ReadonlySet<string>, links: ReadonlyMap<string, Link>): void {
  for (const name of new Set(namesWithAddresses())) {
    const link = links.get(name);
    if (link !== undefined && bridges.has((link.kind === 'vlan' && link.lower) || name))
      broadcast(link);
  }
}
