// If nothing in a region can be read on the last copy, the region is bad on the copy made from it. It stays so when an
// older copy is back.

import { expect, it } from 'vitest';
import { DiskInHand } from '../../../support/disk-in-hand.ts';

/** The last region is one block. It stands for a whole region of 1 MiB of which nothing can be read. */
const mib = 1024 * 1024;

it('an old copy is not served in the place of what is lost', async () => {
  const disk = await DiskInHand.open({ hosts: 4, copies: 3, sizeBytes: mib + 4096 }, 4);
  const { world } = disk;
  const at = mib;
  const whole = { length: 4096 };
  await disk.writeAndFlush(1, at, whole);
  await disk.run(2000); // its bit is cleared, and durably so with the next one that is set
  await disk.wait(disk.write(1, 0));
  await disk.run(2000);
  for (const number of [2, 3]) world.crash(disk.host(number), false);
  await disk.writeAndFlush(2, at, whole);
  expect(world.record.inSync).toEqual(['disk.m0.s0']);
  disk.unreadable(disk.host(1), [at]);
  world.startHost(disk.host(2));
  await disk.run(15_000); // what can not be read is tried again
  expect(world.record.inSync).toContain('disk.m1.s0');
  expect(await disk.wait(disk.read(at))).toBe('bad-block');
  world.crash(disk.host(1), true); // for good
  await disk.wait(disk.write(3, 0));
  expect(world.record.inSync).toEqual(['disk.m1.s0']);
  world.open(disk.host(4));
  await disk.run(2000);
  expect(await disk.wait(disk.read(at))).toBe('bad-block');
  world.startHost(disk.host(3));
  await disk.run(15_000); // what can not be read is tried again
  expect(world.record.inSync).toContain('disk.m2.s0');
  expect(await disk.wait(disk.read(at))).toBe('bad-block');
});
