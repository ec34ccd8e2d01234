// The hosts of both copies lose their power within a second, and only the first one comes back. It has missed nothing.

import { expect, it } from 'vitest';
import { DiskInHand } from '../../../support/disk-in-hand.ts';

it('keeps the copy that was silent first though the other one has answered since', async () => {
  const disk = await DiskInHand.open();
  const { world } = disk;
  await disk.writeAndFlush(1);
  world.crash(disk.host(1), true);
  const writing = disk.write(2, 0, { fua: true }); // the other copy does it at once
  await disk.run(100);
  world.crash(disk.host(2), true); // for good
  // Without the voters on these hosts the record is not changed, and nobody can tell that it was not.
  world.fates.push(...Array.from({ length: 60 }, () => 'late' as const));
  for (let times = 0; times < 200; times += 1) {
    await disk.run(50);
    world.record = { ...world.record };
  }
  world.fates.length = 0;
  world.startHost(disk.host(1));
  await disk.wait(writing);
  expect(await disk.wait(disk.read())).toBe(2);
});
