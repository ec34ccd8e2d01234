// Scattered writes to a large thin disk: what their marks cost while all is well, and after a crash.

import { describe, expect, it } from 'vitest';
import { DiskInHand } from '../../../support/disk-in-hand.ts';
import { seedCount } from '../../../support/effort.ts';

const MiB = 2 ** 20;
const sizeBytes = 64 * 1024 * MiB;
const block = { length: 4096 };
/** Each in a region of its own, all over the disk. */
const placeOf = (index: number) => ((index * 7919) % 65_000) * MiB + 8192;
const places = (from: number, count: number) =>
  Array.from({ length: count }, (_, at) => placeOf(from + at));

const writeAll = (disk: DiskInHand, value: number, offsets: number[]) =>
  Promise.all(offsets.map((offset) => disk.write(value, offset, block)));

/** Host 3 writes, and has flushed the first 64 places. */
async function busy(copies = 2, seed = 1): Promise<DiskInHand> {
  const disk = await DiskInHand.open({ hosts: 3, copies, sizeBytes, seed });
  await disk.world.clock.until(() => disk.opened !== null);
  for (let round = 0; round < 4; round += 1) {
    await disk.wait(writeAll(disk, 1, places(16 * round, 16)));
    await disk.wait(disk.flush());
    await disk.run(15);
  }
  return disk;
}

/** The regions that are read for a copy from now on. */
function copied({ world }: DiskInHand): Set<number> {
  const regions = new Set<number>();
  for (const host of world.hosts) {
    world.disk(host).fault = ({ kind, file, offset }) => {
      if (kind === 'read' && file.endsWith('.data') && offset < sizeBytes)
        regions.add(Math.floor(offset / MiB));
      return null;
    };
  }
  return regions;
}

async function waitsForMarks(disk: DiskInHand): Promise<boolean> {
  const { clock, hosts } = disk.world;
  for (const host of hosts)
    disk.world.disk(host).latencyMs = ({ file }) => (file.endsWith('.head') ? 200 : 0.1);
  const beganMs = clock.now();
  await disk.wait(writeAll(disk, 1, places(100, 16)));
  return clock.now() - beganMs >= 200;
}

async function openOn(disk: DiskInHand, host: number): Promise<void> {
  disk.world.open(disk.host(host), false, false);
  await disk.world.clock.until(() => disk.opened !== null, 20_000);
}

async function crashAll(disk: DiskInHand, losesPower: boolean): Promise<void> {
  const { world } = disk;
  for (const host of world.hosts) world.crash(host, losesPower);
  await disk.run(100);
  for (const host of world.hosts) world.startHost(host);
  await disk.run(100);
}

describe('first writes all over a thin disk', () => {
  it('wait for no mark', async () => {
    expect(await waitsForMarks(await busy())).toBe(false);
  });

  it('wait for their marks on the last replica', async () => {
    expect(await waitsForMarks(await busy(1))).toBe(true);
  });

  it('wait for their marks as soon as the other replica has left', async () => {
    const disk = await busy();
    disk.world.stopHost(disk.host(2));
    await disk.writeAndFlush(1, placeOf(64), block);
    await disk.run(10);
    expect(await waitsForMarks(disk)).toBe(true);
  });

  it('leave nothing held once they have ended', async () => {
    const disk = await busy();
    await disk.run(1000);
    expect(await waitsForMarks(disk)).toBe(true);
  });

  it('make nobody copy a hole after a crash, also one that a request waits for', async () => {
    const disk = await busy();
    await crashAll(disk, true);
    const regions = copied(disk);
    await openOn(disk, 1);
    const holes = [60_001, 64_000].map((region) => disk.read(region * MiB));
    expect(await disk.wait(Promise.all(holes))).toEqual([0, 0]);
    await disk.run(5000);
    const written = places(0, 64).map((offset) => Math.floor(offset / MiB));
    expect(regions).toEqual(new Set([...written, 60_001, 64_000]));
  });

  it('make the resync of a crashed replica copy no hole', async () => {
    const disk = await busy();
    const { world } = disk;
    await disk.wait(disk.write(2, placeOf(64), block));
    world.crash(disk.host(1), true);
    await disk.writeAndFlush(2, placeOf(65), block);
    const regions = copied(disk);
    world.startHost(disk.host(1));
    await world.clock.until(() => world.isWhole(), 20_000);
    expect(regions).toEqual(new Set(places(0, 66).map((offset) => Math.floor(offset / MiB))));
    world.crash(disk.host(2), true);
    expect(await disk.wait(Promise.all(places(63, 3).map((at) => disk.read(at))))).toEqual([
      1, 2, 2,
    ]);
  });

  it('are the same on both replicas after a crash, if they have reached only one', async () => {
    for (let seed = 0; seed < seedCount(2, 20); seed += 1) {
      const disk = await busy(2, seed);
      const { world } = disk;
      world.network.cutBothWays(disk.host(3), world.random.pick(world.hosts.slice(0, 2)));
      void writeAll(disk, 2, places(64, 16));
      await disk.run(10);
      await crashAll(disk, seed % 2 === 1);
      const readAll = () => disk.wait(Promise.all(places(0, 80).map((at) => disk.read(at))));
      await openOn(disk, 1);
      const seen = await readAll();
      expect(seen.slice(0, 64)).toEqual(Array(64).fill(1));
      world.crash(disk.host(1), true);
      await openOn(disk, 2);
      expect(await readAll(), `seed ${seed}`).toEqual(seen);
      expect(seen.filter((value) => typeof value !== 'number')).toEqual([]);
    }
  });
});
