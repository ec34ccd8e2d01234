// The Ethernet frame of a probe, and the kernel's filter for it.
//
//   destination (6)  source (6)  [VLAN tag (4)]  0x88b5 (2)  addressee (6)  token (8)  padding
//
// The addressee repeats the destination, which may be the broadcast address.

import { createHash } from 'node:crypto';
import type { ProbeFrame } from '../../ports/hypervisor/probe-ports.ts';

/** IEEE 802's first type for local use. */
const etherType = 0x88b5;
export const frameBytes = 64;
const broadcast = Buffer.alloc(6, 0xff);

/** The MAC address of a host's probes on a bridge: locally administered, and outside the range of guests. */
export function probeAddress(clusterId: string, host: string, bridge: string): Buffer {
  const address = createHash('sha256').update(`${clusterId} ${host} ${bridge}`).digest();
  address[0] = 0x56;
  return address.subarray(0, 6);
}

export interface Envelope {
  readonly from: Buffer;
  readonly to: Buffer;
  readonly isBroadcast: boolean;
  /** The EtherType of the bridge's VLAN tags. */
  readonly tagType: number;
}

export function encodeProbe({ vlan, token, mtu }: ProbeFrame, envelope: Envelope): Buffer {
  const { from, to, isBroadcast, tagType } = envelope;
  const words = vlan === 0 ? [etherType] : [tagType, vlan, etherType];
  const types = Buffer.from(words.flatMap((word) => [word >> 8, word & 0xff]));
  const parts = [isBroadcast ? broadcast : to, from, types, to, Buffer.from(token, 'hex')];
  return Buffer.concat(parts, mtu === undefined ? frameBytes : 12 + types.length + mtu);
}

/** Null for anything but a probe for `own`. */
export function decodeProbe(frame: Buffer, own: Buffer, tagType: number): ProbeFrame | null {
  if (frame.length < 32) return null;
  const isTagged = frame.readUInt16BE(12) === tagType;
  const at = isTagged ? 18 : 14;
  if (frame.readUInt16BE(at - 2) !== etherType || own.compare(frame, at, at + 6) !== 0) return null;
  const vlan = isTagged ? frame.readUInt16BE(14) & 0xfff : 0;
  return { vlan, token: frame.toString('hex', at + 6, at + 14) };
}

type Instruction = readonly [code: number, registers: number, offset: number, value: number];

/** An eBPF socket filter that passes the probes for `own` which entered the bridge through one of these interfaces. So a
 * guest of this host can neither fill the queue nor deliver a probe that it got by another way. The kernel keeps a VLAN
 * tag beside the frame, so the offsets are those of an untagged one. */
export function probeFilter(own: Buffer, uplinkIndexes: readonly number[]): Buffer {
  const drop: Instruction[] = [
    [0xb7, 0, 0, 0], // r0 = 0
    [0x95, 0, 0, 0], // exit
  ];
  const expectWord = (at: number, word: number): Instruction[] => [
    [0x28, 0, 0, at], // r0 = the 16 bits at this offset
    [0x15, 0, drop.length, word], // if r0 == word, skip
    ...drop,
  ];
  const program: Instruction[] = [
    [0xbf, 0x16, 0, 0], // r6 = r1, the packet
    [0x61, 0x60, 36, 0], // r0 = its ingress_ifindex
    ...uplinkIndexes.map(
      (index, n): Instruction => [0x15, 0, uplinkIndexes.length - 1 - n + drop.length, index],
    ),
    ...drop,
    ...expectWord(12, etherType),
    ...[0, 2, 4].flatMap((at) => expectWord(14 + at, own.readUInt16BE(at))),
    [0xb7, 0, 0, frameBytes - 4], // keep this much, and leave room for the tag
    [0x95, 0, 0, 0],
  ];
  const bytes = Buffer.alloc(program.length * 8);
  for (const [n, [code, registers, offset, value]] of program.entries()) {
    bytes.set([code, registers], n * 8);
    bytes.writeInt16LE(offset, n * 8 + 2);
    bytes.writeInt32LE(value, n * 8 + 4);
  }
  return bytes;
}
