// The rules of a partial replica, one by one.

import { describe, expect, it } from 'vitest';
import { DiskError } from '../../../../src/ports/disk.ts';
import { addPartial } from '../../../support/partial-replicas.ts';
import { base, block, Degraded, KiB, last, MiB, spare, writer } from './degraded.ts';

describe('when the last whole replica dies and the absent one returns', () => {
  it('the disk has what was written before and after the partial replica was made', async () => {
    const it = await Degraded.covered();
    await it.disk.writeAndFlush(3, MiB + 512);
    it.crash(spare);
    await it.start(spare);
    expect(await it.failOver()).toBe(true);
    expect(await it.read(0, 4 * KiB, MiB, MiB + 512, MiB + KiB)).toEqual([2, 1, 1, 3, 1]);
    expect(it.partial).toBeUndefined();
    await it.start(last);
    await it.world.clock.until(() => it.world.isWhole());
    expect(it.world.difference()).toBeNull();
    expect(it.world.oracle.problems).toEqual([]);
  });

  it('the disk has sectors that lie apart in one block', async () => {
    const it = await Degraded.covered();
    for (const at of [0, KiB, 2 * KiB]) await it.disk.writeAndFlush(3, MiB + at);
    await it.failOver();
    expect(await it.read(MiB, MiB + 512, MiB + KiB, MiB + 2 * KiB)).toEqual([3, 1, 3, 3]);
  });

  it('the disk has zeros where zeros were written or space was discarded', async () => {
    const it = await Degraded.healthy();
    it.crash(base);
    await it.disk.wait(it.zero(2 * MiB, 2 * MiB));
    await it.cover();
    await it.disk.wait(it.disk.write(0, 0));
    await it.disk.wait(it.zero(MiB - 512, 128 * KiB + KiB));
    await it.disk.writeAndFlush(4, MiB + 512);
    await it.failOver();
    expect(await it.read(0, 512, 2 * MiB, 4 * MiB - 512)).toEqual([0, 1, 0, 0]);
    const around = [-KiB, -512, 0, 512, KiB, 128 * KiB, 128 * KiB + 512];
    expect(await it.read(...around.map((at) => MiB + at))).toEqual([1, 0, 0, 4, 0, 0, 1]);
  });

  it('the disk has writes of single bytes, and the bytes around them', async () => {
    const it = await Degraded.covered();
    await it.disk.wait(it.disk.write(5, MiB + 4 * KiB - 1, { length: 2 }));
    await it.disk.wait(it.zero(2 * MiB + 1, 192 * KiB));
    await it.disk.wait(it.disk.flush());
    await it.failOver();
    expect(await it.bytes(MiB + 4 * KiB - 2, 4)).toEqual([1, 5, 5, 1]);
    expect(await it.bytes(2 * MiB, 2)).toEqual([1, 0]);
    expect(await it.bytes(2 * MiB + 192 * KiB, 2)).toEqual([0, 1]);
  });

  it('a guest that waits goes on, and keeps the writes that it sends during the merge', async () => {
    const it = await Degraded.covered();
    await it.disk.wait(it.disk.write(3, MiB));
    it.crash(last);
    const writes = [it.disk.write(4, 2 * MiB)];
    await it.disk.run(5000);
    it.slowWrites(base, 300);
    await it.start(base);
    await it.world.clock.until(() => it.has('Completing'));
    await it.disk.run(100);
    writes.push(it.disk.write(5, 3 * MiB));
    await it.disk.wait(Promise.all(writes));
    expect(await it.read(0, MiB, 2 * MiB, 3 * MiB)).toEqual([2, 3, 4, 5]);
    expect(it.disk.hasLostWrites).toBe(false);
  });

  it('a merge is repeated after a crash of any host', async () => {
    const it = await Degraded.covered();
    await it.disk.writeAndFlush(3, MiB, { length: 2 * MiB });
    it.world.endSession();
    it.crash(last);
    await it.start(base);
    it.slowWrites(base, 300);
    it.world.disk(it.disk.host(spare)).latencyMs = ({ kind }) => (kind === 'read' ? 200 : 0.1);
    for (const host of [base, spare, writer]) {
      it.world.trace.length = 0;
      it.world.open(it.disk.host(writer), false, false);
      await it.world.clock.until(() => it.has('Completing'));
      await it.disk.run(host === spare ? 100 : 600);
      it.crash(host);
      await it.disk.run(3000);
      expect(it.has('partialMerged')).toBe(false);
      await it.start(host);
    }
    expect(await it.open()).toBe(true);
    it.crash(base);
    await it.start(base);
    await it.open();
    expect(await it.read(0, MiB, 3 * MiB - 512, 3 * MiB)).toEqual([2, 3, 3, 1]);
  });

  it('the disk survives the loss in the middle of the resync', async () => {
    const it = await Degraded.covered();
    it.slowWrites(base, 500);
    await it.start(base);
    await it.world.clock.until(() => it.has('Resyncing'));
    await it.disk.writeAndFlush(3, MiB);
    expect(it.world.isWhole()).toBe(false);
    it.world.endSession();
    it.crash(last);
    expect(await it.open()).toBe(true);
    expect(await it.read(0, MiB)).toEqual([2, 3]);
  });

  it('a running guest learns that the partial replica has lost unflushed writes', async () => {
    const it = await Degraded.covered();
    it.slowWrites(spare, 1);
    await it.disk.wait(it.disk.write(3, MiB));
    it.world.endSession();
    for (const host of [last, spare]) it.crash(host);
    for (const host of [base, spare]) await it.start(host);
    it.world.open(it.disk.host(writer), true, true);
    await it.disk.run(5000);
    expect(it.disk.hasLostWrites).toBe(true);
    expect(await it.read(0)).toEqual([2]);
  });

  it.each([base, spare])(
    'the record gives the merge up if host %d has lost a file',
    async (host) => {
      const it = await Degraded.covered();
      it.world.endSession();
      it.crash(spare);
      const id = host === base ? it.partial?.base : it.partial?.id;
      it.world.disk(it.disk.host(host)).substitute(`components/${id}.data`, null);
      await it.start(spare);
      expect(await it.failOver()).toBe(false);
      expect(it.partial).not.toHaveProperty('isComplete');
    },
  );

  it('a block that has rotted on the last replica is not caught up over the good one', async () => {
    const it = await Degraded.covered();
    await it.disk.writeAndFlush(3, MiB, block);
    await it.disk.run(1000);
    await it.dieWriting(last, 4, MiB + 4 * KiB);
    it.rot(last, MiB + 5);
    await it.open();
    expect(await it.read(MiB, MiB + 4 * KiB)).toEqual([3, 4]);
    expect(await it.failOver()).toBe(true);
    expect(await it.read(MiB, MiB + 4 * KiB)).toEqual([3, 4]);
  });

  it('a block that the catch-up could not read is as the guest has read it later', async () => {
    const it = await Degraded.covered();
    await it.dieWriting(last, 3, MiB);
    const heal = it.disk.unreadable(it.disk.host(last), [MiB]);
    await it.open();
    await it.disk.run(12_000);
    heal();
    expect(await it.read(MiB)).toEqual([3]);
    expect(await it.failOver()).toBe(true);
    expect(await it.read(MiB)).toEqual([3]);
  });

  it('a guest goes on with the requests that a full partial replica has refused', async () => {
    const it = await Degraded.covered();
    it.world.disk(it.disk.host(spare)).fault = ({ kind, file }) =>
      kind === 'write' && file.endsWith('.data') ? new DiskError('full', 'injected') : null;
    it.crash(last);
    const requests = [it.disk.write(3, MiB), it.zero(2 * MiB, 65 * KiB), it.disk.flush()];
    await it.start(base);
    await it.disk.wait(Promise.all(requests));
    expect(it.disk.hasLostWrites).toBe(false);
    it.crash(base);
    await it.start(base);
    await it.open();
    const zeroed = [0, 64 * KiB, 65 * KiB].map((at) => 2 * MiB + at);
    expect(await it.read(0, MiB, ...zeroed)).toEqual([2, 3, 0, 0, 1]);
  });

  it('a disk that is being restriped is merged, and then gets its new layout', async () => {
    const it = await Degraded.covered();
    const { world, disk } = it;
    world.record = { ...world.record, policy: { failuresToTolerate: 0, stripes: 1 } };
    const part = await disk.wait(it.create(writer, 'disk.m0.s0.n1'));
    it.slowWrites(writer, 500);
    const next = { stripeBytes: MiB, mirrors: [{ stripes: [part] }] };
    await disk.wait(disk.opened?.restripe(next, async () => {}) as Promise<void>);
    it.crash(last);
    const write = disk.write(3, 3 * MiB);
    await it.start(base);
    await world.clock.until(() => it.has('partialMerged'));
    expect(world.record.next).toBeDefined();
    await disk.wait(write);
    await world.clock.until(() => world.record.next === undefined);
    expect(world.record.inSync).toEqual([part.id]);
    expect(await it.read(0, MiB, 3 * MiB)).toEqual([2, 1, 3]);
  });
});

