// After a crash, the cost of a resync or reconciliation follows the data of a thin disk, however many holes are marked.

import { describe, expect, it, onTestFinished, vi } from 'vitest';
import type { Component } from '../../../../src/model/record.ts';
import { noPayload } from '../../../../src/peer/frame.ts';
import type { Peer } from '../../../../src/peer/peer.ts';
import { ProgressMeter } from '../../../../src/storage/api/progress.ts';
import { openComponent } from '../../../../src/storage/component/component.ts';
import { ComponentServer } from '../../../../src/storage/component/server.ts';
import { DiskInHand } from '../../../support/disk-in-hand.ts';

const MiB = 2 ** 20;
const sizeBytes = 256 * 1024 * MiB;
const block = { length: 4096 };
/** Each in a region of its own, all over the disk. */
const places = Array.from({ length: 300 }, (_, at) => (at * 873 + 5) * MiB + (at % 256) * 4096);
const [first, second] = [places[100] as number, places[200] as number];
/** Blocks that only host 2 has written: beside data, and alone. */
const strays = [first + 64 * 4096, first + 77 * MiB];

const componentOn = ({ world }: DiskInHand, host: number) =>
  world.record.blueprint.mirrors[host - 1]?.stripes[0] as Component;

async function withoutDaemon(disk: DiskInHand, host: number) {
  const device = disk.world.disk(disk.host(host)).attach();
  const component = await disk.wait(openComponent(device, componentOn(disk, host).id, () => 't'));
  return { component, ...(await disk.wait(component.fence(disk.world.record.fence))) };
}

/** All hosts are down. Host 2 has all of the disk marked, and the data of the strays without their checksums. */
async function crashed(): Promise<DiskInHand> {
  const disk = await DiskInHand.open({ hosts: 3, sizeBytes }, 1);
  const { world } = disk;
  await disk.wait(Promise.all(places.map((at) => disk.write(1, at, block))));
  await disk.wait(disk.flush());
  for (const host of world.hosts) world.crash(host, true);
  await disk.run(100);
  const { component } = await withoutDaemon(disk, 2);
  await disk.wait(new Promise((done) => component.mark('t', 0, sizeBytes, done)));
  for (const at of strays)
    await disk.wait(new Promise((done) => component.write('t', at, Uint8Array.of(9), false, done)));
  world.disk(disk.host(2)).cutPower('keep');
  return disk;
}

/** Counts the requests that components get, and the bytes of data that they read. `isOld`: they ignore the payload of
 * `component.empty`. */
function countWork({ world }: DiskInHand, isOld = false) {
  const work = { messages: new Map<string, number>(), readBytes: 0 };
  const listen = Reflect.get(ComponentServer.prototype, 'listen');
  const spy = vi.spyOn(ComponentServer.prototype, 'listen');
  spy.mockImplementation(function (this: ComponentServer, peer) {
    const on: Peer['on'] = (type, handler) =>
      peer.on(type, (from, body, payload, reply) => {
        work.messages.set(type, (work.messages.get(type) ?? 0) + 1);
        handler(from, body, isOld && type === 'component.empty' ? noPayload : payload, reply);
      });
    listen.call(this, { on });
  });
  onTestFinished(() => spy.mockRestore());
  for (const host of world.hosts)
    world.disk(host).fault = ({ kind, file, offset, bytes }) => {
      if (kind === 'read' && file.endsWith('.data') && offset < sizeBytes) work.readBytes += bytes;
      return null;
    };
  return work;
}

async function start(disk: DiskInHand, ...hosts: number[]): Promise<void> {
  for (const host of hosts) disk.world.startHost(disk.host(host));
  await disk.run(100);
}

async function openOnFirst(disk: DiskInHand): Promise<void> {
  disk.world.open(disk.host(1), false, false);
  await disk.world.clock.until(() => disk.opened !== null, 20_000);
}

