// A copy is to be removed, because its device has refused a write. Just then the other copy's host loses its power, and is
// back in a moment without what was not flushed. The first copy still has all of that.

import { expect, it } from 'vitest';
import { DiskError } from '../../../../src/ports/disk.ts';
import { DiskInHand } from '../../../support/disk-in-hand.ts';

it('a copy that was to be removed stays where the other one has lost writes', async () => {
  const disk = await DiskInHand.open();
  const { world } = disk;
  const [one, two] = [disk.host(1), disk.host(2)];
  await disk.writeAndFlush(1);
  await disk.wait(disk.write(2));
  const device = world.disk(one);
  device.fault = ({ kind, file }) =>
    kind === 'write' && file.endsWith('.data') ? new DiskError('failed', 'injected') : null;
  world.disk(two).latencyMs = ({ kind }) => (kind === 'sync' ? 100 : 0.1);
  const writing = disk.write(3, 4096);
  await disk.run(20); // the other copy is asked whether it is there
  device.fault = () => null;
  world.crash(two, true);
  await disk.run(300);
  world.startHost(two);
  await disk.wait(writing);
  expect(disk.hasLostWrites).toBe(false);
  expect(await disk.wait(disk.read())).toBe(2);
});
