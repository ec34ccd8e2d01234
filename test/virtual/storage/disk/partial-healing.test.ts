// A block that rots on the last whole replica comes back from the partial replica, which is kept until that has been checked.

import { describe, expect, it } from 'vitest';
import { DiskError } from '../../../../src/ports/disk.ts';
import { damageFile } from '../../../../src/simulator/world/disk/replica-damage.ts';
import { base, block, Degraded, KiB, last, MiB, spare, writer } from './degraded.ts';

/** Threes at 1 MiB are only on the last whole replica and the partial one, and no crash has left them in doubt. */
async function written(length = block.length): Promise<Degraded> {
  const it = await Degraded.covered();
  await it.disk.writeAndFlush(3, MiB, { length });
  await it.disk.run(1000);
  return it;
}

function review(it: Degraded): Promise<void> {
  const { retired = [], inSync } = it.world.record;
  const ids = retired.map(({ id }) => id);
  const plan = { sources: ids, release: ids, untrack: [], inSync };
  return it.disk.wait(it.disk.opened?.reviewRetired(plan) as Promise<void>);
}

const remove = (it: Degraded) =>
  it.disk.wait(it.disk.opened?.removePartial(it.partial.id, 'unwanted') as Promise<void>);

describe('a read of a rotten block', () => {
  it.each([
    ['data', (it: Degraded) => it.disk.write(3, MiB, block), 3],
    ['written zeros', (it: Degraded) => it.disk.write(0, MiB, block), 0],
  ])('gets its %s from the partial replica, and repairs it', async (_, change, value) => {
    const it = await Degraded.covered();
    await it.disk.wait(change(it).then(() => it.disk.flush()));
    await it.disk.run(1000);
    it.rot(last, MiB + 5);
    expect(await it.read(MiB)).toEqual([value]);
    it.crash(spare);
    expect([...(await it.read(MiB)), it.has('unreadable:')]).toEqual([value, false]);
  });

  it('gets zeros from a piece that was discarded', async () => {
    const it = await Degraded.covered();
    await it.disk.wait(it.zero(MiB, 64 * KiB));
    await it.disk.writeAndFlush(3, MiB);
    await it.disk.run(1000);
    it.rot(last, MiB + KiB);
    expect(await it.read(MiB, MiB + KiB)).toEqual([3, 0]);
  });

  it('takes the other sectors from the rotten block, if only the written one is damaged', async () => {
    const it = await written(512);
    it.rot(last, MiB + 5);
    expect(await it.read(MiB, MiB + 512)).toEqual([3, 1]);
  });

  it('takes them from the base when that returns, even if the partial replica returns later', async () => {
    const it = await written(512);
    it.rot(last, MiB + KiB);
    expect(await it.read(MiB)).toEqual(['bad-block']);
    it.crash(spare);
    await it.disk.writeAndFlush(4, 2 * MiB);
    await it.start(base);
    await it.world.clock.until(() => it.world.isWhole());
    expect(await it.read(MiB)).toEqual(['bad-block']);
    await it.start(spare);
    await review(it);
    expect(it.world.record).not.toHaveProperty('retired');
    expect(await it.read(MiB, MiB + KiB)).toEqual([3, 1]);
  });

  it('gets no older content from a retired partial replica', async () => {
    const it = await written();
    await remove(it);
    await it.disk.writeAndFlush(4, MiB, block);
    await it.disk.run(1000);
    it.rot(last, MiB + 5);
    expect(await it.read(MiB)).toEqual(['bad-block']);
  });

  it('gets no rotten content from the partial replica', async () => {
    const it = await written();
    it.rot(last, MiB + 5);
    it.rot(spare, MiB + 700);
    expect(await it.read(MiB)).toEqual(['bad-block']);
  });

  it('waits only once for a partial replica whose drive hangs', async () => {
    const it = await written(32 * KiB);
    for (let at = 0; at < 32 * KiB; at += 4 * KiB) it.rot(last, MiB + at);
    it.world.disk(it.disk.host(spare)).latencyMs = () => 600_000;
    const read = new Promise((done) => it.disk.opened?.read(MiB, 32 * KiB, (error) => done(error)));
    expect(await it.disk.wait(read, 6000)).toMatchObject({ code: 'bad-block' });
  });
});

describe('a block that has rotted unnoticed', () => {
  it('is repaired by the resync', async () => {
    const it = await written();
    it.rot(last, MiB + 5);
    await it.start(base);
    await it.world.clock.until(() => it.world.isWhole());
    it.crash(spare);
    expect([...(await it.read(MiB)), it.world.difference()]).toEqual([3, null]);
  });

  it.each<[string, (it: Degraded) => Promise<unknown>]>([
    ['repair removes it', remove],
    ['the disk grows', (it) => it.disk.wait(it.disk.opened.grow(16 * MiB, false))],
    [
      'its device is full',
      async (it) => {
        const device = it.world.disk(it.disk.host(spare));
        device.fault = ({ kind }) => (kind === 'write' ? new DiskError('full', 'injected') : null);
        await it.disk.writeAndFlush(4, 2 * MiB);
      },
    ],
    [
      'a new writer cannot reach it',
      async (it) => {
        it.crash(spare);
        await it.open();
        await it.start(spare);
      },
    ],
    [
      'its writer dies during the resync',
      async (it) => {
        it.world.disk(it.disk.host(last)).latencyMs = ({ kind }) => (kind === 'read' ? 1500 : 0.1);
        await it.start(base);
        await it.world.clock.until(() => it.has('Resyncing'));
        for (const host of [writer, base]) it.crash(host);
        it.world.disk(it.disk.host(last)).latencyMs = () => 0.1;
        await it.start(writer);
        await it.open();
      },
    ],
  ])('is repaired before the partial replica is released, if %s', async (_, drop) => {
    const it = await written();
    await drop(it);
    expect(it.partial).toBeUndefined();
    expect(it.world.record.retired).toMatchObject([{ partial: {}, isInTheWay: true }]);
    await it.disk.run(1000);
    it.rot(last, MiB + 5);
    await review(it);
    expect(it.world.record).not.toHaveProperty('retired');
    expect(await it.read(MiB)).toEqual([3]);
  });

  it('is repaired by the back-fill of the next partial replica', async () => {
    const it = await written();
    await remove(it);
    it.rot(last, MiB + 5);
    await it.cover(writer);
    expect(await it.failOver()).toBe(true);
    expect(await it.read(MiB)).toEqual([3]);
  });
});

