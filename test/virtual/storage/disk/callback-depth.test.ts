// Callbacks that end each other in turn must not need more stack than there is: an error there is thrown in a callback.

import { expect, it } from 'vitest';
import { DiskError } from '../../../../src/ports/disk.ts';
import { DiskInHand } from '../../../support/disk-in-hand.ts';

const block = { length: 4096 };

it('a disk is closed while many overlapping writes wait for space', async () => {
  const disk = await DiskInHand.open({ copies: 1 });
  await disk.wait(disk.write(1, 0, block));
  disk.world.disk(disk.host(1)).fault = ({ kind, file }) =>
    kind === 'write' && file.endsWith('.data') ? new DiskError('full', 'ENOSPC') : null;
  const writes = [disk.write(2, 0, block)];
  await disk.run(1000);
  while (writes.length < 5000) writes.push(disk.write(2, 0, block));
  void disk.opened?.close();
  await disk.run(10_000); // rejects with what a timer throws
  expect((await Promise.all(writes)).length).toBe(5000);
});

it('many clients connect, one after the other, while a write waits for its copies', async () => {
  const disk = await DiskInHand.open();
  const { world } = disk;
  for (const number of [1, 2]) world.crash(disk.host(number), false);
  void disk.write(2, 0, block);
  await disk.run(100);
  let settled = 0;
  for (let client = 0; client < 50_000; client += 1) disk.opened?.settled(() => (settled += 1));
  for (const number of [1, 2]) world.startHost(disk.host(number));
  await disk.run(20_000);
  expect(settled).toBe(50_000);
});