describe('a base that has old data where a resync has skipped a hole', () => {
  const old = 5 * MiB + 512 * KiB;

  /** `keeper` has joined, and is the last replica. No merge may bring the old data back. */
  async function readAfterLossOf(it: Degraded, keeper: number): Promise<unknown[]> {
    await it.disk.writeAndFlush(3, 5 * MiB);
    await it.cover(writer);
    it.world.endSession();
    it.crash(keeper);
    await it.start(base);
    if (!(await it.open())) {
      await it.start(keeper);
      await it.open();
    }
    return it.read(5 * MiB, old);
  }

  it('is not served if a third replica has joined since it left', async () => {
    const third = spare;
    const it = await Degraded.healthy(8 * MiB, 3);
    it.crash(third);
    await it.disk.writeAndFlush(2, old);
    it.crash(base);
    await it.disk.writeAndFlush(2, 4 * MiB);
    await it.disk.wait(it.zero(4 * MiB, 4 * MiB));
    await it.start(third);
    await it.world.clock.until(() => it.world.record.inSync.length === 2);
    it.crash(last);
    expect(await readAfterLossOf(it, third)).toEqual([3, 0]);
  });

  it('is not served if it has lost the discard just after the other replica joined', async () => {
    const it = await Degraded.healthy();
    const device = it.world.disk(it.disk.host(base));
    it.crash(last);
    await it.disk.writeAndFlush(2, 4 * MiB, { length: 2 * MiB });
    const file = `components/${it.world.record.inSync[0]}.data`;
    const flushed = device.files.get(file)?.durable.copy() ?? null;
    device.latencyMs = (one) => (one.kind === 'sync' && one.file === file ? 1500 : 0.1);
    await it.disk.wait(it.zero(4 * MiB, 4 * MiB));
    await it.start(last);
    await it.world.clock.until(() => it.world.isWhole());
    it.crash(base);
    device.substitute(file, flushed);
    device.latencyMs = () => 0.1;
    expect(await readAfterLossOf(it, last)).toEqual([3, 0]);
  });
});

