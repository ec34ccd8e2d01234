// A disk of which one replica is away: what the next writer has to reconcile, and what the resync has to copy.

import { describe, expect, it } from 'vitest';
import { componentId, storeId } from '../../../../src/model/ids.ts';
import type { Component } from '../../../../src/model/record.ts';
import { syncFile, writeTo } from '../../../../src/ports/disk-calls.ts';
import { headerPath } from '../../../../src/storage/component/layout.ts';
import { decodeSlots, encodeSlot, slotBytes } from '../../../../src/storage/component/meta.ts';
import { DiskInHand } from '../../../support/disk-in-hand.ts';

const KiB = 1024;
const MiB = 1024 * KiB;
const regions = 8;
const page = { length: 8 * KiB };
const placeIn = (region: number) => region * MiB + (region + 1) * 64 * KiB;

/** Three replicas, full of data, and a fourth host that writes. */
async function full(format: 1 | 2 = 2): Promise<DiskInHand> {
  const disk = await DiskInHand.open({ hosts: 4, copies: 3, sizeBytes: regions * MiB, format }, 4);
  await disk.writeAndFlush(1, 0, { length: regions * MiB });
  await disk.run(500);
  // The data is old, so the activity logs do not know it.
  await restart(disk, [1, 2, 3], 'stop');
  return disk;
}

/** Host 3 has missed one page in each region. The last write was just now. */
async function degraded(format: 1 | 2 = 2): Promise<DiskInHand> {
  const disk = await full(format);
  disk.world.stopHost(disk.host(3));
  await disk.run(100);
  // The first write evicts the replica, which flushes the others.
  for (let at = 0; at < regions; at += 1) await disk.wait(disk.write(2, placeIn(at), page));
  return disk;
}

async function writePages(disk: DiskInHand, value: number, shift = 0): Promise<void> {
  const writes = Array.from({ length: regions }, (_, at) =>
    disk.write(value, placeIn(at) + shift, page),
  );
  await disk.wait(Promise.all(writes));
}

/** Counts the bytes of data that are written to these hosts from now on. */
function countWrites(disk: DiskInHand, ...hosts: number[]): () => number {
  let total = 0;
  for (const host of hosts) {
    disk.world.disk(disk.host(host)).fault = ({ kind, file, offset, bytes }) => {
      if (kind === 'write' && file.endsWith('.data') && offset < regions * MiB) total += bytes;
      return null;
    };
  }
  return () => total;
}

async function openOn(disk: DiskInHand, host: number): Promise<void> {
  disk.world.open(disk.host(host), false, false);
  await disk.world.clock.until(() => disk.world.session?.disk != null, 20_000);
}

async function restart(disk: DiskInHand, hosts: number[], how: 'stop' | 'kill' | 'power') {
  const { world } = disk;
  for (const host of hosts) {
    if (how === 'stop') world.stopHost(disk.host(host));
    else world.crash(disk.host(host), how === 'power');
  }
  await disk.run(100);
  for (const host of hosts) world.startHost(disk.host(host));
  await disk.run(100);
}

/** Returns the bytes that host 3 is sent when it is back. */
async function resynced(disk: DiskInHand): Promise<number> {
  const { world } = disk;
  const sent = countWrites(disk, 3);
  world.startHost(disk.host(3));
  await world.clock.until(() => world.isWhole(), 20_000);
  expect(world.difference()).toBeNull();
  return sent();
}

const changesOfWriter: Record<string, (disk: DiskInHand) => Promise<unknown>> = {
  'a clean close': (disk) => disk.wait(disk.opened?.close() as Promise<void>),
  'a migration': (disk) => disk.wait(new Promise<void>((done) => disk.opened?.checkpoint(done))),
  'a crash of the idle writer': (disk) => disk.run(1000),
  'a crash of all daemons': (disk) => disk.run(1000).then(() => restart(disk, [1, 2, 4], 'kill')),
  'a power cut of all hosts': (disk) =>
    disk.run(1000).then(() => restart(disk, [1, 2, 4], 'power')),
};

