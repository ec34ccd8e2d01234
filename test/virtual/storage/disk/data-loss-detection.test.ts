// What an open disk takes for lost after failures, and what not; and how soon it serves what it has.

import { describe, expect, it } from 'vitest';
import { DiskError } from '../../../../src/ports/disk.ts';
import { DiskInHand } from '../../../support/disk-in-hand.ts';
import { haveRegionsOf } from '../../../support/small-regions.ts';

haveRegionsOf(4096);

describe('a disk whose only copy had everything flushed when its power failed', () => {
  /** A disk whose data is flushed, and whose bits are cleared. */
  async function flushed(): Promise<DiskInHand> {
    const disk = await DiskInHand.open({ copies: 1 });
    await disk.writeAndFlush(1);
    await disk.run(2000);
    return disk;
  }

  async function loseNothing(): Promise<DiskInHand> {
    const disk = await flushed();
    disk.world.crash(disk.host(1), true);
    await disk.run(3000);
    disk.world.startHost(disk.host(1));
    expect(await disk.wait(disk.read())).toBe(1);
    expect(disk.hasLostWrites).toBe(false);
    return disk;
  }

  it('loses nothing when the network fails for a moment after that', async () => {
    const disk = await loseNothing();
    const { network } = disk.world;
    await disk.wait(disk.write(2));
    network.cutBothWays(disk.host(1), disk.host(3));
    await disk.run(200);
    network.healBothWays(disk.host(1), disk.host(3));
    expect(await disk.wait(disk.read(), 5000)).toBe(2);
    expect(disk.hasLostWrites).toBe(false);
  });

  it('loses nothing when the daemon of its writer is restarted long after that', async () => {
    const disk = await loseNothing();
    const three = disk.host(3);
    await disk.run(3_600_000);
    disk.world.crash(three, false);
    disk.world.startHost(three);
    await disk.run(100);
    disk.world.open(three, true);
    await disk.run(3000);
    expect(disk.hasLostWrites).toBe(false);
  });

  it('loses nothing when the power fails after a restart of the writer, with nothing written since', async () => {
    const disk = await flushed();
    disk.world.open(disk.host(3), true);
    await disk.run(3_600_000);
    disk.world.crash(disk.host(1), true);
    await disk.run(3000);
    disk.world.startHost(disk.host(1));
    void disk.read();
    await disk.run(5000);
    expect(disk.hasLostWrites).toBe(false);
  });
});

describe('both copies out of reach, one of which loses power', () => {
  it.each(Array.from({ length: 12 }, (_, seed) => seed))('seed %i', async (seed) => {
    const disk = await DiskInHand.open({ seed });
    const { world } = disk;
    const [one, two, three] = [disk.host(1), disk.host(2), disk.host(3)];
    await world.clock.until(() => disk.opened !== null, 5000);
    await disk.writeAndFlush(1);
    await disk.wait(disk.write(2));
    for (const host of [one, two]) world.network.cutBothWays(three, host);
    void disk.write(3, 8192);
    world.crash(one, true);
    await disk.run(3500);
    disk.session.setGate(false); // the lease is over, and nobody else can take the lock
    world.startHost(one);
    await disk.run(60_000 + 37 * seed);
    for (const host of [one, two]) world.network.healBothWays(three, host);
    await disk.run(100);
    disk.session.setGate(true);
    await disk.run(8000);
    expect(disk.hasLostWrites).toBe(false);
  });
});

describe('a block that can not be read, of which a part is written', () => {
  it.each(['killed', 'killed after a flush'])(
    'is never served with zeros in the place of what was flushed, though the daemon is %s',
    async (how) => {
      const disk = await DiskInHand.open({ copies: 1 });
      const one = disk.host(1);
      for (let at = 4096; at < 8192; at += 512) await disk.wait(disk.write(1, at));
      await disk.wait(disk.flush());
      // One bad place, at offset 4096; all else works.
      const device = disk.world.disk(one);
      device.fault = ({ kind, file, offset, bytes }) =>
        kind === 'read' && file.endsWith('.data') && offset < 8192 && offset + bytes > 4096
          ? new DiskError('failed', 'bad sector')
          : null;
      await disk.wait(disk.write(2, 4096));
      device.fault = () => null; // it was written anew, and can be read again
      const readRest = () => disk.wait(disk.read(4608));
      expect(await readRest()).toBe('bad-block');
      if (how === 'killed after a flush') await disk.wait(disk.flush());
      disk.world.crash(one, false);
      await disk.run(300);
      disk.world.startHost(one);
      expect([1, 'bad-block']).toContain(await readRest());
    },
  );
});

describe('a device that does not take what is written to one place of the last copy', () => {
  it.each([false, true])('loses nothing else (FUA: %s)', async (fua) => {
    const disk = await DiskInHand.open({ copies: 1 });
    await disk.writeAndFlush(1);
    await disk.wait(disk.write(5, 8192));
    disk.world.disk(disk.host(1)).fault = ({ kind, file, offset }) =>
      kind === 'write' && file.endsWith('.data') && offset < 4096
        ? new DiskError('failed', 'no')
        : null;
    void disk.write(2, 0, { length: 4096, fua });
    await disk.run(20_000);
    expect(disk.hasLostWrites).toBe(false);
    expect(await disk.wait(disk.read(8192))).toBe(5);
  });
});

describe('a take-over while one of three copies has been away for long', () => {
  it.each([50, 500, 2000])(
    'serves a read soon, though %i regions were written meanwhile',
    async (regions) => {
      const disk = await DiskInHand.open({ hosts: 4, copies: 3, sizeBytes: regions * 4096 }, 4);
      const { world } = disk;
      const four = disk.host(4);
      world.crash(disk.host(3), true);
      for (let region = 0; region < regions; region += 1) {
        await disk.wait(disk.write(1, region * 4096));
      }
      await disk.wait(disk.flush());
      await disk.run(60_000); // all is durable on both copies, and quiet
      for (const host of [disk.host(1), disk.host(2)]) {
        world.disk(host).latencyMs = ({ kind }) => (kind === 'sync' ? 5 : 1);
      }
      world.crash(four, true);
      world.startHost(four);
      await disk.run(500);
      world.open(four);
      await world.clock.until(() => disk.opened !== null, 20_000);
      const beganAtMs = world.clock.now();
      expect(await disk.wait(disk.read((regions - 1) * 4096), 600_000)).toBe(1);
      const tookMs = world.clock.now() - beganAtMs;
      expect(tookMs).toBeLessThan(1000);
    },
  );
});