describe('when a merge is impossible', () => {
  it.each(['open', 'being opened'])(
    'because rot on the base would pass for a torn write, a disk that is %s waits for its last replica',
    async (how) => {
      const it = await Degraded.healthy();
      await it.disk.wait(it.disk.write(2, 0, block));
      it.crash(base);
      await it.disk.writeAndFlush(2, 0, block);
      await it.cover();
      it.rot(base, 512 * KiB + 5);
      it.crash(last);
      const write = how === 'open' ? it.disk.write(4, 3 * MiB) : it.world.endSession();
      await it.start(base);
      if (write === undefined) expect(await it.open()).toBe(false);
      await it.disk.run(10_000);
      expect([it.has('partialRefused'), it.has('partialMerged')]).toEqual([true, false]);
      await it.start(last);
      await (write === undefined ? it.open() : it.disk.wait(write));
      await it.world.clock.until(() => it.world.isWhole());
      expect(await it.bytes(512 * KiB + 5, 1)).toEqual([1]);
      expect(it.world.difference()).toBeNull();
    },
  );

  it.each(['open', 'being opened'])(
    'because of a rotten block, a disk that is %s waits for its last replica',
    async (how) => {
      const it = await Degraded.covered();
      await it.disk.writeAndFlush(3, MiB);
      await it.disk.run(500);
      it.rot(spare, 5);
      it.crash(last);
      const write = how === 'open' ? it.disk.write(4, 3 * MiB) : it.world.endSession();
      await it.start(base);
      if (write === undefined) expect(await it.open()).toBe(false);
      await it.disk.run(10_000);
      expect([it.has('partialRefused'), it.has('Completing')]).toEqual([true, false]);
      await it.start(last);
      await (write === undefined ? it.open() : it.disk.wait(write));
      await it.world.clock.until(() => it.world.isWhole());
      expect(await it.read(0, MiB)).toEqual([2, 3]);
    },
  );

  it.each([
    ['nothing', true],
    ['a foreign write on the base', false],
    ['a rotten block', false],
  ])('because of %s, an open disk gives its guest up: %s', async (obstacle, isGivenUp) => {
    const it = await Degraded.healthy();
    await it.dieWriting(obstacle.includes('foreign') ? base : last, 3, 2 * MiB);
    it.crash(base);
    await it.open(true);
    await it.disk.writeAndFlush(2, 0, block);
    await it.disk.run(500);
    await it.cover();
    await it.disk.wait(it.disk.write(4, MiB));
    it.world.network.cutBothWays(it.disk.host(writer), it.disk.host(last));
    it.crash(spare);
    if (obstacle.includes('rotten')) it.rot(spare, 5);
    const write = it.disk.write(5, 3 * MiB);
    for (const host of [spare, base]) await it.start(host);
    await it.disk.run(80_000);
    expect([it.disk.hasLostWrites, it.has('partialRefused')]).toEqual([isGivenUp, !isGivenUp]);
    it.world.network.healBothWays(it.disk.host(writer), it.disk.host(last));
    if (isGivenUp) return expect(await it.read(0)).toEqual([2]);
    await it.disk.wait(write);
    expect(await it.read(0, MiB, 3 * MiB)).toEqual([2, 4, 5]);
  });

  it.each(['open', 'being opened'])(
    'because of a bad bitmap, a disk that is %s goes on with its last replica',
    async (how) => {
      const it = await Degraded.covered();
      await it.disk.wait(it.zero(MiB, 64 * KiB));
      await it.disk.writeAndFlush(3, 2 * MiB);
      await it.disk.run(500);
      it.world.isDamaged = true;
      const file = `components/${it.partial?.id}.data`;
      it.world.disk(it.disk.host(spare)).damage(file, it.world.record.sizeBytes + 5);
      it.crash(last);
      const write = how === 'open' ? it.disk.write(4, 3 * MiB) : it.world.endSession();
      await it.start(base);
      if (write === undefined) expect(await it.open()).toBe(false);
      await it.disk.run(10_000);
      expect(it.partial).not.toHaveProperty('isComplete');
      await it.start(last);
      await (write === undefined ? it.open() : it.disk.wait(write));
      expect(await it.read(0, MiB, 2 * MiB)).toEqual([2, 0, 3]);
    },
  );

  it('because the base is away, a running guest is not given up for what the partial replica has lost', async () => {
    const it = await Degraded.covered();
    const link = [it.disk.host(writer), it.disk.host(last)] as const;
    await it.disk.wait(it.disk.write(3, MiB));
    it.world.endSession();
    it.crash(spare);
    await it.start(spare);
    it.world.network.cutBothWays(...link);
    it.world.open(it.disk.host(writer), true, true);
    await it.disk.run(10_000);
    expect(it.disk.hasLostWrites).toBe(false);
    it.world.network.healBothWays(...link);
    await it.disk.run(2000);
    expect(await it.open(true)).toBe(true);
    expect(await it.read(0, MiB)).toEqual([2, 3]);
  });
});