it.each([
  ['the partial replica', spare],
  ['the last replica', last],
])('a partial replica stays complete when blocks are accepted from %s', async (_, from) => {
  const it = await written();
  it.rot(last, MiB + 5);
  await it.disk.writeAndFlush(4, MiB + KiB);
  expect(await it.read(MiB)).toEqual(['bad-block']);
  await it.disk.run(2000);
  const acceptFrom = it.disk.host(from);
  it.world.record = { ...it.world.record, acceptFrom };
  await it.disk.wait(it.disk.opened.audit(acceptFrom));
  const accepted = await it.bytes(MiB, 2 * KiB);
  expect([accepted[0], accepted[KiB], accepted[5] === 3]).toEqual([3, 4, from === spare]);
  expect(await it.failOver()).toBe(true);
  expect(await it.bytes(MiB, 2 * KiB)).toEqual(accepted);
});

describe('a retired partial replica is kept', () => {
  it('while a block is unreadable, and gives it when an operator accepts its bytes', async () => {
    const it = await written();
    it.rot(last, MiB + 5);
    // A write to a part of a bad block drops the block's checksum.
    await it.disk.writeAndFlush(4, MiB + KiB);
    expect(await it.read(MiB)).toEqual(['bad-block']);
    await remove(it);
    await review(it);
    expect(it.world.record.retired).toHaveLength(1);
    const acceptFrom = it.disk.host(spare);
    it.world.record = { ...it.world.record, acceptFrom };
    await it.disk.wait(it.disk.opened.audit(acceptFrom));
    expect(await it.read(MiB, MiB + KiB)).toEqual([3, 4]);
  });

  it('while the last replica lacks space, and completes no flush', async () => {
    const it = await written();
    await remove(it);
    const device = it.world.disk(it.disk.host(last));
    await it.disk.wait(it.disk.write(4, 2 * MiB));
    device.fault = ({ kind }) => (kind === 'write' ? new DiskError('full', 'injected') : null);
    device.latencyMs = ({ kind, file }) =>
      kind === 'sync' && file.endsWith('.data') ? 60_000 : 0.1;
    void it.disk.write(5, 2 * MiB + 4 * KiB);
    await it.disk.run(1000);
    await expect(review(it)).rejects.toMatchObject({ code: 'conflict' });
    expect(it.world.record.retired).toHaveLength(1);
  });
});

describe('a last replica whose data file is cut', () => {
  /** Beyond the cut: a whole block of threes, a sector of fours among ones, and a discarded piece. */
  async function cut(): Promise<Degraded> {
    const it = await Degraded.healthy();
    await it.disk.writeAndFlush(1, 4 * MiB, { length: 4 * MiB });
    await it.disk.run(10_000);
    it.crash(base);
    await it.disk.writeAndFlush(2, 0, block);
    await it.cover();
    await it.disk.writeAndFlush(3, 5 * MiB, block);
    await it.disk.writeAndFlush(4, 6 * MiB, { length: 512 });
    await it.disk.wait(it.zero(7 * MiB, 64 * KiB).then(() => it.disk.flush()));
    await it.disk.run(70_000);
    it.world.endSession();
    it.crash(last, false);
    const device = it.world.disk(it.disk.host(last));
    const file = [...device.files.keys()].find((name) => name.endsWith('.data'));
    it.world.isDamaged = true;
    damageFile(device, file, 'cut', { page: 1040, older: undefined, like: undefined });
    await it.start(last);
    return it;
  }
  const places = [0, 5 * MiB, 6 * MiB, 6 * MiB + 512, 7 * MiB, 7 * MiB + 64 * KiB];
  const content = [2, 3, 4, 1, 0, 1];

  it('gives way to the base and its partial replica, so that no read fails', async () => {
    const it = await cut();
    await it.start(base);
    expect(await it.open()).toBe(true);
    expect(await it.read(...places)).toEqual(content);
    expect([it.has('partialMerged'), it.has('unreadable:')]).toEqual([true, false]);
  });

  it('serves what it can prove, and gets the rest when the base returns', async () => {
    const it = await cut();
    expect(await it.open()).toBe(true);
    expect(await it.read(6 * MiB + 512)).toEqual(['bad-block']);
    await it.start(base);
    await it.world.clock.until(() => it.world.isWhole());
    it.crash(spare);
    await it.disk.run(5000);
    expect([...(await it.read(...places)), it.world.difference()]).toEqual([...content, null]);
  });

  it('gets no block that has rotted on the base', async () => {
    const it = await cut();
    await it.open();
    it.rot(base, 7 * MiB + 128 * KiB + 5);
    await it.start(base);
    await it.world.clock.until(() => it.world.record.inSync.length === 2);
    expect(await it.read(7 * MiB + 128 * KiB, 7 * MiB + 132 * KiB)).toEqual(['bad-block', 1]);
  });
});
