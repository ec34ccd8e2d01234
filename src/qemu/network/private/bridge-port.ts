// A tap of the daemon's own on a private bridge. The rules that keep guests from the host apply to it too.

import { randomBytes } from 'node:crypto';
import { OwnTap } from '../../../platform/linux/tap.ts';
import type { BridgePort } from '../../../ports/private-bridges.ts';
import { attachTap } from '../taps.ts';

/** Enough for the headers of Ethernet, IP and TCP. */
const headBytes = 128;
/** A guest that floods its network must not hold up the daemon. The kernel drops what the queue cannot take. */
const framesAtOnce = 128;

export async function openBridgePort(bridge: string): Promise<BridgePort> {
  const name = `hfprobe${randomBytes(4).toString('hex')}`;
  const tap = await OwnTap.create(name);
  await attachTap({ name, bridge }).catch(async (error: unknown) => {
    await tap.close();
    throw error;
  });
  return {
    send: (frame) => tap.write(Buffer.from(frame)),
    receive() {
      const frames: Uint8Array[] = [];
      while (frames.length < framesAtOnce) {
        const head = Buffer.alloc(headBytes);
        const length = tap.read(head);
        if (length === 0) break;
        frames.push(head.subarray(0, length));
      }
      return frames;
    },
    close: () => void tap.close().catch(() => undefined),
  };
}
