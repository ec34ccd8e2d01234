// After a crash, replicas compare their data by hashes: what is sent, and what the checksums say afterwards.

import { crc32 } from 'node:zlib';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import type { Component } from '../../../../src/model/record.ts';
import { DiskError } from '../../../../src/ports/disk.ts';
import { unsurveyed } from '../../../../src/storage/block/range-lists.ts';
import { openComponent } from '../../../../src/storage/component/component.ts';
import { ComponentServer } from '../../../../src/storage/component/server.ts';
import { ReplicaUpkeep } from '../../../../src/storage/mirror/replica-upkeep.ts';
import { DiskInHand } from '../../../support/disk-in-hand.ts';

const KiB = 1024;
const MiB = 1024 * KiB;
const block = { length: 4 * KiB };
const sizeBytes = 16 * MiB;
/** One block in each region. */
const lost = Array.from({ length: 16 }, (_, region) => region * MiB + (region + 1) * 20 * KiB);

const componentOn = ({ world }: DiskInHand, host: number) =>
  world.record.blueprint.mirrors[host - 1]?.stripes[0] as Component;
const fileOn = (disk: DiskInHand, host: number) => `components/${componentOn(disk, host).id}.data`;

/** Host 4 has written all of the disk just now, so all of it is marked and active. */
async function written({ copies = 2 } = {}): Promise<DiskInHand> {
  const disk = await DiskInHand.open({ hosts: 4, copies, sizeBytes }, 4);
  await disk.writeAndFlush(1, 0, { length: sizeBytes });
  return disk;
}

/** The first region is written, which is too little for a component to sync by itself. */
async function unflushed(): Promise<DiskInHand> {
  const disk = await DiskInHand.open({ hosts: 4, sizeBytes }, 4);
  await disk.wait(disk.write(1, 0, { length: MiB }));
  return disk;
}

/** `fate`: what a loss of power does to unsynced writes. Null: only the daemon dies. */
function crash({ world }: DiskInHand, number: number, fate: 'keep' | 'lose' | null): void {
  const host = world.hosts[number - 1] as DiskInHand['session']['host'];
  if (fate !== null) world.disk(host).cutPower(fate);
  world.crash(host, false);
}

/** Host 2 loses 16 blocks with its power, and the writer dies too. Host 2 stays down. */
async function afterLoss(copies = 2): Promise<DiskInHand> {
  const disk = await written({ copies });
  await disk.wait(Promise.all(lost.map((at) => disk.write(2, at, block))));
  crash(disk, 4, null);
  crash(disk, 2, 'lose');
  await disk.run(100);
  disk.world.startHost(disk.host(4));
  return disk;
}

async function start(disk: DiskInHand, ...hosts: number[]): Promise<void> {
  await disk.run(100);
  for (const host of hosts) disk.world.startHost(disk.host(host));
  await disk.run(100);
}

async function openOn(disk: DiskInHand, host: number): Promise<void> {
  disk.world.open(disk.host(host), false, false);
  await disk.world.clock.until(() => disk.world.session?.disk != null, 20_000);
}

/** Counts all that the hosts send each other from now on. */
function countSent({ world: { network } }: DiskInHand): () => number {
  const before = network.sentBytes;
  return () => network.sentBytes - before;
}

/** Calls `then` before the writer sees an answer with hashes. */
function onHashes(then: (query: { offset: number }, isAdoption: boolean) => void): void {
  const hashes = Reflect.get(ReplicaUpkeep.prototype, 'hashes');
  const spy = vi.spyOn(ReplicaUpkeep.prototype, 'hashes');
  spy.mockImplementation(function (this: ReplicaUpkeep, query, accepted, done) {
    hashes.call(this, query, accepted, (answer) => {
      then(query, accepted !== null);
      done(answer);
    });
  });
  onTestFinished(() => spy.mockRestore());
}

/** A survey skips holes and counts as a write, which would hide what the copy and the hashes must do by themselves. */
function failSurveys(): void {
  const spy = vi.spyOn(ReplicaUpkeep.prototype, 'survey');
  spy.mockImplementation((_, done) => done(unsurveyed));
  onTestFinished(() => spy.mockRestore());
}

const surveys = [
  ['with surveys', () => {}],
  ['without surveys', failSurveys],
] as const;

/** Cuts the host's power, and reads its replica without any other. Resolves to the code of the first error. */
async function durableError(disk: DiskInHand, host: number, length = sizeBytes) {
  crash(disk, host, 'lose');
  const device = disk.world.disk(disk.host(host)).attach();
  const component = await disk.wait(openComponent(device, componentOn(disk, host).id, () => 't'));
  await disk.wait(component.fence(disk.world.record.fence));
  const read = new Promise((resolve) =>
    component.read('t', 0, length, false, (error) => resolve(error?.code ?? null)),
  );
  return disk.wait(read);
}