describe('when the last whole replica returns during a merge', () => {
  /** The merge would take some 20 s. */
  async function merging(phase: 'reading' | 'copying', begin: (it: Degraded) => unknown) {
    const it = await Degraded.covered();
    for (let at = 0; at < 64; at += 1) await it.disk.wait(it.disk.write(3, MiB + at * KiB));
    await it.disk.wait(it.disk.flush());
    const result = begin(it);
    let isReading = false;
    if (phase === 'copying') it.slowWrites(base, 300);
    else
      it.world.disk(it.disk.host(spare)).latencyMs = ({ kind, file }) => {
        if (kind !== 'read' || !file.endsWith('.data')) return 0.1;
        isReading = true;
        return 1900;
      };
    await it.start(base);
    if (it.world.session === null) it.world.open(it.disk.host(writer), false, false);
    await it.world.clock.until(() => (phase === 'copying' ? it.has('Completing') : isReading));
    return { it, result };
  }
  const link = (it: Degraded) => [it.disk.host(writer), it.disk.host(last)] as const;
  const cutAndWrite = (it: Degraded) => {
    it.world.network.cutBothWays(...link(it));
    return it.disk.write(4, 2 * MiB);
  };

  it.each(['reading', 'copying'] as const)(
    'a guest goes on with it at once (%s)',
    async (phase) => {
      const { it, result } = await merging(phase, cutAndWrite);
      it.world.network.healBothWays(...link(it));
      await it.disk.wait(result as Promise<unknown>, 5000);
      expect([it.has('partialMerged'), it.has('Completing')]).toEqual([false, phase === 'copying']);
      it.slowWrites(base, 0.1);
      await it.world.clock.until(() => it.world.isWhole());
      expect(await it.read(0, MiB, 2 * MiB)).toEqual([2, 3, 4]);
      expect(it.world.difference()).toBeNull();
    },
  );

  it('a disk that is being opened is opened with it', async () => {
    const { it } = await merging('copying', (one) => {
      one.world.endSession();
      one.crash(last);
    });
    await it.start(last);
    await it.disk.run(3000);
    expect([it.disk.opened !== null, it.has('partialMerged')]).toEqual([true, false]);
    expect(await it.read(0, MiB)).toEqual([2, 3]);
  });

  it('a disk that is being opened keeps its partial replica for a further loss', async () => {
    const { it } = await merging('copying', (one) => {
      one.world.endSession();
      one.crash(last);
    });
    await it.start(last);
    await it.world.clock.until(() => it.disk.opened !== null);
    it.slowWrites(base, 0.1);
    it.world.endSession();
    it.crash(last);
    expect(await it.open()).toBe(true);
    expect(await it.read(0, MiB)).toEqual([2, 3]);
  });

  it.each(['read', 'write'])('the next merge goes on if it is too slow to %s', async (slow) => {
    const it = await Degraded.covered();
    for (let at = 0; at < 16; at += 1) await it.disk.wait(it.disk.write(3, MiB + at * KiB));
    await it.disk.wait(it.disk.flush());
    it.world.disk(it.disk.host(last)).latencyMs = ({ kind, file }) =>
      kind === slow && file.endsWith('.data') ? 4000 : 0.1;
    const request = slow === 'read' ? it.disk.read(3 * MiB) : it.disk.write(4, 2 * MiB);
    it.slowWrites(base, 300);
    await it.disk.run(15_000);
    await it.start(base);
    await it.disk.run(100_000);
    expect(it.has('partialMerged')).toBe(true);
    await it.disk.wait(request);
  });

  it('the merge goes on if it has lost writes that the guest has seen', async () => {
    const it = await Degraded.covered();
    for (let at = 0; at < 32; at += 1) await it.disk.wait(it.disk.write(3, MiB + at * KiB));
    it.crash(last);
    const write = it.disk.write(4, 2 * MiB);
    it.slowWrites(base, 300);
    await it.start(base);
    await it.world.clock.until(() => it.has('Completing'));
    await it.start(last);
    await it.disk.wait(write);
    expect([it.has('partialMerged'), it.disk.hasLostWrites]).toEqual([true, false]);
    expect(await it.read(MiB, 2 * MiB)).toEqual([3, 4]);
  });
});

