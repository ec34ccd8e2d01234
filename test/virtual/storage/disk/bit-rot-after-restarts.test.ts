// The daemons of both copies are restarted, as for an upgrade, while the guest writes. After that nobody can tell from
// the copy that is back first whether a block there rotted or was torn. The other one can.

import { expect, it } from 'vitest';
import { DiskInHand } from '../../../support/disk-in-hand.ts';

const block = 4096;

async function flushed() {
  const disk = await DiskInHand.open();
  await disk.writeAndFlush(7, 0, { length: 4 * block });
  return { disk, one: disk.host(1), two: disk.host(2) };
}

it('serves a rotten block as the copy has it that is back a little later', async () => {
  const { disk, one, two } = await flushed();
  await disk.wait(disk.write(8, 0, { length: block }));
  disk.world.disk(one).damage('components/disk.m0.s0.data', 2 * block, 1);
  disk.world.crash(one, false);
  disk.world.crash(two, false);
  disk.world.startHost(one);
  await disk.run(300);
  const reading = disk.read(2 * block);
  await disk.run(300);
  disk.world.startHost(two);
  expect(await disk.wait(reading)).toBe(7);
  expect(disk.world.record.inSync).toHaveLength(2);
});

it('serves a rotten block once the copy is back that could not be removed from the record', async () => {
  const { disk, one, two } = await flushed();
  disk.world.disk(one).damage('components/disk.m0.s0.data', 2 * block, 1);
  disk.world.crash(two, false);
  disk.world.fates.push('refused', 'refused', 'refused', 'refused');
  void disk.write(8, 0, { length: block });
  await disk.world.clock.until(() => disk.world.fates.length === 3, 20_000);
  const reading = disk.read(2 * block);
  await disk.run(10);
  disk.world.startHost(two);
  expect(await disk.wait(reading)).toBe(7);
});