/** The daemons of all replicas die before a flush has stored the checksums of what they hold. */
async function withStaleChecksums(): Promise<DiskInHand> {
  const disk = await unflushed();
  for (const host of [1, 2, 4]) crash(disk, host, null);
  await start(disk, 1, 2, 4);
  return disk;
}

describe('a reconciliation', () => {
  it.each([2, 3])('sends little after a loss of 16 blocks, with %i replicas', async (copies) => {
    const disk = await afterLoss(copies);
    await start(disk, 2);
    expect(disk.world.difference()).not.toBeNull();
    const sent = countSent(disk);
    await openOn(disk, 4);
    await disk.run(500);
    expect(disk.world.difference()).toBeNull();
    expect(sent()).toBeLessThan(sizeBytes / 30);
    expect(await disk.wait(disk.read(lost[7]))).toBe(2);
    expect(await durableError(disk, 2)).toBeNull();
  });

  it('gives equal blocks durable checksums on both replicas, without sending them', async () => {
    const disk = await withStaleChecksums();
    const sent = countSent(disk);
    await openOn(disk, 4);
    // The region is open once it can be read, and nothing else has been flushed by then.
    expect(await disk.wait(disk.read(0))).toBe(1);
    disk.world.endSession();
    expect(sent()).toBeLessThan(MiB / 10);
    expect(await durableError(disk, 1, MiB)).toBeNull();
    expect(await durableError(disk, 2, MiB)).toBeNull();
  });

  it('makes equal blocks durable that were only in the page cache', async () => {
    const disk = await unflushed();
    crash(disk, 4, null);
    await start(disk, 4);
    await openOn(disk, 4);
    expect(await disk.wait(disk.read(0))).toBe(1);
    for (const host of [1, 2]) crash(disk, host, 'lose');
    for (const host of [1, 2]) expect(disk.world.dataOf(componentOn(disk, host))[0]).toBe(1);
  });

  it('copies a region whose adopted checksums a second crash has taken', async () => {
    const disk = await withStaleChecksums();
    const device = disk.world.disk(disk.host(2));
    let hasCrashed = false;
    let adoptions = 0;
    onHashes(({ offset }, isAdoption) => {
      if (offset !== 0 || !isAdoption || ++adoptions !== 2) return;
      hasCrashed = true;
      crash(disk, 2, null);
      disk.world.startHost(disk.host(2));
    });
    let copiedBytes = 0;
    device.fault = ({ kind, file, offset, bytes }) => {
      if (kind === 'write' && file.endsWith('.data') && offset < MiB) copiedBytes += bytes;
      return null;
    };
    await openOn(disk, 4);
    expect(await disk.wait(disk.read(0))).toBe(1);
    expect([hasCrashed, copiedBytes >= MiB]).toEqual([true, true]);
    expect(await durableError(disk, 2, MiB)).toBeNull();
  });

  it('finds a difference between blocks that have the same checksum', async () => {
    const disk = await written();
    const [old, fresh] = [sealedBlock(5), sealedBlock(6)];
    expect(crc32(old)).toBe(crc32(fresh));
    const put = (bytes: Uint8Array) =>
      disk.wait(new Promise((resolve) => disk.opened?.write(0, bytes, false, resolve)));
    await put(old);
    await disk.wait(disk.flush());
    await put(fresh);
    crash(disk, 4, null);
    crash(disk, 2, 'lose');
    await start(disk, 2, 4);
    await openOn(disk, 4);
    expect(await disk.wait(disk.read(0))).toBe(6);
    expect(disk.world.difference()).toBeNull();
  });

  it("takes the good block of a target in place of the source's rotten one", async () => {
    const disk = await written();
    for (const host of [1, 2, 4]) crash(disk, host, 'lose');
    disk.world.disk(disk.host(1)).damage(fileOn(disk, 1), 8 * KiB, 0xff);
    await start(disk, 1, 2, 4);
    await openOn(disk, 1);
    expect(await disk.wait(disk.read(8 * KiB))).toBe(1);
    expect(disk.world.difference()).toBeNull();
  });

  it('heals a block that is marked bad on the target, although its bytes are right', async () => {
    const disk = await written();
    for (const host of [2, 4]) crash(disk, host, 'lose');
    const device = disk.world.disk(disk.host(2)).attach();
    const component = await disk.wait(openComponent(device, componentOn(disk, 2).id, () => 't'));
    await disk.wait(component.fence(disk.world.record.fence));
    await disk.wait(new Promise((done) => component.writeBad('t', 8 * KiB, 4 * KiB, done)));
    await start(disk, 2, 4);
    await openOn(disk, 1);
    await disk.run(500);
    expect(await durableError(disk, 2)).toBeNull();
  });

  it('overwrites a sector that the target cannot read', async () => {
    const disk = await afterLoss();
    let isLost = true;
    disk.world.disk(disk.host(2)).fault = ({ kind, file, offset, bytes }) => {
      if (!file.endsWith('.data') || offset > 8 * KiB || offset + bytes <= 8 * KiB) return null;
      isLost &&= kind !== 'write';
      return isLost && kind === 'read' ? new DiskError('failed', 'injected') : null;
    };
    await start(disk, 2);
    await openOn(disk, 1);
    await disk.run(500);
    expect([isLost, disk.world.isWhole(), disk.world.difference()]).toEqual([false, true, null]);
  });

  it('keeps what a guest writes meanwhile', async () => {
    const disk = await afterLoss();
    await start(disk, 2);
    await openOn(disk, 4);
    await disk.wait(Promise.all(lost.map((at) => disk.write(3, at + 512))));
    const read = (shift: number) => disk.wait(Promise.all(lost.map((at) => disk.read(at + shift))));
    expect([await read(0), await read(512)]).toEqual([lost.map(() => 2), lost.map(() => 3)]);
    expect(disk.world.difference()).toBeNull();
  });

  it('copies everything if a host runs a release without hashes', async () => {
    const disk = await afterLoss();
    const listen = Reflect.get(ComponentServer.prototype, 'listen');
    const spy = vi.spyOn(ComponentServer.prototype, 'listen');
    spy.mockImplementationOnce(function (this: ComponentServer, peer) {
      listen.call(this, {
        on: (type, handler) => void (type === 'component.hash' || peer.on(type, handler)),
      });
    });
    onTestFinished(() => spy.mockRestore());
    await start(disk, 2);
    const sent = countSent(disk);
    await openOn(disk, 1);
    await disk.run(500);
    expect([disk.world.isWhole(), disk.world.difference()]).toEqual([true, null]);
    expect(sent()).toBeGreaterThan(sizeBytes);
  });
});

