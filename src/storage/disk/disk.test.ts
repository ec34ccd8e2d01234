// A disk in one trouble at a time, each as it once went wrong or might.

import { beforeEach, describe, expect, it, vi } from 'vitest';
import { DiskWorld, type Session } from '../../../test/support/disk-world.ts';
import { haveRegionsOf } from '../../../test/support/small-regions.ts';
import { failing } from '../../../test/support/virtual-ports.ts';
import { componentId, type HostId } from '../../model/ids.ts';
import type { Component } from '../../model/record.ts';
import type { Peer } from '../../peer/peer.ts';
import { DiskError } from '../../ports/disk.ts';
import type { OpenDisk } from './open-disk.ts';

let world: DiskWorld;
let one: HostId;
let two: HostId;
let three: HostId;

haveRegionsOf(4096);

/** A world whose disk, with copies on hosts 1 and 2, is opened by host 3. */
async function startWorld(
  options: Partial<ConstructorParameters<typeof DiskWorld>[0]> = {},
): Promise<void> {
  world = new DiskWorld({ seed: 1, ...options });
  await world.start();
  [one, two, three] = world.hosts as [HostId, HostId, HostId];
  await open(three);
}

beforeEach(() => startWorld());

const session = () => world.session as Session;

function write(value: number, at = 0): Promise<unknown> {
  return new Promise((resolve) =>
    session().disk?.write(at, new Uint8Array(512).fill(value), false, resolve),
  );
}

function flush(): Promise<unknown> {
  return new Promise((resolve) => session().disk?.flush(resolve));
}

function read(at = 0): Promise<number> {
  return new Promise((resolve) =>
    session().disk?.read(at, 512, (_error, bytes) => resolve(bytes[0] as number)),
  );
}

const inSync = () => world.record.inSync.map((id) => String(id));
const said = (text: string) => world.trace.some((line) => line.includes(text));
const wait = <T>(promise: Promise<T>) => world.clock.wait(promise, 20_000);

async function open(...how: Parameters<DiskWorld['open']>): Promise<void> {
  world.open(...how);
  await world.clock.run(400);
}

function restartHost(...how: Parameters<DiskWorld['crash']>): void {
  world.crash(...how);
  world.startHost(how[0]);
}

async function writeAndFlush(value: number, at = 0): Promise<void> {
  await wait(write(value, at));
  await wait(flush());
}

async function expectEqualCopiesSoon(): Promise<void> {
  await world.clock.until(() => inSync().length === 2, 20_000);
  expect(world.difference()).toBe(null);
}

function watch(work: Promise<unknown>): { isDone: boolean } {
  const watched = { isDone: false };
  void work.then(() => (watched.isDone = true));
  return watched;
}

