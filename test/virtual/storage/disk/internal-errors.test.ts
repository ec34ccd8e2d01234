// A host that answers `internal` (an unexpected exception while it serves a component) is treated like one whose device
// fails: the guest continues without its replica, and repair learns that the replica has to be rebuilt.

import { expect, it } from 'vitest';
import { componentId, type HostId } from '../../../../src/model/ids.ts';
import type { DiskError } from '../../../../src/ports/disk.ts';
import { DiskInHand } from '../../../support/disk-in-hand.ts';

const block = { length: 4096 };

/** Makes every write to a component's data on this host fail with an exception that is not a `DiskError`. */
function breakWrites(disk: DiskInHand, host: HostId): void {
  disk.world.disk(host).fault = ({ kind, file }) =>
    kind === 'write' && file.endsWith('.data') ? (new TypeError('a bug') as DiskError) : null;
}

it('drops the replica from the in-sync set, and the guest continues', async () => {
  const disk = await DiskInHand.open();
  breakWrites(disk, disk.host(1));
  expect(await disk.wait(disk.write(7, 0, block))).toBe(null);
  expect(await disk.wait(disk.flush())).toBe(null);
  expect(await disk.wait(disk.read())).toBe(7);
  expect(disk.world.record.inSync).toEqual(['disk.m1.s0']);
});

it('records the failed resyncs, so that repair rebuilds the replica elsewhere', async () => {
  const disk = await DiskInHand.open();
  breakWrites(disk, disk.host(1));
  await disk.wait(disk.write(7, 0, block));
  await disk.run(150_000);
  expect(disk.world.record.inSync).toEqual(['disk.m1.s0']);
  expect(disk.world.refusals.hasFailedFor(componentId('disk.m0.s0'), 60_000)).toBe(true);
});

it('keeps reading from the last replica while a write to it is blocked', async () => {
  const disk = await DiskInHand.open({ copies: 1 });
  await disk.writeAndFlush(7, 0, block);
  breakWrites(disk, disk.host(1));
  void disk.write(9, block.length, block);
  await disk.run(1100);
  expect(await disk.wait(disk.read(), 100)).toBe(7);
});