describe('the resync of a replica whose host has crashed', () => {
  async function evicted(disk: DiskInHand): Promise<void> {
    await openOn(disk, 1);
    await disk.run(500);
    expect(disk.world.isWhole()).toBe(false);
  }

  it('sends little after a loss of 16 blocks', async () => {
    const disk = await afterLoss();
    await evicted(disk);
    const sent = countSent(disk);
    disk.world.startHost(disk.host(2));
    await disk.world.clock.until(() => disk.world.isWhole());
    expect(disk.world.difference()).toBeNull();
    expect(sent()).toBeLessThan(sizeBytes / 30);
    expect(await durableError(disk, 2)).toBeNull();
  });

  it.each(surveys)(
    'begins again if the target loses equal blocks from its page cache, %s',
    async (_, prepare) => {
      prepare();
      const disk = await DiskInHand.open({ hosts: 4, sizeBytes: MiB }, 4);
      const { world } = disk;
      // The checksums cannot tell the two contents apart.
      const put = (value: number) => {
        const bytes = Buffer.concat(Array.from({ length: 256 }, () => sealedBlock(value)));
        return disk.wait(new Promise((done) => disk.opened?.write(0, bytes, false, done)));
      };
      await put(5);
      await disk.wait(disk.flush());
      // The target stores a write, and its answer is lost.
      world.network.cut(disk.host(2), disk.host(4));
      await put(6);
      expect([world.isWhole(), world.difference()]).toEqual([false, null]);
      let answers = 0;
      let lostBlocks: string | null = null;
      onHashes(() => {
        if (++answers !== 2) return;
        crash(disk, 2, 'lose');
        lostBlocks = world.difference();
        world.startHost(disk.host(2));
      });
      world.network.heal(disk.host(2), disk.host(4));
      await world.clock.until(() => world.isWhole(), 120_000);
      expect(lostBlocks).not.toBeNull();
      expect(world.difference()).toBeNull();
    },
  );
});

describe('a copy of a thin replica', () => {
  const heldOn = ({ world }: DiskInHand, { host, id }: Component): number =>
    [...(world.disk(host).files.get(`components/${id}.data`)?.content.indices() ?? [])].filter(
      (page) => page * 4 * KiB < sizeBytes,
    ).length;

  it.each(surveys)(
    'takes no more space than its source with single blocks between holes, %s',
    async (_, prepare) => {
      prepare();
      const disk = await DiskInHand.open({ hosts: 4, copies: 2, sizeBytes }, 4);
      const { world } = disk;
      world.stopHost(disk.host(2));
      await disk.run(100);
      await disk.wait(Promise.all(lost.map((at) => disk.write(2, at, block))));
      world.startHost(disk.host(2));
      await world.clock.until(() => world.isWhole());
      expect([1, 2].map((host) => heldOn(disk, componentOn(disk, host)))).toEqual([16, 16]);
    },
  );
});

/** A block that ends with its own CRC-32, as some file systems' do. All such blocks have the same CRC-32. */
function sealedBlock(value: number): Uint8Array {
  const bytes = new Uint8Array(block.length).fill(value);
  new DataView(bytes.buffer).setUint32(block.length - 4, crc32(bytes.subarray(0, -4)), true);
  return bytes;
}