describe('a partial replica', () => {
  it('made before a planned stop has every write, and outlasts its writer once the base has left', async () => {
    const it = await Degraded.healthy();
    await it.cover();
    await it.disk.wait(it.disk.write(2, 0));
    it.crash(base);
    await it.disk.writeAndFlush(3, MiB);
    await it.disk.run(1000);
    await it.open();
    await it.disk.writeAndFlush(4, 2 * MiB);
    expect(await it.failOver()).toBe(true);
    expect(await it.read(0, MiB, 2 * MiB, 3 * MiB)).toEqual([2, 3, 4, 1]);
  });

  it('has a write durably when a flush has completed', async () => {
    const it = await Degraded.covered();
    await it.disk.writeAndFlush(3, MiB);
    const sector = new Uint8Array(512);
    const file = `components/${it.partial?.id}.data`;
    it.world.disk(it.disk.host(spare)).readDurable(file, MiB, sector);
    expect(sector[0]).toBe(3);
  });

  it('brings no old data back after a discard that a crash interrupts', async () => {
    const it = await Degraded.covered();
    await it.disk.writeAndFlush(3, MiB);
    const device = it.world.disk(it.disk.host(spare));
    const bitmap = it.world.record.sizeBytes;
    device.fault = ({ kind, file, offset }) =>
      kind === 'write' && file.endsWith('.data') && offset === bitmap
        ? new DiskError('full', 'injected')
        : null;
    it.crash(last);
    void it.zero(MiB, 64 * KiB);
    await it.disk.run(200);
    expect(await it.failOver()).toBe(true);
    expect(await it.read(MiB)).toEqual([3]);
  });

  it('is not merged before it is complete', async () => {
    const it = await Degraded.healthy();
    it.crash(base);
    await it.disk.writeAndFlush(2, 0, block);
    it.slowWrites(spare, 1000);
    await it.disk.wait(addPartial(it.world, it.disk.host(spare), it.disk.host(base)));
    await it.disk.run(100);
    expect(await it.failOver()).toBe(false);
  });

  it('leaves the record before a write completes without it', async () => {
    const it = await Degraded.covered();
    it.crash(spare);
    it.world.changeTrouble = 1;
    it.world.fates.push(...Array.from({ length: 50 }, () => 'refused' as const));
    let isDone = false;
    const write = it.disk.write(3, MiB).then(() => (isDone = true));
    await it.disk.run(5000);
    expect(isDone).toBe(false);
    it.world.changeTrouble = 0;
    it.world.fates.length = 0;
    await it.disk.wait(write);
    expect(it.partial).toBeUndefined();
  });

  it('is removed when its device is full, and the guest goes on', async () => {
    const it = await Degraded.covered();
    it.world.disk(it.disk.host(spare)).fault = ({ kind }) =>
      kind === 'write' ? new DiskError('full', 'injected') : null;
    await it.disk.writeAndFlush(3, MiB);
    expect(it.partial).toBeUndefined();
  });

  it('is kept if it fails while the last whole replica is dead', async () => {
    const it = await Degraded.covered();
    for (const host of [last, spare]) it.crash(host);
    void it.disk.write(3, MiB);
    await it.disk.run(10_000);
    it.world.endSession();
    for (const host of [base, spare]) await it.start(host);
    expect(await it.open()).toBe(true);
    expect(await it.read(0)).toEqual([2]);
  });

  it('is removed by a writer that cannot reach it', async () => {
    const it = await Degraded.covered();
    it.crash(spare);
    await it.open();
    expect(it.partial).toBeUndefined();
  });

  it.each([last, spare])(
    'has what the next writer has read, after a write that reached only host %d',
    async (only) => {
      const it = await Degraded.covered();
      await it.dieWriting(only, 3, MiB);
      it.slowWrites(spare, 200);
      await it.open();
      const seen = await it.read(MiB);
      expect(seen).toEqual([only === last ? 3 : 1]);
      it.crash(spare);
      await it.start(spare);
      expect(await it.failOver()).toBe(true);
      expect(await it.read(MiB)).toEqual(seen);
    },
  );

  it('has what the next writer has read, after a discard of which it has only the bit', async () => {
    const it = await Degraded.covered();
    const { world, disk } = it;
    const link = [disk.host(writer), disk.host(last)] as const;
    let hasBit = false;
    world.disk(disk.host(spare)).latencyMs = ({ kind, file, offset }) => {
      const isBit = kind === 'write' && file.endsWith('.data') && offset === world.record.sizeBytes;
      hasBit ||= isBit;
      return isBit ? 50 : 0.1;
    };
    world.network.cutBothWays(...link);
    void it.zero(MiB, 64 * KiB);
    await world.clock.until(() => hasBit);
    it.crash(writer);
    world.network.healBothWays(...link);
    await it.start(writer);
    await disk.run(300);
    await it.open();
    expect(await it.read(MiB)).toEqual([1]);
    expect(await it.failOver()).toBe(true);
    expect(await it.read(MiB)).toEqual([1]);
  });

  it('is given up if its base has joined while the record was being changed', async () => {
    const it = await Degraded.healthy();
    const { world, disk } = it;
    it.crash(base);
    await disk.writeAndFlush(2, 0, block);
    world.fates.push('applied');
    const added = addPartial(world, disk.host(spare), disk.host(base));
    await world.clock.until(() => it.partial !== undefined);
    await it.start(base);
    await disk.wait(added);
    expect(world.isWhole()).toBe(true);
    await disk.run(2000);
    await it.dieWriting(base, 3, MiB);
    it.crash(base);
    await it.open();
    expect(await it.read(MiB)).toEqual([1]);
    expect(await it.failOver()).toBe(false);
  });

  it('is removed by the next writer if its base was getting writes', async () => {
    const it = await Degraded.healthy();
    await it.cover();
    await it.dieWriting(base, 3, MiB);
    it.crash(base);
    await it.open();
    expect(await it.read(MiB)).toEqual([1]);
    expect(await it.failOver()).toBe(false);
  });

  it('is removed by the next writer if its base was being resynchronised', async () => {
    const it = await Degraded.covered();
    await it.disk.writeAndFlush(2, 0, { length: MiB });
    it.world.disk(it.disk.host(last)).latencyMs = ({ kind }) => (kind === 'read' ? 1500 : 0.1);
    await it.start(base);
    await it.world.clock.until(() => it.has('Resyncing'));
    await it.dieWriting(base, 3, 2 * MiB);
    it.crash(base);
    await it.open();
    expect(await it.read(2 * MiB)).toEqual([1]);
    expect(await it.failOver()).toBe(false);
  });

  it('is not completed without a block that the last replica cannot read', async () => {
    const it = await Degraded.healthy();
    it.crash(base);
    await it.disk.writeAndFlush(2, 0, block);
    await it.disk.run(500);
    it.rot(last, 5);
    await it.disk.wait(addPartial(it.world, it.disk.host(spare), it.disk.host(base)));
    await it.disk.run(15_000);
    expect([it.partial, it.has('partialAdded')]).toEqual([undefined, false]);
  });

  it('is not made for a rebuild that an earlier writer has left unfinished', async () => {
    const it = await Degraded.healthy();
    const { world, disk } = it;
    const [old] = world.record.blueprint.mirrors[0].stripes;
    it.crash(base);
    await disk.writeAndFlush(2, 0);
    const added = await disk.wait(it.create(spare, 'disk.m0.s0.n1'));
    it.crash(spare);
    await disk.wait(disk.opened?.replaceReplica(old.id, added) as Promise<void>);
    const retired = { ...old, stripe: 0, stripes: 1, stripeBytes: MiB, isTracked: true } as const;
    world.record = { ...world.record, retired: [retired] };
    await it.open();
    await disk.run(1000);
    expect(await it.baseFor(spare)).toBeNull();
  });

  it('leaves the record together with a base that the audit has outvoted', async () => {
    const it = await Degraded.healthy(8 * MiB, 3);
    const { world, disk } = it;
    await it.cover(writer);
    // A write that has gone to one replica alone, and whose mark is lost.
    const { replicas } = disk.opened.state.mirrors[0];
    const bytes = new Uint8Array(4 * KiB).fill(9);
    await disk.wait(new Promise<void>((done) => replicas[0].write(0, bytes, true, done)));
    void disk.opened?.audit();
    await world.clock.until(() => world.record.inSync.length === 2);
    expect(it.partial).toBeUndefined();
    it.crash(base);
    await disk.run(3000);
    expect(await it.baseFor(base)).toBeNull();
  });

  it('is removed when the disk grows', async () => {
    const it = await Degraded.covered();
    await it.disk.wait(it.disk.opened?.grow(16 * MiB, false) as Promise<void>);
    expect(it.partial).toBeUndefined();
    await it.disk.writeAndFlush(3, 12 * MiB);
    await it.cover();
    expect(await it.failOver()).toBe(true);
    expect(await it.read(0, 12 * MiB)).toEqual([2, 3]);
  });
});

