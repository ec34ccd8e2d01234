// Copies whose devices take no writes, or none any more: what is asked of them, what goes on, and which copy is given
// up.

import { describe, expect, it } from 'vitest';
import { DiskError } from '../../../../src/ports/disk.ts';
import { DiskInHand } from '../../../support/disk-in-hand.ts';
import { firstOf } from '../../../support/effort.ts';
import { haveRegionsOf } from '../../../support/small-regions.ts';

haveRegionsOf(4096);

const block = { length: 4096 };
const isData = (file: string) => file.endsWith('.data');

/** Two copies: one block is flushed, another one is written. */
async function inUse(isAllFlushed: boolean): Promise<DiskInHand> {
  const disk = await DiskInHand.open();
  await disk.writeAndFlush(1, 0, block);
  await disk.wait(disk.write(2, 4096, block));
  if (isAllFlushed) await disk.wait(disk.flush());
  return disk;
}

describe('one device takes no writes any more, and the host of the other copy is away for a while', () => {
  it.each([
    ['nobody asks', 'writes fail'],
    ['repair asks', 'writes fail'],
    ['the guest flushes', 'writes fail'],
    ['nobody asks', 'all but reads fails'],
    ['repair asks', 'all but reads fails'],
    ['nobody asks', 'all but reads fails, all was flushed'],
    ['repair asks', 'all but reads fails, all was flushed'],
  ])('the disk can be read all the time (%s, %s)', async (who, how) => {
    const disk = await inUse(how.endsWith('flushed'));
    const { world } = disk;
    world.crash(disk.host(2), false);
    world.disk(disk.host(1)).fault = ({ kind }) =>
      kind === 'write' || (how !== 'writes fail' && kind === 'sync')
        ? new DiskError('failed', 'EROFS')
        : null;
    let written = false;
    void disk.write(3, 8192, block).then(() => {
      written = true;
    });
    let reads = 0;
    for (let second = 0; second < 120; second += 1) {
      // What repair does at each look, because the store is reported to take no writes.
      if (who === 'repair asks' && second % 5 === 4) void disk.opened?.probeReplicas();
      if (who === 'the guest flushes' && second === 4) void disk.flush();
      if (second === 40) world.startHost(disk.host(2));
      void disk.read().then(() => {
        reads += 1;
      });
      await disk.run(1000);
    }
    expect({ written, reads }).toEqual({ written: true, reads: 120 });
  });
});

describe('one device is dead, and the host of the other copy, which has everything, is away for a while', () => {
  it.each([
    ['repair asks', 'unflushed'],
    ['repair asks', 'flushed'],
    ['the guest flushes', 'unflushed'],
    ['the guest reads', 'unflushed'],
    ['the guest writes', 'unflushed'],
    ['the guest writes', 'flushed'],
  ])('nothing is lost (%s, %s)', async (who, how) => {
    const disk = await inUse(how === 'flushed');
    const { world } = disk;
    world.crash(disk.host(2), false);
    world.disk(disk.host(1)).fault = () => new DiskError('failed', 'EIO');
    for (let second = 0; second < 120; second += 1) {
      if (who === 'repair asks' && second % 5 === 0) void disk.opened?.probeReplicas();
      if (who === 'the guest flushes' && second === 0) void disk.flush();
      if (who === 'the guest writes' && second === 0) void disk.write(3, 0, block);
      if (who === 'the guest reads' && second === 0) void disk.read();
      if (second === 40) world.startHost(disk.host(2));
      await disk.run(1000);
    }
    expect(await disk.wait(disk.read(4096), 10_000)).toBe(2);
  });

  it.each(['flushed', 'unflushed'])(
    'nothing is lost where the memory of the host of the dead one still takes writes (%s)',
    async (how) => {
      const disk = await inUse(how === 'flushed');
      const { world } = disk;
      const device = world.disk(disk.host(1));
      device.fault = ({ kind }) => (kind === 'sync' ? new DiskError('failed', 'EIO') : null);
      world.crash(disk.host(2), false);
      for (let second = 0; second < 120; second += 1) {
        void disk.write(3, 0, block);
        if (second === 5) device.fault = () => new DiskError('failed', 'EIO');
        if (second === 40) world.startHost(disk.host(2));
        await disk.run(1000);
      }
      expect(await disk.wait(disk.read(4096), 10_000)).toBe(2);
    },
  );
});

describe('one device is full, and the host of the other copy is gone for good', () => {
  it.each(
    firstOf(3, [
      ['write', 1],
      ['write, read', 1],
      ['write, flush', 1],
      ['write', 2],
      ['write, read', 2],
    ]),
  )('that copy leaves the record, so that it is made anew (%s, seed %i)', async (what, seed) => {
    const disk = await DiskInHand.open({ seed });
    const { world } = disk;
    await disk.writeAndFlush(1, 0, block);
    await disk.run(2000);
    world.disk(disk.host(1)).fault = ({ kind, file }) =>
      kind === 'write' && isData(file) ? new DiskError('full', 'ENOSPC') : null;
    world.crash(disk.host(2), true);
    void disk.write(2, 8192, block);
    if (what.includes('flush')) void disk.flush();
    for (let second = 0; second < 600; second += 1) {
      if (what.includes('read')) void disk.read();
      await disk.run(1000);
    }
    expect(world.record.inSync.map(String)).toEqual(['disk.m0.s0']);
  });
});

