// Both copies' hosts lose their power at once, while another host opens the disk: one copy has answered already, the
// other one has not. Only the latter comes back. It has everything.

import { expect, it } from 'vitest';
import { DiskInHand } from '../../../support/disk-in-hand.ts';

async function flushed() {
  const disk = await DiskInHand.open();
  await disk.writeAndFlush(1);
  return { disk, world: disk.world, one: disk.host(1), two: disk.host(2), three: disk.host(3) };
}

it('keeps the disk where the only copy that answered is gone before the other is given up', async () => {
  const { disk, world, one, two, three } = await flushed();
  world.disk(two).latencyMs = ({ file }) => (file.endsWith('.head') ? 300 : 0.1);
  world.open(three);
  await disk.run(100); // the first copy has been taken, the second one has not
  world.crash(one, true);
  world.crash(two, true);
  await disk.run(20_000);
  expect(world.record.inSync).toContain('disk.m1.s0');
  world.disk(two).latencyMs = () => 0.1;
  world.startHost(two); // the other one is gone for good
  await disk.run(1000);
  world.open(three, false, false); // the guest has ended with its disk
  await world.clock.until(() => world.session?.disk != null, 10_000);
  expect(await disk.wait(disk.read())).toBe(1);
});

it('keeps it also if the copy that answered may have lost writes', async () => {
  const { disk, world, one, two, three } = await flushed();
  await disk.wait(disk.write(2, 4096));
  world.endSession(); // its host was switched off
  for (const host of [one, two]) {
    world.crash(host, true);
    world.startHost(host);
  }
  await disk.run(1000);
  world.disk(one).latencyMs = ({ file }) => (file.endsWith('.head') ? 300 : 0.1);
  world.open(three, false, false);
  await disk.run(100); // the second copy has been taken, the first one has not
  for (const host of [one, two]) world.crash(host, true); // the second one for good
  await disk.run(20_000);
  expect(world.record.inSync).toContain('disk.m0.s0');
  world.disk(one).latencyMs = () => 0.1;
  world.startHost(one);
  await disk.run(1000);
  world.open(three, false, false);
  await world.clock.until(() => world.session?.disk != null, 10_000);
  expect(await disk.wait(disk.read())).toBe(1);
});

it('keeps a copy that may have lost writes where the other one is gone before it is given up', async () => {
  const { disk, world, one, two, three } = await flushed();
  await disk.wait(disk.write(2, 4096));
  world.endSession(); // its host was switched off
  world.crash(two, true);
  world.disk(two).latencyMs = ({ file }) => (file.endsWith('.head') ? 40 : 0.1);
  world.startHost(two);
  await disk.run(1000);
  world.open(three, false, false);
  await disk.run(100); // the first copy has been taken, the second one has not
  world.crash(one, true); // for good
  await disk.run(20_000);
  expect(world.record.inSync).toContain('disk.m1.s0');
  expect(await disk.wait(disk.read())).toBe(1);
});
