// Blocks that a drive needs seconds to refuse, one by one, in the way of the scrub or of a guest: nobody else waits for
// these reads.

import { beforeEach, expect, it } from 'vitest';
import type { HostId } from '../../../../src/model/ids.ts';
import type { Device } from '../../../../src/storage/devices/pool.ts';
import { DiskInHand } from '../../../support/disk-in-hand.ts';

const block = 4096;
const length = 256 * block;
/** Some blocks of one MiB, far from each other. */
const bad = Array.from({ length: 20 }, (_, index) => 5 * index * block);
let disk: DiskInHand;
let one: HostId;

beforeEach(async () => {
  disk = await DiskInHand.open({ sizeBytes: length }, 2);
  one = disk.host(1);
  await disk.writeAndFlush(7, 0, { length });
});

/** The scrub of the first host comes to the bad blocks. */
async function scrub(): Promise<void> {
  disk.world.crash(one, false);
  disk.world.scrubIntervalMs = 60_000;
  disk.world.startHost(one);
  await disk.run(3000);
  disk.unreadable(one, bad, 7000);
  await disk.run(70_000);
}

/** The device ends the writes of others all the time. */
function keepBusy(): void {
  const device = disk.world.disk(one);
  device.endedWrites = (device.endedWrites ?? 0) + 20;
  disk.world.clock.after(100, keepBusy);
}

/** Tries until the disk is open. Returns how long that took. */
async function open(): Promise<number> {
  const sinceMs = disk.world.clock.now();
  while (disk.world.session?.disk == null) {
    if (disk.world.session === null) disk.world.open(disk.host(3));
    await disk.run(100);
  }
  return disk.world.clock.now() - sinceMs;
}

async function stop(): Promise<number> {
  const { store, pool } = disk.world.running.get(one) as NonNullable<
    ReturnType<typeof disk.world.running.get>
  >;
  const sinceMs = disk.world.clock.now();
  await disk.wait(store.close(pool.devices[0] as Device), 1_000_000);
  return disk.world.clock.now() - sinceMs;
}

it('a VM starts elsewhere while the scrub reads them on a busy device', async () => {
  keepBusy();
  await scrub();
  disk.world.endSession();
  expect(await open()).toBeLessThan(5000);
});

it('a VM starts from its last copy while the scrub reads them there', async () => {
  await scrub();
  disk.world.crash(disk.host(2), true);
  expect(await open()).toBeLessThan(10_000);
});

it('a VM starts elsewhere while a read of its last writer is under way on a busy device', async () => {
  keepBusy();
  disk.world.endSession();
  disk.world.open(one);
  await disk.run(1000);
  disk.unreadable(one, bad, 60_000);
  void disk.read();
  await disk.run(100);
  disk.world.endSession();
  expect(await open()).toBeLessThan(5000);
});

it.each(['the scrub', 'a guest'])('a daemon ends while %s reads them', async (who) => {
  if (who === 'the scrub') await scrub();
  else {
    disk.world.endSession();
    disk.world.open(one);
    await disk.run(1000);
    disk.unreadable(one, bad, 7000);
    void disk.read();
    await disk.run(100);
  }
  expect(await stop()).toBeLessThan(1000);
});