describe('a base that went away together with its writer', () => {
  async function after(death: (it: Degraded) => Promise<void>): Promise<Degraded> {
    const it = await Degraded.healthy();
    await it.disk.wait(it.disk.write(2, 0, block));
    await death(it);
    it.crash(base);
    await it.open();
    await it.disk.run(500);
    await it.cover();
    await it.disk.writeAndFlush(4, 2 * MiB);
    return it;
  }

  it('is used if its checksums are those of the last whole replica', async () => {
    const it = await after((one) => one.dieWriting(last, 3, MiB));
    expect(await it.failOver()).toBe(true);
    expect(await it.read(0, MiB, 2 * MiB, 3 * MiB)).toEqual([2, 3, 4, 1]);
  });

  it('has durably what its proof has passed on, before the proof is dropped', async () => {
    const it = await Degraded.healthy();
    const { world, disk } = it;
    const device = world.disk(disk.host(base));
    const file = `components/${world.record.inSync[0]}.data`;
    const durable = (): number => {
      const sector = new Uint8Array(512);
      device.readDurable(file, 2 * MiB, sector);
      return sector[0] as number;
    };
    await it.dieWriting(base, 3, 2 * MiB);
    it.crash(base, false);
    await it.open();
    // A resync undoes the foreign write, but only in the cache.
    const link = [disk.host(writer), disk.host(base)] as const;
    let isWritten = false;
    device.latencyMs = (one) => {
      isWritten ||= one.kind === 'write' && one.file === file;
      if (isWritten) world.network.cutBothWays(...link);
      return 0.1;
    };
    await it.start(base);
    await world.clock.until(() => isWritten);
    await disk.run(20);
    for (const host of [base, writer]) it.crash(host, false);
    device.latencyMs = () => 0.1;
    await it.start(writer);
    await it.open();
    await disk.writeAndFlush(2, 0);
    await it.cover();
    expect([durable(), typeof it.partial?.proof]).toEqual([3, 'number']);
    world.endSession();
    it.crash(last);
    world.network.healBothWays(...link);
    // A scrub would sync the file.
    device.latencyMs = (one) =>
      one.file === 'scrub' ? 5000 : one.kind === 'write' && one.file === file ? 300 : 0.1;
    await it.start(base);
    world.open(disk.host(writer), false, false);
    await world.clock.until(() => it.partial?.proof === undefined);
    expect(durable()).toBe(1);
    it.crash(base);
    await it.start(base);
    expect(await it.open()).toBe(true);
    expect(await it.read(0, 2 * MiB)).toEqual([2, 1]);
  });

  it('is refused if it has a write that no other replica has got', async () => {
    const it = await after((one) => one.dieWriting(base, 3, 128 * KiB));
    expect(await it.read(128 * KiB)).toEqual([1]);
    expect(await it.failOver()).toBe(false);
    expect(it.has('partialRefused')).toBe(true);
    await it.start(last);
    await it.open();
    await it.world.clock.until(() => it.world.isWhole());
    expect(it.world.difference()).toBeNull();
  });
});

