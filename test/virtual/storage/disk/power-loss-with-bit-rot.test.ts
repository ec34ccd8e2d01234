// A VM is off. The host of one copy loses its power, which costs nothing that was flushed, and a block of the other copy
// rots.

import { expect, it } from 'vitest';
import { DiskInHand } from '../../../support/disk-in-hand.ts';

const block = 4096;

it.each([1, 2])(
  'the block that rotted on host %d is served from the other copy',
  async (rotten) => {
    const disk = await DiskInHand.open();
    const { world } = disk;
    await disk.writeAndFlush(7, 0, { length: 4 * block });
    world.endSession(); // its bits are still set
    const other = disk.host(3 - rotten);
    world.crash(other, true);
    world.startHost(other);
    await disk.run(1000);
    world.disk(disk.host(rotten)).damage(`components/disk.m${rotten - 1}.s0.data`, block + 9);
    world.open(disk.host(3), false, false);
    await world.clock.until(() => world.session?.disk != null, 10_000);
    expect(world.record.inSync).toHaveLength(2);
    expect(await disk.wait(disk.read(block))).toBe(7);
    await disk.run(20_000);
    world.crash(disk.host(rotten), true); // for good
    expect(await disk.wait(disk.read(block))).toBe(7);
  },
);
