// The report of unreadable blocks in a disk's record: it follows the blocks, and outlasts the disk's writers.

import { expect, it } from 'vitest';
import { DiskInHand } from '../../../support/disk-in-hand.ts';

const block = 4096;

/** Host 1 has the disk open and cannot read these blocks; host 2, with the other replica, is away. */
async function damaged(blocks: readonly number[], options = {}) {
  const disk = await DiskInHand.open(options, 1);
  const { world } = disk;
  await disk.writeAndFlush(7, 0, { length: world.record.sizeBytes });
  await disk.run(10_000); // until nothing is marked as written
  world.crash(disk.host(2), true);
  const heal = disk.unreadable(
    disk.host(1),
    blocks.map((index) => index * block),
  );
  return {
    disk,
    world,
    heal,
    ranges: () => world.record.unreadable?.ranges.map(([at, bytes]) => [at / block, bytes / block]),
    events: () => world.trace.filter((line) => line.includes('unreadable: ')),
    readAll: () =>
      disk.wait(new Promise((resolve) => disk.opened?.read(0, world.record.sizeBytes, resolve))),
    async reopen(host: number): Promise<void> {
      world.open(disk.host(host));
      await disk.run(20_000);
    },
  };
}

it('is in the record when a resynced replica joins, with one event for the pass', async () => {
  const { disk, world, heal, ranges, events } = await damaged([]);
  await disk.writeAndFlush(8, 0, { length: 6 * block });
  heal();
  disk.unreadable(disk.host(1), [0, 2 * block, 3 * block]);
  world.startHost(disk.host(2));
  await world.clock.until(() => world.record.inSync.length === 2, 60_000);
  expect(world.record.unreadable?.bytes).toBe(3 * block);
  expect(ranges()).toEqual([
    [0, 1],
    [2, 2],
  ]);
  await disk.run(20_000);
  expect(events()).toHaveLength(1);
});

it('outlasts its writer, and ends with the last whole block that is overwritten', async () => {
  const { disk, ranges, readAll, reopen, events } = await damaged([1, 2, 4]);
  await readAll();
  await disk.wait(disk.opened?.close() as Promise<void>);
  await reopen(3);
  expect(events()).toHaveLength(1);
  await disk.writeAndFlush(9, block, { length: block + 512 });
  await disk.run(2000);
  expect(ranges()).toEqual([
    [2, 1],
    [4, 1],
  ]);
  const how = { unmap: true, fua: true };
  await disk.wait(new Promise((resolve) => disk.opened?.zero(2 * block, 3 * block, how, resolve)));
  await disk.run(2000);
  expect(ranges()).toBeUndefined();
});

it('ends when a replica returns that has the blocks', async () => {
  const { disk, world, ranges, readAll } = await damaged([1]);
  await readAll();
  await disk.run(2000);
  expect(ranges()).toEqual([[1, 1]]);
  world.startHost(disk.host(2));
  await disk.run(20_000);
  expect(ranges()).toBeUndefined();
});

it('ends when a later pass of the resync can read the blocks', async () => {
  const { disk, world, heal, ranges } = await damaged([1]);
  await disk.writeAndFlush(8, 0, { length: 2 * block });
  world.startHost(disk.host(2));
  await world.clock.until(() => ranges() !== undefined, 20_000);
  heal();
  await world.clock.until(() => world.record.inSync.length === 2, 60_000);
  expect(ranges()).toBeUndefined();
});

it('is narrowed by the next writer, if its ranges include good blocks', async () => {
  const { world, ranges, reopen } = await damaged([3]);
  const unreadable = { bytes: 2 * block, ranges: [[0, 6 * block]], stores: [] } as const;
  world.record = { ...world.record, unreadable };
  await reopen(1);
  expect([world.record.unreadable?.bytes, ranges()]).toEqual([block, [[3, 1]]]);
});

it('gives offsets on the disk, not on a stripe', async () => {
  const { disk, world, ranges, readAll } = await damaged([1], { stripes: 2 });
  await readAll();
  await disk.run(2000);
  const failing = [];
  for (let at = 0; at < world.record.sizeBytes; at += block)
    if ((await disk.wait(disk.read(at))) === 'bad-block') failing.push(at / block);
  const listed = ranges()?.flatMap(([first = 0, length = 0]) =>
    Array.from({ length }, (_, index) => first + index),
  );
  expect([failing.length, listed]).toEqual([2, failing]);
  for (const index of failing) await disk.writeAndFlush(9, index * block, { length: block });
  await disk.run(2000);
  expect(ranges()).toBeUndefined();
});