describe('files that have gone back', () => {
  /** Returns a function that puts the host's files back as they are now. */
  async function image(it: Degraded, host: number): Promise<() => void> {
    const device = it.world.disk(it.disk.host(host));
    it.world.endSession();
    it.world.stopHost(it.disk.host(host));
    await it.disk.run(200);
    const files = [...device.files].map(([file, { durable }]) => [file, durable.copy()] as const);
    await it.start(host);
    await it.open();
    it.world.isDamaged = true;
    return () => {
      for (const [file, content] of files) device.substitute(file, content);
    };
  }

  async function rewrite(it: Degraded): Promise<void> {
    await it.disk.writeAndFlush(3, MiB);
    await it.disk.run(500);
    await it.disk.writeAndFlush(3, MiB);
    await it.disk.run(500);
  }

  it('are no base', async () => {
    const it = await Degraded.healthy();
    const restore = await image(it, base);
    await rewrite(it);
    it.crash(base);
    await it.disk.writeAndFlush(2, 0);
    await it.cover();
    restore();
    expect(await it.failOver()).toBe(false);
  });

  it('are no partial replica', async () => {
    const it = await Degraded.covered();
    const restore = await image(it, spare);
    await rewrite(it);
    it.world.endSession();
    it.world.stopHost(it.disk.host(spare));
    await it.disk.run(200);
    restore();
    await it.start(spare);
    await it.open();
    expect(it.partial).toBeUndefined();
  });

  it('are not served as the last replica, because the partial one knows better', async () => {
    const it = await Degraded.covered();
    const restore = await image(it, last);
    await rewrite(it);
    it.world.endSession();
    it.crash(last);
    restore();
    await it.start(last);
    expect(await it.open()).toBe(false);
    await it.start(base);
    expect(await it.open()).toBe(true);
    expect(await it.read(0, MiB)).toEqual([2, 3]);
  });
});