describe('a disk with a replica away', () => {
  it.each(Object.keys(changesOfWriter))(
    'has nothing to reconcile after %s, and resyncs only the missed pieces',
    async (change) => {
      const disk = await degraded();
      await changesOfWriter[change]?.(disk);
      const written = countWrites(disk, 1, 2);
      await openOn(disk, 1);
      expect(await disk.wait(disk.read(placeIn(5)))).toBe(2);
      await disk.run(1000);
      expect(written()).toBe(0);
      expect(await resynced(disk)).toBe(regions * 64 * KiB);
    },
  );

  it('reconciles only the pieces of the regions that a crashed writer was writing', async () => {
    const disk = await degraded();
    await disk.run(1000);
    disk.world.network.cutBothWays(disk.host(4), disk.host(2));
    void disk.write(3, 0, page);
    await disk.run(20);
    disk.world.crash(disk.host(4), true);
    const written = countWrites(disk, 1, 2);
    await openOn(disk, 1);
    expect(await disk.wait(disk.read(0))).toBe(3);
    await disk.run(1000);
    expect(written()).toBe(page.length);
    expect(await resynced(disk)).toBe((regions + 1) * 64 * KiB);
  });

  it('keeps the pieces when the other daemons are stopped amid the writes', async () => {
    const disk = await degraded();
    disk.world.endSession();
    await restart(disk, [1, 2], 'stop');
    await openOn(disk, 2);
    expect(await resynced(disk)).toBe(regions * 64 * KiB);
  });

  it('compares whole regions that were being written when the power failed', async () => {
    const disk = await degraded();
    await disk.run(1000);
    await disk.writeAndFlush(3, 0, page);
    await restart(disk, [1, 2, 4], 'power');
    await openOn(disk, 1);
    expect(await resynced(disk)).toBe(2 * page.length + (regions - 1) * 64 * KiB);
  });

  it('has nothing to reconcile on a replica that has joined while another is still away', async () => {
    const disk = await degraded();
    const { world } = disk;
    world.stopHost(disk.host(2));
    await writePages(disk, 3, 128 * KiB);
    await disk.run(1000);
    world.startHost(disk.host(2));
    await world.clock.until(() => world.trace.some((line) => line.includes('copyRestored')));
    await disk.run(20);
    const written = countWrites(disk, 1, 2);
    await openOn(disk, 1);
    await disk.run(1000);
    expect(written()).toBe(0);
    expect(await resynced(disk)).toBe(2 * regions * 64 * KiB);
  });

  it('distrusts the piece log after an older release has opened the component', async () => {
    const disk = await degraded(1);
    const { world } = disk;
    await disk.run(1000);
    world.endSession();
    for (const host of [1, 2]) {
      world.crash(disk.host(host), false);
      // What that release does when it is fenced: it keeps the fields that it does not know.
      const device = world.disk(disk.host(host));
      const path = headerPath(`disk.m${host - 1}.s0`);
      const { meta, sequence } = decodeSlots(device.bytesOf(path), `disk.m${host - 1}.s0`);
      const file = await disk.wait(device.attach().open(path, { create: false }));
      const slot = encodeSlot(meta, sequence + 1);
      await disk.wait(writeTo(file, ((sequence + 1) % 2) * slotBytes, slot));
      await disk.wait(syncFile(file));
      world.startHost(disk.host(host));
    }
    await disk.run(100);
    await openOn(disk, 1);
    await restart(disk, [1, 2], 'kill');
    await openOn(disk, 1);
    expect(await resynced(disk)).toBe(regions * MiB);
  });

  it('has everything after a clean stop, although the power fails next', async () => {
    const disk = await degraded();
    disk.world.endSession();
    for (const host of [1, 2]) disk.world.stopHost(disk.host(host));
    await disk.run(100);
    for (const host of [1, 2]) disk.world.disk(disk.host(host)).cutPower('lose');
    for (const host of [1, 2]) disk.world.startHost(disk.host(host));
    await disk.run(100);
    await openOn(disk, 1);
    expect(await disk.wait(disk.read(placeIn(3)))).toBe(2);
  });

  it('does not take a write for flushed by a flush that began before it', async () => {
    const disk = await degraded();
    const device = disk.world.disk(disk.host(1));
    await disk.run(1000);
    device.latencyMs = ({ kind, file }) => (kind === 'sync' && file.endsWith('.data') ? 30 : 0.1);
    void disk.flush();
    await disk.run(5);
    await disk.writeAndFlush(3, 0, page);
    device.cutPower('lose');
    expect(device.bytesOf('components/disk.m0.s0.data')[0]).toBe(3);
  });

  it('keeps a write to a piece that is being copied', async () => {
    const disk = await degraded();
    const { world } = disk;
    await disk.run(1000);
    // The guest's write reaches the target at once, and the copy reads the source before it has landed there.
    for (const host of [1, 2])
      world.disk(disk.host(host)).latencyMs = ({ kind, file }) =>
        file.endsWith('.head') ? 300 : kind === 'read' ? 100 : 0.1;
    world.startHost(disk.host(3));
    await world.clock.until(() => world.trace.some((line) => line.includes('Resyncing')));
    await disk.run(50);
    await disk.writeAndFlush(8, placeIn(0), page);
    await world.clock.until(() => world.isWhole(), 20_000);
    expect(world.difference()).toBeNull();
  });

  it('undoes a write that only the returning replica has', async () => {
    const disk = await full();
    const { world } = disk;
    for (const host of [1, 2]) world.network.cutBothWays(disk.host(4), disk.host(host));
    void disk.write(9, 0, page);
    await disk.run(20);
    world.crash(disk.host(4), true);
    world.stopHost(disk.host(3));
    await disk.run(100);
    await openOn(disk, 1);
    await writePages(disk, 2);
    expect(await resynced(disk)).toBe((regions + 1) * 64 * KiB);
  });

  it('resyncs the writes that were queued on the other replicas when it returned', async () => {
    const disk = await degraded();
    const { world } = disk;
    for (const host of [1, 2])
      world.disk(disk.host(host)).latencyMs = ({ kind }) => (kind === 'write' ? 200 : 0.1);
    // These fill the devices' queues.
    for (let block = 0; block < 200; block += 1) void disk.write(5, block * 4096, { length: 4096 });
    void disk.write(6, 7 * MiB, page);
    await resynced(disk);
    // The comparison at the end would make up for the marks, but format 1 has none.
    expect(world.trace.filter((line) => line.includes('diverged:'))).toEqual([]);
    expect(world.dataOf(world.record.blueprint.mirrors[2]?.stripes[0] as Component)[7 * MiB]).toBe(
      6,
    );
  });

  it('makes a FUA write durable on a replica that joins while the write is in flight', async () => {
    const disk = await degraded();
    const { world } = disk;
    world.startHost(disk.host(3));
    const device = world.disk(disk.host(3));
    device.latencyMs = ({ kind, file, offset }) =>
      kind === 'write' && file.endsWith('.data') && offset === 0 ? 1500 : 1;
    await world.clock.until(() => world.trace.some((line) => line.includes('Resyncing')));
    await disk.wait(disk.write(4, 0, { ...page, fua: true }));
    expect(world.isWhole()).toBe(true);
    device.cutPower('lose');
    expect(device.bytesOf('components/disk.m2.s0.data')[0]).toBe(4);
  });

  it('shows the data that a rebuild of a thin disk has left, and not its holes', async () => {
    const sizeBytes = 4096 * MiB;
    const disk = await DiskInHand.open({ copies: 1, sizeBytes });
    const { world } = disk;
    for (let at = 0; at < 40; at += 1) await disk.wait(disk.write(1, at * 64 * MiB, page));
    const host = disk.host(2);
    const added = { id: componentId('disk.m1.s0'), host, store: storeId(host), sizeBytes };
    const request = {
      component: added.id,
      object: 'disk',
      sizeBytes,
      mustCopyAll: true,
      format: 2,
    };
    const { peer } = world.running.get(host) ?? expect.unreachable();
    await disk.wait(peer.ask(host, 'component.create', request, 1000));
    world.disk(host).latencyMs = ({ kind, file, offset }) =>
      kind === 'write' && file.endsWith('.data') && offset < sizeBytes ? 1500 : 0.1;
    await disk.wait(disk.opened?.addMirror([added]) as Promise<void>);
    await disk.run(1000);
    expect(disk.opened?.resync()).toMatchObject({ bytesDone: 0, bytesLeft: 40 * MiB });
  });

  it('flushes for the guest without waiting for the target of a resync', async () => {
    const disk = await degraded();
    const { world } = disk;
    world.startHost(disk.host(3));
    const device = world.disk(disk.host(3));
    device.latencyMs = ({ kind, file }) => (kind === 'sync' && file.endsWith('.data') ? 900 : 50);
    await world.clock.until(() => world.trace.some((line) => line.includes('Resyncing')));
    await disk.wait(disk.write(4, 0, { ...page, fua: true }), 500);
    await disk.wait(disk.flush(), 10);
    expect(world.isWhole()).toBe(false);
    await world.clock.until(() => world.isWhole(), 20_000);
    await disk.writeAndFlush(5, MiB, page);
    device.cutPower('lose');
    expect(world.difference()).toBeNull();
  });
});
