// A read that met a bad block while the other copy was away for a moment.

import { expect, it } from 'vitest';
import { DiskInHand } from '../../../support/disk-in-hand.ts';

const block = 4096;
const at = 2 * block;

it('a read of a bad block ends though the other copy came back while the first one was asked', async () => {
  const disk = await DiskInHand.open({}, 1);
  const [one, two] = [disk.host(1), disk.host(2)];
  await disk.writeAndFlush(7, 0, { length: 6 * block });
  disk.unreadable(one, [at], 800);
  const found: unknown[] = [];
  void disk.read(at).then((value) => found.push(value));
  await disk.run(1300);
  // The daemon of the other copy is started anew, as for an upgrade, while something is written.
  disk.world.crash(two, false);
  void disk.write(8, 0, { length: block });
  await disk.run(400);
  disk.world.startHost(two);
  await disk.run(600_000);
  expect(disk.world.record.inSync).toHaveLength(2);
  expect(found).toEqual([7]);
});
