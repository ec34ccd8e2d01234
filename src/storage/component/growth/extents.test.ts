import { expect, it } from 'vitest';
import { DiskInHand } from '../../../../test/support/disk-in-hand.ts';

const KiB = 1024;
const MiB = 1024 * KiB;

it('a disk that has grown twice keeps old and new blocks apart from their checksums, on each replica', async () => {
  const disk = await DiskInHand.open({ sizeBytes: MiB, stripeBytes: MiB });
  const { world } = disk;
  const grow = (sizeBytes: number) => disk.wait(disk.opened!.grow(sizeBytes, false));
  const across = (value: number, end: number) =>
    disk.write(value, end - 8 * KiB, { length: 16 * KiB });
  const empty = (at: number, end: number) =>
    disk.wait(new Promise((resolve) => disk.opened?.emptyBytes(at, end - at, resolve)));

  await disk.wait(disk.write(1, 0));
  await grow(5 * MiB);
  await disk.wait(across(2, MiB));
  world.crash(disk.host(2), true);
  await grow(9 * MiB);
  await disk.wait(across(3, 5 * MiB));
  await disk.wait(disk.write(4, 9 * MiB - 512));
  expect(await empty(2 * MiB, 9 * MiB)).toBe(3 * MiB - 8 * KiB);

  // The replica that was away grows in one step, so its file has another layout.
  world.startHost(disk.host(2));
  await disk.run(3000);
  await disk.wait(disk.flush());
  expect(world.record.inSync).toHaveLength(2);
  const places = [0, MiB - 512, MiB, 2 * MiB, 5 * MiB - 512, 5 * MiB, 9 * MiB - 512];
  for (const reader of [1, 2]) {
    world.endSession();
    world.crash(disk.host(reader), true);
    world.startHost(disk.host(reader));
    await disk.run(200);
    world.open(disk.host(reader), false, false);
    await disk.run(1000);
    const found = await disk.wait(Promise.all(places.map((at) => disk.read(at))));
    expect(found).toEqual([1, 2, 2, 0, 3, 3, 4]);
  }
  expect(world.trace.filter((line) => /corrupt|repaired/.test(line))).toEqual([]);
});