const copies = {
  async resync(disk: DiskInHand): Promise<void> {
    await start(disk, 1, 3);
    await openOnFirst(disk);
    // The survivor settles its own blocks meanwhile.
    await disk.run(1000);
    expect(disk.world.isWhole()).toBe(false);
    disk.world.startHost(disk.host(2));
  },
  async reconciliation(disk: DiskInHand): Promise<void> {
    await start(disk, 1, 2, 3);
    await openOnFirst(disk);
  },
};

const untilClean = (disk: DiskInHand) =>
  disk.world.clock.until(() => disk.world.isWhole() && disk.opened?.isDirty === false, 60_000);

/** The first byte of each block, as host 2 has it durably. Nothing may be left marked or unsettled there. */
async function onSecond(disk: DiskInHand, offsets: readonly number[]): Promise<unknown[]> {
  await disk.run(10_000);
  disk.world.crash(disk.host(2), true);
  const { component, regions, response } = await withoutDaemon(disk, 2);
  expect([regions.size, response.isUnsettled]).toEqual([0, false]);
  const read = (at: number) =>
    new Promise((done) => component.read('t', at, 1, false, (error, it) => done(error ?? it[0])));
  return disk.wait(Promise.all(offsets.map(read)));
}

describe.each(['resync', 'reconciliation'] as const)('a %s over marked holes', (kind) => {
  it('reads only the blocks with data, and finds them in a few queries', async () => {
    const disk = await crashed();
    const work = countWork(disk);
    await copies[kind](disk);
    await untilClean(disk);
    // Each replica hashes each block, and the source of a resync has read it once before.
    expect(work.readBytes).toBeLessThan(3.2 * places.length * block.length);
    expect(work.messages.get('component.hash')).toBeLessThan(2.1 * places.length);
    // The estimate of a resync's progress takes samples on both replicas.
    const samples = kind === 'resync' ? 4.3 * places.length : 0;
    expect(work.messages.get('component.empty')).toBeLessThan(30 + samples);
    expect(work.messages.get('component.write') ?? 0).toBeLessThanOrEqual(strays.length);
    const inUse = await disk.wait(Promise.all(strays.map((at) => disk.read(at))));
    expect(await onSecond(disk, [...places, ...strays])).toEqual([
      ...places.map(() => 1),
      ...inUse,
    ]);
  });

  it('keeps what a guest writes into the holes meanwhile', async () => {
    const disk = await crashed();
    await copies[kind](disk);
    const written: number[] = [];
    for (let at = second + 8192; written.length < 50 || !disk.world.isWhole(); at += 3 * MiB) {
      written.push(at);
      await disk.wait(disk.write(2, at, block));
    }
    await untilClean(disk);
    expect(await onSecond(disk, written)).toEqual(written.map(() => 2));
  });

  it('compares the rest of each region if the hosts only tell where a hole ends', async () => {
    const disk = await crashed();
    const work = countWork(disk, true);
    await copies[kind](disk);
    await untilClean(disk);
    expect(work.readBytes).toBeGreaterThan(places.length * MiB);
    expect(work.readBytes).toBeLessThan(4 * places.length * MiB);
    const inUse = await disk.wait(Promise.all(strays.map((at) => disk.read(at))));
    expect(await onSecond(disk, [first, ...strays])).toEqual([1, ...inUse]);
  });
});

it('the estimate of a resync waits while its target is opened again', async () => {
  const disk = await crashed();
  const { world } = disk;
  const work = countWork(disk);
  const estimates = vi.spyOn(ProgressMeter.prototype, 'expect');
  onTestFinished(() => estimates.mockRestore());
  await copies.resync(disk);
  const before = work.messages.get('component.empty') ?? 0;
  await world.clock.until(() => (work.messages.get('component.empty') ?? 0) > before + 20);
  expect(estimates).not.toHaveBeenCalled();
  world.crash(disk.host(2), false);
  const written = disk.write(2, second, block);
  await disk.run(300);
  await start(disk, 2);
  await disk.wait(written);
  await untilClean(disk);
  expect(estimates).toHaveBeenCalled();
  expect(Math.max(...estimates.mock.calls.flat())).toBeLessThan(10 * places.length * MiB);
});