describe('a disk', () => {
  it('reads what it wrote, and zeros elsewhere', async () => {
    await wait(write(7, 512));
    expect([await wait(read(0)), await wait(read(512))]).toEqual([0, 7]);
  });

  it('acknowledges no write without a copy before the record says that it does not count', async () => {
    world.crash(two, true);
    const writing = watch(write(1));
    world.fates.push('refused', 'refused');
    await world.clock.until(() => writing.isDone, 20_000);
    expect(inSync()).toEqual(['disk.m0.s0']);
  });

  it('keeps what it wrote last where the daemon of its only copy is told to end', async () => {
    await startWorld({ copies: 1 });
    const disk = world.disk(one);
    let syncs = 0;
    disk.latencyMs = ({ kind }) => (kind === 'sync' && syncs++ === 0 ? 100 : 0.1);
    const last = write(1).then(() => write(2));
    await world.clock.run(10);
    world.stopHost(one);
    const other = read(8192);
    await world.clock.run(200);
    world.startHost(one);
    await wait(Promise.all([last, other]));
    expect(await wait(read())).toBe(2);
  });

  it('waits for a sync that has much to write, and not for a device that hangs', async () => {
    const disk = world.disk(two);
    disk.latencyMs = ({ kind }) => (kind === 'sync' ? 7000 : 0.1);
    disk.endedWrites = 0;
    let isWriting = true;
    const writeOn = () => {
      disk.endedWrites = (disk.endedWrites ?? 0) + 20;
      if (isWriting) world.clock.after(200, writeOn);
    };
    writeOn();
    await wait(flush());
    expect(inSync()).toHaveLength(2);
    isWriting = false;
    const beganAtMs = world.clock.now();
    await wait(flush());
    expect(inSync()).toHaveLength(1);
    expect(world.clock.now() - beganAtMs).toBeLessThan(4000);
  });

  /** Makes each sync of a device take `ms`, while the device keeps making progress. */
  function syncsTake(disk: { endedWrites: number | null; latencyMs: unknown }, ms: number): void {
    disk.latencyMs = ({ kind }: { kind: string }) => (kind === 'sync' ? ms : 0.1);
    disk.endedWrites = 0;
    const writeOn = () => {
      disk.endedWrites = (disk.endedWrites ?? 0) + 20;
      world.clock.after(200, writeOn);
    };
    writeOn();
  }

  it('waits for the bit of a write to a new region, too, where the device has much to write', async () => {
    syncsTake(world.disk(two), 3000);
    await wait(flush()); // so that the device is known to make progress
    await wait(write(5, 20_480));
    expect(inSync()).toHaveLength(2);
  });

  it('keeps a copy whose daemon restarts during a sync that has much to write', async () => {
    await writeAndFlush(1);
    await wait(write(2));
    const disk = world.disk(two);
    const { latencyMs } = disk;
    syncsTake(disk, 7000);
    const flushing = flush();
    await world.clock.run(4000);
    world.crash(two, false);
    disk.latencyMs = latencyMs;
    await world.clock.run(300);
    world.startHost(two);
    await wait(flushing);
    expect(said('copyLost')).toBe(false);
  });

  it('waits for its last copy, and removes neither', async () => {
    world.crash(one, false);
    world.crash(two, false);
    const writing = watch(write(1));
    await world.clock.run(10_000);
    expect(writing.isDone).toBe(false);
    expect(inSync().length).toBeGreaterThan(0);
    world.startHost(one);
    world.startHost(two);
    await world.clock.until(() => writing.isDone, 20_000);
    await world.clock.until(() => inSync().length === 2, 20_000);
    expect(said('writes lost')).toBe(false);
  });

  it('does without one of its copies that were all away when another is back', async () => {
    await wait(write(1));
    for (const host of [one, two]) {
      world.crash(one, false);
      world.crash(two, false);
      const writing = watch(write(2));
      await world.clock.run(10_000); // each copy is kept, because there is no other
      world.startHost(host);
      await world.clock.until(() => writing.isDone, 20_000);
      expect(inSync()).toHaveLength(1);
      world.startHost(host === one ? two : one);
      await world.clock.until(() => inSync().length === 2, 20_000);
    }
  });

  it.each(['full', 'failed'] as const)(
    'copies to another copy what a guest waits to write to its last one (%s)',
    async (kind) => {
      await wait(write(1));
      await wait(write(1, 20_480));
      world.crash(two, false);
      await wait(write(2, 20_480));
      world.disk(one).fault = (asked) =>
        asked.kind === 'write' && asked.file.endsWith('.data') && asked.offset < 4096
          ? new DiskError(kind, 'no')
          : null;
      const writing = write(3);
      await world.clock.run(5000);
      world.startHost(two);
      await wait(writing);
      expect(inSync()).toEqual(['disk.m1.s0']);
      expect([await wait(read()), await wait(read(20_480))]).toEqual([3, 2]);
      world.disk(one).fault = () => null;
      await world.clock.until(() => inSync().length === 2, 120_000);
      await wait(flush());
      expect(world.difference()).toBe(null);
      expect(said('writes lost')).toBe(false);
    },
  );

  it('removes nobody because daemons restarted', async () => {
    await wait(write(1));
    for (const host of [one, two]) {
      restartHost(host, false);
    }
    await wait(write(2, 512));
    expect([await wait(read(0)), await wait(read(512))]).toEqual([1, 2]);
    expect(said('copyLost')).toBe(false);
  });

  it('removes a copy that lost un-synced writes, and brings it back', async () => {
    await wait(write(1));
    restartHost(two, true);
    await wait(write(2, 512));
    expect(said('copyLost')).toBe(true);
    await expectEqualCopiesSoon();
    expect(said('writes lost')).toBe(false);
  });

  it('keeps a copy that had everything flushed when its power failed', async () => {
    await writeAndFlush(1);
    restartHost(two, true);
    await wait(write(2, 512));
    expect(said('copyLost')).toBe(false);
  });

  it('does not rely on a copy that lost writes of before a restart of the writer', async () => {
    await wait(write(9, 20_480));
    await open(three, true);
    world.crash(two, true); // without a write or a flush since
    world.startHost(two);
    await wait(write(2, 0));
    await expectEqualCopiesSoon();
    expect(await wait(read(20_480))).toBe(9);
  });

  it('brings a copy back whose device has failed to sync, with no restart of its daemon', async () => {
    await wait(write(1));
    world.disk(two).fault = failing('sync', '.data', 'failed');
    await wait(flush());
    expect(inSync()).toEqual(['disk.m0.s0']);
    world.disk(two).fault = () => null;
    await world.clock.until(() => inSync().length === 2, 20_000);
    await wait(flush());
    world.crash(one, true);
    restartHost(two, true);
    expect(await wait(read())).toBe(1);
    expect(said('writes lost')).toBe(false);
  });

  it('does not vouch for what its only copy has failed to sync', async () => {
    world.crash(one, true);
    await writeAndFlush(1);
    await wait(write(2));
    world.disk(two).fault = failing('sync', '.data', 'failed');
    void flush();
    await world.clock.run(400);
    world.disk(two).fault = () => null;
    await world.clock.until(() => said('writes lost'), 20_000);
    await world.clock.run(400);
    await wait(flush());
    const found = await wait(read());
    restartHost(two, true);
    expect(await wait(read())).toBe(found);
  });

  it.each(['failed', 'full'] as const)(
    'goes on with its only copy that could not note for once what is written to it (%s)',
    async (kind) => {
      world.crash(one, true);
      await writeAndFlush(1);
      world.disk(two).fault = failing('sync', '.head', kind);
      const writing = write(2, 20_480);
      await world.clock.run(50);
      world.disk(two).fault = () => null;
      await wait(writing);
      expect(await wait(read(20_480))).toBe(2);
      expect(said('writes lost')).toBe(false);
    },
  );

  it.each([
    'a scrub has ended',
    'its daemon was restarted',
    'its daemon has ended as told',
    'it was taken in vain, and its daemon has ended as told',
  ])('does not vouch for what a copy has failed to sync though %s since', async (since) => {
    world = new DiskWorld({ seed: 1, copies: 1 });
    world.scrubIntervalMs = 10_000;
    await world.start();
    await world.clock.run(500); // the scrub has opened it
    await open(three);
    await writeAndFlush(1);
    await wait(write(2));
    // The sync of a bit fails as well, after which the head takes nothing more. In all cases but one it can not be
    // opened anew at first, either.
    const disk = world.disk(one);
    const failed: string[] = [];
    disk.latencyMs = ({ kind, file }) => (kind === 'sync' && file.endsWith('.data') ? 5 : 0.1);
    disk.fault = ({ kind, file }) => {
      if (kind === 'sync') failed.push(file);
      else if (kind !== 'open' || since === 'its daemon was restarted') return null;
      return new DiskError('failed', 'injected');
    };
    void flush();
    void write(3, 20_480);
    await world.clock.until(() => failed.length === 2, 1000);
    if (since.includes('in vain')) await world.clock.run(1000);
    world.crash(three, true);
    await world.clock.run(10);
    disk.fault = () => null;
    if (since === 'a scrub has ended') await world.clock.run(15_000);
    else {
      if (since === 'its daemon was restarted') world.crash(one, false);
      else world.stopHost(one);
      await world.clock.until(() => !world.running.has(one), 1000);
      world.startHost(one);
    }
    await open(two);
    const found = await wait(read());
    await wait(flush());
    restartHost(one, true);
    await open(two);
    expect(await wait(read())).toBe(found);
  });

  it('waits, after a loss, for the other copy, which only its daemon left', async () => {
    await wait(write(1));
    world.crash(two, false);
    restartHost(one, true);
    const reading = read();
    await world.clock.run(700);
    world.startHost(two);
    expect(await wait(reading)).toBe(1);
    await world.clock.until(() => said('copyRestored'), 20_000);
    expect(world.difference()).toBe(null);
    expect(said('writes lost')).toBe(false);
  });

  it('has what was flushed for the next one, and says so, where the other copy does not come back', async () => {
    await writeAndFlush(1);
    await wait(write(2));
    world.crash(two, false);
    restartHost(one, true);
    // A client that knows of the second write must not be told that it is durable, nor read what is there instead.
    const told = vi.fn<() => void>();
    void read().then(told);
    void flush().then(told);
    await world.clock.run(6000);
    expect(said('writes lost')).toBe(true);
    expect(told).not.toHaveBeenCalled();
    expect([1, 2]).toContain(await wait(read()));
    world.startHost(two);
    await expectEqualCopiesSoon();
  });

  it.each(['at work', 'that has found the guest'])(
    'tells of lost writes again where a writer %s died before it had ended the guest',
    async (which) => {
      world.endsGuestAfterMs = 50;
      await writeAndFlush(1);
      await wait(write(2));
      for (const host of [one, two]) {
        world.disk(host).cutPower('lose');
        world.crash(host, false);
      }
      const restart = async () => {
        restartHost(three, false);
        await world.clock.run(100);
        world.open(three, true);
      };
      const timesTold = () => world.trace.filter((line) => line.endsWith('writes lost')).length;
      if (which === 'at work') void flush(); // what is lost must not be vouched for when the copies are back
      for (const host of [one, two]) world.startHost(host);
      if (which !== 'at work') await restart();
      await world.clock.until(() => timesTold() === 1, 20_000);
      await world.clock.run(30);
      await restart();
      await world.clock.until(() => timesTold() === 2, 5000);
    },
  );

  it('keeps copies equal that both lost writes', async () => {
    await wait(write(1));
    for (const host of [one, two]) {
      restartHost(host, true);
    }
    void write(2, 512);
    await world.clock.until(() => said('writes lost'), 20_000);
    await expectEqualCopiesSoon();
  });

  it.each([1, 2])(
    'serves nothing of the writer before it that a loss of power could undo (%i copies)',
    async (copies) => {
      const counting = copies === 1 ? [two] : [one, two];
      if (copies === 1) world.crash(one, true);
      await writeAndFlush(1);
      await wait(write(2)); // of a guest that ends, while the machines of the copies go on
      world.open(three);
      await world.clock.until(() => world.session?.disk != null, 20_000);
      const seen = await wait(read());
      await wait(write(3, 20_480)); // may be lost by all
      for (const host of counting) {
        world.disk(host).cutPower('lose');
        restartHost(host, true);
      }
      await world.clock.run(400);
      await open(three);
      expect(await wait(read())).toBe(seen);
    },
  );

  /** Only host 2 has what a guest was writing when its writer died. The next writer reads from host 1, slowly, to make
   * the copies equal. */
  async function interruptWrites(writer: HostId, unreached: readonly HostId[]): Promise<void> {
    await wait(write(1));
    await writeAndFlush(1, 20_480);
    for (const host of unreached) world.network.cutBothWays(writer, host);
    void write(2);
    void write(2, 20_480);
    await world.clock.run(100);
    world.crash(writer, true);
    for (const host of unreached) world.network.healBothWays(writer, host);
    world.startHost(writer);
    await world.clock.run(400);
    world.disk(one).latencyMs = ({ kind, file }) =>
      kind === 'read' && file.endsWith('.data') ? 500 : 1;
    world.open(writer);
    await world.clock.until(() => world.session?.disk != null, 20_000);
    await world.clock.run(100);
  }

  it('serves nothing that one copy holds alone while the record still counts the other one', async () => {
    await interruptWrites(three, [one]);
    // Host 1 fails during this reconciliation, and the record can not be changed.
    world.crash(one, false);
    world.fates.push(...Array.from({ length: 40 }, () => 'refused' as const));
    let seen: number | null = null;
    void read(20_480).then((value) => {
      seen = value;
    });
    await world.clock.run(5000);
    world.fates.length = 0;
    world.disk(one).latencyMs = () => 1;
    world.startHost(one);
    world.open(three);
    await world.clock.until(() => world.session?.disk != null, 20_000);
    expect([null, await wait(read(20_480))]).toContain(seen);
  });

  it.each([1, 2])(
    'makes copies equal though host %i was away meanwhile, and could not be removed',
    async (away) => {
      await interruptWrites(three, [one]);
      const host = away === 1 ? one : two;
      world.crash(host, false);
      world.fates.push(...Array.from({ length: 40 }, () => 'refused' as const));
      await world.clock.run(5000);
      world.startHost(host);
      await world.clock.run(3000);
      world.fates.length = 0;
      await world.clock.until(() => session().disk?.isDirty === false, 20_000);
      expect(inSync()).toHaveLength(2);
      expect(world.difference()).toBe(null);
    },
  );

  it('makes copies equal though one of three is removed while the one that is read is away for a moment', async () => {
    world = new DiskWorld({ seed: 1, hosts: 4, copies: 3 });
    await world.start();
    const four = world.hosts[3] as HostId;
    await open(four);
    await interruptWrites(four, [one, three]);
    world.crash(three, false);
    await world.clock.run(2000);
    world.crash(one, false);
    void read(8192);
    await world.clock.run(700);
    world.startHost(one);
    await world.clock.run(5000);
    world.startHost(three);
    await world.clock.until(() => session().disk?.isDirty === false, 20_000);
    expect(inSync()).toHaveLength(3);
    expect(world.difference()).toBe(null);
  });

  it('makes copies equal though the device of one is full when the lease ends for a moment', async () => {
    await interruptWrites(three, [one]);
    const disk = world.disk(one);
    disk.fault = failing('write', '.data', 'full');
    const writing = watch(write(3, 8192));
    session().setGate(false);
    await world.clock.run(1000);
    disk.fault = () => null;
    session().setGate(true);
    await world.clock.until(() => writing.isDone, 20_000);
    await world.clock.until(() => session().disk?.isDirty === false, 20_000);
    expect(inSync()).toHaveLength(2);
    expect(world.difference()).toBe(null);
  });

  it('removes a joining copy in trouble through the record, which may count it already', async () => {
    world.crash(two, true);
    await wait(write(1));
    world.startHost(two);
    // The join is committed, but for seconds nobody hears of it.
    world.fates.push(...Array.from({ length: 8 }, () => 'applied' as const));
    await world.clock.until(() => inSync().length === 2, 20_000);
    world.crash(two, true);
    await wait(write(2));
    expect(inSync()).toEqual(['disk.m0.s0']);
  });

  const refusals = Array.from({ length: 30 }, () => 'refused' as const);

  /** Brings the copy on host 2 back. The change of the record by which it joins has the first of these fates. */
  async function joinSecond(...fates: typeof world.fates): Promise<void> {
    world.crash(two, true);
    await wait(write(1));
    world.startHost(two);
    world.fates.push(...fates);
    await world.clock.until(() => world.fates.length < fates.length, 20_000);
  }

  it('removes no copy for one that may not have joined, and was in trouble before that was known', async () => {
    await joinSecond('late');
    world.record = { ...world.record }; // it does not happen
    world.crash(two, false);
    world.fates.push(...refusals);
    const writing = write(2);
    await world.clock.run(4000);
    world.fates.length = 0;
    world.startHost(two);
    await wait(writing);
    await world.clock.until(() => inSync().length === 2, 20_000);
    world.crash(one, false);
    await wait(write(3));
    expect(inSync()).toEqual(['disk.m1.s0']);
    expect(world.oracle.problems).toEqual([]);
  });

  it('removes no copy for one that has lost writes before it could join', async () => {
    await joinSecond(...refusals);
    await wait(write(2));
    world.crash(one, false);
    restartHost(two, true);
    void write(3);
    await world.clock.until(() => said('writes lost'), 20_000);
    world.fates.length = 0;
    await world.clock.until(() => said('with epoch 2') && world.session?.disk != null, 20_000);
    expect(inSync()).toEqual(['disk.m1.s0']);
    expect(world.oracle.problems).toEqual([]);
  });

  it.each(['the other one is back', 'that is done'])(
    'removes no copy for one that was removed amid a reconciliation, and stays, until %s',
    async (until) => {
      for (let at = 4096; at < 24_576; at += 4096) void write(1, at);
      await wait(write(1));
      const disk = world.disk(one);
      const isRead = ({ kind, file }: { kind: string; file: string }) =>
        kind === 'read' && file.endsWith('.data');
      disk.latencyMs = (asked) => (isRead(asked) ? 1500 : 0.1);
      world.open(three);
      await world.clock.until(() => world.session?.disk != null, 20_000);
      await world.clock.run(700);
      const { latencyMs } = disk;
      // One copy is removed, but nobody hears of it. Then the other copy is silent.
      world.crash(two, false);
      world.fates.push('applied', ...refusals);
      await world.clock.until(() => inSync().length === 1, 20_000);
      disk.latencyMs = () => 20_000;
      void read();
      await world.clock.run(2500);
      if (until === 'that is done') disk.latencyMs = latencyMs;
      world.startHost(two);
      await world.clock.run(15_000);
      world.fates.length = 0;
      await world.clock.run(5000);
      world.crash(one, false);
      await wait(write(3));
      expect(inSync()).toEqual(['disk.m1.s0']);
      expect(world.oracle.problems).toEqual([]);
    },
  );

  it('brings a copy back soon after the only other one, for which requests have waited long', async () => {
    world.crash(two, true);
    for (let at = 0; at < 24_576; at += 4096) void write(1, at);
    await wait(write(1));
    world.disk(one).latencyMs = ({ kind, file }) =>
      kind === 'read' && file.endsWith('.data') ? 100 : 1;
    world.startHost(two);
    await world.clock.until(() => said('Resyncing the replica'), 20_000);
    await world.clock.run(50);
    world.crash(one, false);
    void write(2);
    void write(2, 4096);
    await world.clock.run(3_600_000);
    expect(inSync()).toEqual(['disk.m0.s0']);
    world.startHost(one);
    await world.clock.until(() => inSync().length === 2, 60_000);
  });

  it('takes a mirror away that is joining through the record, which may count it already', async () => {
    world.crash(two, true);
    await wait(write(1));
    world.startHost(two);
    world.fates.push(...Array.from({ length: 8 }, () => 'applied' as const));
    await world.clock.until(() => inSync().length === 2, 20_000);
    world.record = { ...world.record, policy: { failuresToTolerate: 0, stripes: 1 } };
    const gone = world.record.blueprint.mirrors[1]?.stripes.map(({ id }) => id) ?? [];
    const removal = (session().disk as OpenDisk).removeMirror(new Set(gone)).catch(String);
    await wait(write(2));
    expect(inSync()).toEqual(['disk.m0.s0']);
    await wait(removal);
  });

  it('answers a read that was under way with a mirror as it was taken away', async () => {
    await wait(write(1));
    world.disk(one).latencyMs = ({ kind }) => (kind === 'read' ? 900 : 1);
    const reading = read();
    world.record = { ...world.record, policy: { failuresToTolerate: 0, stripes: 1 } };
    const gone = world.record.blueprint.mirrors[0]?.stripes.map(({ id }) => id) ?? [];
    await wait((session().disk as OpenDisk).removeMirror(new Set(gone)));
    expect(inSync()).toEqual(['disk.m1.s0']);
    expect(await wait(reading)).toBe(1);
  });

  it('brings a copy back that was being taken when it was to be taken away, and stayed', async () => {
    world.crash(two, true);
    await wait(write(1));
    world.startHost(two);
    let isBeingTaken = false;
    world.disk(two).latencyMs = ({ file }) => {
      isBeingTaken ||= file === 'components/disk.m1.s0.head';
      return 30;
    };
    await world.clock.until(() => isBeingTaken, 20_000);
    world.record = { ...world.record, policy: { failuresToTolerate: 0, stripes: 1 } };
    const gone = world.record.blueprint.mirrors[1]?.stripes.map(({ id }) => id) ?? [];
    world.fates.push('refused');
    const removal = (session().disk as OpenDisk).removeMirror(new Set(gone));
    await expect(wait(removal)).rejects.toMatchObject({ code: 'inaccessible' });
    await world.clock.until(() => inSync().length === 2, 20_000);
  });

  it('serves nobody who opened it before somebody else did', async () => {
    await wait(write(1));
    const old = session();
    world.open(two);
    await world.clock.run(500);
    old.isOpen = true; // a gate that errs
    let acknowledged = false;
    old.disk?.write(0, new Uint8Array(512).fill(8), false, (error) => {
      acknowledged = error === null;
    });
    await wait(write(2));
    await world.clock.run(5000);
    expect(acknowledged).toBe(false);
    expect(await wait(read())).toBe(2);
    expect(said('ends: fenced') || old.isOver).toBe(true);
  });

  it('can not be opened again with an older epoch', async () => {
    world.record = { ...world.record, fence: { epoch: 99 as never, open: 1 } };
    world.open(two);
    await world.clock.run(1000);
    expect(said('has been opened with fence 99.1')).toBe(true);
    expect(world.session).toBe(null);
  });

  it('answers nothing while the gate is closed, and goes on when it opens', async () => {
    await wait(write(1));
    session().setGate(false);
    let done = 0;
    void write(2).then(() => {
      done += 1;
    });
    void read().then(() => {
      done += 1;
    });
    await world.clock.run(5000);
    expect(done).toBe(0);
    session().setGate(true);
    await world.clock.until(() => done === 2, 5000);
  });

  it('gives no answer of a read during which the gate was closed', async () => {
    world.slowestMs = 1;
    await wait(write(1));
    for (const host of [one, two]) world.disk(host).latencyMs = () => 100;
    const reading = watch(read());
    await world.clock.run(50);
    session().setGate(false);
    await world.clock.run(5000);
    expect(reading.isDone).toBe(false);
    session().setGate(true);
    await world.clock.until(() => reading.isDone, 5000);
  });

  it('gives no answer of a read that had to repair a block while its lease ended', async () => {
    await writeAndFlush(1);
    const old = session();
    world.disk(one).damage('components/disk.m0.s0.data', 0);
    world.disk(one).latencyMs = ({ kind, file }) =>
      kind === 'write' && file.endsWith('.data') ? 1800 : 1;
    const answered = vi.fn<() => void>();
    old.disk?.read(0, 512, answered);
    await world.clock.run(100);
    // Another writer, which does not reach host 1, opens the disk and writes before the block is repaired.
    world.network.cutBothWays(one, two);
    world.open(two);
    await world.clock.until(() => world.session?.disk != null, 1500);
    await world.clock.wait(write(2), 1500);
    await world.clock.run(3000);
    expect(answered).not.toHaveBeenCalled();
  });

  it('serves nothing that has rotted since it was written, also where it was closed meanwhile', async () => {
    world.crash(two, false);
    await writeAndFlush(1);
    await wait((session().disk as OpenDisk).close());
    world.disk(one).damage('components/disk.m0.s0.data', 0);
    await open(three);
    const reading = new Promise((resolve) => session().disk?.read(0, 512, resolve));
    expect(await wait(reading)).toMatchObject({ code: 'bad-block' });
  });

  it('waits at its close for what is in flight', async () => {
    const writing = write(3);
    const closing = session().disk?.close();
    await wait(writing);
    await wait(closing as Promise<void>);
    const after = new Promise((resolve) => session().disk?.read(0, 512, resolve));
    expect(await after).toMatchObject({ code: 'stopped' });
  });

  /** Replaces the copy on host 2 by a new one on host 3. */
  async function replaceSecond(): Promise<void> {
    const old = world.record.blueprint.mirrors[1]?.stripes[0] as Component;
    const added = { ...old, id: componentId(`${old.id}.r9`), host: three };
    const { id: component, sizeBytes } = added;
    const request = { component, object: world.record.id, sizeBytes, mustCopyAll: true, format: 2 };
    await wait(
      world.running.get(three)?.peer.ask(three, 'component.create', request, 1000) as never,
    );
    await wait((session().disk as OpenDisk).replaceReplica(old.id, added));
  }

  async function loseSecond(): Promise<void> {
    await writeAndFlush(1, 20_480);
    await world.clock.run(1000); // its bit is cleared
    world.crash(two, true);
    await wait(write(2));
    expect(said('copyLost')).toBe(true);
  }

  it('makes a copy anew elsewhere, with what was written long before, too', async () => {
    await loseSecond();
    await replaceSecond();
    await expectEqualCopiesSoon();
    world.crash(one, true);
    expect(await wait(read(20_480))).toBe(1);
    expect(await wait(read())).toBe(2);
  });

  it('makes a copy anew though the writer ends in between, and its record was late', async () => {
    await loseSecond();
    world.fates.push('applied', 'late');
    await replaceSecond();
    world.open(one);
    await expectEqualCopiesSoon();
    world.endSession();
    world.crash(one, true);
    world.open(three);
    await world.clock.run(3000);
    expect(await wait(read(20_480))).toBe(1);
  });

  it('goes on with a copy that is made anew where another writer was interrupted', async () => {
    await startWorld({ sizeBytes: 512 * 1024 });
    // Holes would be skipped before the writer is interrupted.
    const data = new Uint8Array(world.record.sizeBytes).fill(1);
    await wait(new Promise((resolve) => world.session?.disk?.write(0, data, true, resolve)));
    await world.clock.run(400);
    world.crash(two, true);
    await wait(write(2));
    await replaceSecond();
    const toCopy = () =>
      world.trace
        .flatMap((line) => /Resyncing .* \((\d+) regions/.exec(line)?.[1] ?? [])
        .map(Number);
    await world.clock.until(() => toCopy().length === 1, 2000);
    await world.clock.run(150);
    expect(inSync()).toHaveLength(1);
    world.open(one);
    await world.clock.until(() => inSync().length === 2, 20_000);
    const [first = 0, second = 0] = toCopy();
    expect(first).toBe(128);
    expect(second).toBeLessThan(100);
    expect(world.difference()).toBe(null);
  });

  it('refuses to make a component once more, and leaves it as it is', async () => {
    await wait(write(1));
    const made = world.record.blueprint.mirrors[1]?.stripes[0] as Component;
    const { id: component, sizeBytes } = made;
    const peer = world.running.get(three)?.peer as Peer;
    const again = peer.ask(two, 'component.create', { component, object: 'disk', sizeBytes }, 1000);
    await expect(wait(again)).rejects.toMatchObject({ code: 'conflict' });
    await wait(write(2, 512));
    expect(world.difference()).toBe(null);
    expect(inSync()).toHaveLength(2);
  });

  it('replaces no copy that counts', async () => {
    const counting = world.record.blueprint.mirrors[1]?.stripes[0] as Component;
    const added = { ...counting, id: componentId('x.m1.s0.r2'), host: three };
    const disk = session().disk as OpenDisk;
    await expect(wait(disk.replaceReplica(counting.id, added))).rejects.toThrow('is in use');
  });

  it('ends an attempt to stripe it otherwise when it is closed while the components are made', async () => {
    const disk = session().disk as OpenDisk;
    const component = {
      ...(world.record.blueprint.mirrors[0]?.stripes[0] as Component),
      id: componentId('disk.m0.s0.next'),
    };
    const tree = { stripeBytes: 4096, mirrors: [{ stripes: [component] }] };
    let made = () => {};
    const attempt = disk.restripe(tree, () => new Promise((resolve) => (made = resolve)));
    const ended = wait(attempt).catch(String);
    await world.clock.run(400);
    await wait(disk.close());
    made();
    expect(await ended).toContain('aborted');
  });
});