describe('a disk that is only read, one of whose copies is long gone', () => {
  it.each([500, 3000])(
    'does not give up the other one because its device stands still for a moment (a write comes after %i ms)',
    async (writtenAfterMs) => {
      const disk = await DiskInHand.open();
      const { world } = disk;
      await disk.wait(disk.write(1));
      await disk.run(2000);
      expect(disk.opened?.isDirty).toBe(false);
      world.crash(disk.host(2), true); // for good, and nobody writes
      await disk.run(60_000);
      expect(world.record.inSync).toHaveLength(2);

      const device = world.disk(disk.host(1));
      const { latencyMs } = device;
      const stillUntilMs = world.clock.now() + 5000;
      device.latencyMs = () => Math.max(0.1, stillUntilMs - world.clock.now());
      const reading = disk.read();
      await disk.run(writtenAfterMs);
      const writing = disk.write(2, 8192);
      await disk.run(10_000);
      device.latencyMs = latencyMs;
      const done = Promise.all([reading, writing, disk.read(8192)]);
      expect(await disk.wait(done, 120_000)).toEqual([1, null, 2]);
    },
  );
});

describe('the device of the only copy', () => {
  it.each(['syncs fail', 'it is full after a reboot'])(
    'is not asked for more and more where %s',
    async (how) => {
      const disk = await DiskInHand.open({ copies: 1 });
      const { world } = disk;
      const one = disk.host(1);
      await disk.writeAndFlush(1, 0, block);
      await disk.run(2000);
      let asked = 0;
      const failing = how === 'syncs fail' ? 'sync' : 'write';
      const error = new DiskError(failing === 'sync' ? 'failed' : 'full', 'injected');
      if (failing === 'write') {
        world.crash(one, true);
        world.startHost(one);
      }
      world.disk(one).fault = ({ kind, file }) => {
        if (kind !== failing || !isData(file)) return null;
        asked += 1;
        return error;
      };
      void disk.write(2, 0, { ...block, fua: failing === 'sync' });
      if (failing === 'write') void disk.flush();
      const perMinute: number[] = [];
      for (let minute = 0; minute < 6; minute += 1) {
        const before = asked;
        await disk.run(60_000);
        perMinute.push(asked - before);
      }
      expect(perMinute[5]).toBeLessThanOrEqual(2 * (perMinute[1] as number));
    },
  );

  it.each(['full', 'failed'] as const)(
    'loses nothing where a part of a bad block is written, and the table of checksums is not taken (%s)',
    async (kind) => {
      const disk = await DiskInHand.open({ copies: 1 });
      const device = disk.world.disk(disk.host(1));
      await disk.writeAndFlush(1, 4096, block);
      device.fault = ({ kind, file, offset, bytes }) =>
        kind === 'read' && isData(file) && offset < 8192 && offset + bytes > 4096
          ? new DiskError('failed', 'bad sector')
          : null;
      await disk.wait(disk.write(2, 4096));
      await disk.wait(disk.flush());
      await disk.wait(disk.write(7, 0, block)); // acknowledged, not flushed
      const { sizeBytes } = disk.world.record;
      device.fault = (asked) =>
        asked.kind === 'write' && isData(asked.file) && asked.offset >= sizeBytes
          ? new DiskError(kind, 'the table is not taken')
          : null;
      void disk.write(3, 4608);
      await disk.run(5000);
      expect(disk.hasLostWrites).toBe(false);
    },
  );

  it.each(['read', 'write'])(
    'has one bad place, and loses nothing by that when its daemon is restarted later (%s fails)',
    async (what) => {
      const disk = await DiskInHand.open({ copies: 1 }, 1);
      const { world } = disk;
      const one = disk.host(1);
      const restart = async () => {
        world.crash(one, false);
        world.startHost(one);
        await disk.run(100);
        world.open(one);
        await disk.run(1000);
      };
      await disk.writeAndFlush(1, 0, block);
      await disk.run(3000);
      await restart(); // nothing of the table is in memory
      world.disk(one).fault = ({ kind, file, offset }) =>
        kind === what &&
        isData(file) &&
        offset === (what === 'read' ? world.record.sizeBytes : 4096)
          ? new DiskError('failed', 'bad sector')
          : null;
      void disk.write(2, 4096, { length: what === 'read' ? 512 : 4096 });
      await disk.run(1000);
      await disk.wait(disk.flush());
      await disk.run(700);
      expect(disk.hasLostWrites).toBe(false);
      await restart();
      expect(disk.hasLostWrites).toBe(false);
    },
  );

  // ext4 aborts its journal, XFS shuts down, and neither takes a note of the failed sync. The operator stops the daemon,
  // unmounts, checks, mounts and starts it again; the machine is the same, and the guest stood still.
  it.each(['write', 'zero'])(
    'loses writes with a file system that gives up and is mounted anew, and the guest is told (%s)',
    async (what) => {
      const disk = await DiskInHand.open({ copies: 1 }, 1);
      const { world } = disk;
      const one = disk.host(1);
      const zero = () =>
        new Promise((resolve) => {
          disk.opened?.zero(0, 4096, { fua: false, unmap: true }, resolve);
        });
      await disk.wait(disk.write(1));
      await disk.wait(disk.flush());
      await disk.wait(what === 'write' ? disk.write(2) : zero()); // acknowledged
      const device = world.disk(one);
      device.fault = ({ kind }) => (kind === 'read' ? null : new DiskError('failed', 'read-only'));
      void disk.flush();
      await disk.run(1000);
      world.stopHost(one);
      await world.clock.until(() => !world.running.has(one), 10_000);
      for (const file of device.files.values()) {
        file.content = file.durable.copy();
        file.changes = [];
      }
      device.fault = () => null;
      world.startHost(one);
      await disk.run(100);
      world.open(one);
      await disk.run(1000);
      expect(disk.hasLostWrites).toBe(true);
    },
  );
});
