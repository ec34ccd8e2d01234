// A copy of a large disk that is made anew: all of its regions are marked, and neither its host nor the writer may
// stand still over them. Both have leases to renew, for all VMs.

import { expect, it } from 'vitest';
import { componentId, hostId, storeId } from '../../../../src/model/ids.ts';
import { limits, timings } from '../../../../src/model/limits.ts';
import { encodeFrame } from '../../../../src/peer/frame.ts';
import type { Peer } from '../../../../src/peer/peer.ts';
import type { DiskFile } from '../../../../src/ports/disk.ts';
import { decodeRegions, encodeRegions } from '../../../../src/storage/block/messages.ts';
import { PieceMap } from '../../../../src/storage/block/piece-map.ts';
import { Mirror } from '../../../../src/storage/mirror/mirror.ts';
import { Replica } from '../../../../src/storage/mirror/replica.ts';
import { loneReplicaOptions } from '../../../support/replica-options.ts';
import { VirtualClock } from '../../../support/virtual-ports.ts';
import { plainIntent } from '../../../support/write-intent.ts';

const sizeBytes = 16 * 2 ** 40;
const longestTurnMs = 500;

/** Measures processor time, which does not depend on how busy the machine is. */
function turnMs(work: () => void): number {
  const before = process.cpuUsage();
  work();
  const { user, system } = process.cpuUsage(before);
  return (user + system) / 1000;
}

it('no turn of the event loop takes long, however large the disk is', async () => {
  const bits = new Uint8Array(sizeBytes / limits.regionBytes / 8).fill(0xff);
  const intent = plainIntent({} as DiskFile, bits);
  let payload: Uint8Array = new Uint8Array(0);
  expect(turnMs(() => (payload = encodeRegions(intent.marked())))).toBeLessThan(longestTurnMs);

  const clock = new VirtualClock();
  let sentBytes = 0;
  const peer = {
    self: hostId('host-1'),
    request: (...[, , , , , done]: Parameters<Peer['request']>) =>
      done(null, { token: '', incarnation: '' }, new Uint8Array(0)),
    send(_to, type, body, bytes = new Uint8Array(0)) {
      const frame = { kind: 'oneWay', requestId: 0, type, body, payload: bytes } as const;
      for (const chunk of encodeFrame(frame)) sentBytes += chunk.length;
    },
  } as Peer;
  const copies = ['host-1', 'host-2'].map((host) => {
    const component = { id: componentId(host), host: hostId(host), store: storeId(''), sizeBytes };
    const replica = new Replica(component, 'inSync', loneReplicaOptions(peer, clock));
    replica.openAndFence(() => {});
    return replica;
  });
  const mirror = new Mirror(copies, {
    clock,
    gate: { isOpen: () => true, pass: (proceed) => proceed() },
    canUnmap: true,
    onDirty() {},
    onBadBlock() {},
  });
  const isTakenMs = turnMs(() => {
    mirror.markDirty(decodeRegions(payload));
    expect(new PieceMap().bytesOf(mirror.dirtyRegions(), sizeBytes)).toBe(sizeBytes);
  });
  expect(isTakenMs).toBeLessThan(longestTurnMs);

  await clock.run(timings.bitmapClearMs);
  expect(turnMs(() => mirror.clearQuiet(timings.bitmapClearMs))).toBeLessThan(longestTurnMs);
  expect(mirror.isDirty).toBe(false);
  expect(sentBytes).toBeGreaterThan(bits.length);
});
