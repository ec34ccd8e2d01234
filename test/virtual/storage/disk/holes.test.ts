// Resync, TRIM and block status skip what is empty, and nothing else.

import { beforeEach, expect, it } from 'vitest';
import type { HostId } from '../../../../src/model/ids.ts';
import { components } from '../../../../src/model/record.ts';
import type { Peer } from '../../../../src/peer/peer.ts';
import type { DiskOperation } from '../../../../src/simulator/world/disk/attached-disk.ts';
import type { OpenDisk } from '../../../../src/storage/disk/open-disk.ts';
import { DiskInHand } from '../../../support/disk-in-hand.ts';
import { haveRegionsOf } from '../../../support/small-regions.ts';

const region = 8192;
const sizeBytes = 32 * region;
haveRegionsOf(region);

let disk: DiskInHand;
let one: HostId;
let two: HostId;
/** Operations on data files. */
let seen: (DiskOperation & { host: HostId })[];

async function open(options: { stripes?: number; copies?: number } = {}): Promise<void> {
  disk = await DiskInHand.open({ sizeBytes, ...options });
  [one, two] = [disk.host(1), disk.host(2)];
  seen = [];
  for (const host of [one, two]) {
    disk.world.disk(host).fault = (operation) => {
      if (operation.file.endsWith('.data')) seen.push({ ...operation, host });
      return null;
    };
  }
}

beforeEach(() => open());

const opened = () => disk.opened as OpenDisk;
const file = (host: HostId) => `components/disk.m${host === one ? 0 : 1}.s0.data`;
const whole = () => disk.world.clock.until(() => disk.world.isWhole(), 60_000);
const emptyBytes = (offset = 0) =>
  disk.wait(new Promise((resolve) => opened().emptyBytes(offset, sizeBytes - offset, resolve)));
const zero = (offset: number, length: number, unmap: boolean, fua = false) =>
  new Promise((resolve) => opened().zero(offset, length, { unmap, fua }, resolve));

/** The regions of a host's data that had operations of this kind. */
function regionsOf(host: HostId, ...kinds: DiskOperation['kind'][]): number[] {
  const found = seen.filter((it) => it.host === host && kinds.includes(it.kind));
  const regions = found.map(({ offset }) => Math.floor(offset / region));
  return [...new Set(regions)].filter((at) => at < sizeBytes / region);
}

/** Zeroes the whole disk while the second replica is away, so that its resync covers every region. */
async function missEverything(): Promise<void> {
  disk.world.crash(two, false);
  await disk.wait(zero(0, sizeBytes, false));
}

/** Passes the writer's queries through `send`. */
function interceptQueries(
  send: (request: Peer['request'], ...args: Parameters<Peer['request']>) => void,
): void {
  const peer = disk.world.running.get(disk.host(3))?.peer as Peer;
  const request = peer.request.bind(peer);
  peer.request = (...args) =>
    args[1] === 'component.empty' ? send(request, ...args) : request(...args);
}

it('a resync copies the data, zeroes what is stale in the target, and touches nothing else', async () => {
  await disk.writeAndFlush(5, 20 * region);
  await missEverything();
  await disk.wait(disk.write(6, 9 * region));
  seen = [];
  disk.world.startHost(two);
  await whole();
  expect(regionsOf(one, 'read')).toEqual([9, 20]);
  expect(new Set(regionsOf(two, 'write', 'discard'))).toEqual(new Set([9, 20]));
  expect(disk.world.difference()).toBeNull();
  // The skipped regions are settled, so their bits are cleared too.
  await disk.run(2000);
  disk.world.open(disk.host(3));
  await disk.run(50);
  await disk.world.clock.until(() => disk.opened !== null, 5000);
  expect(opened().isDirty).toBe(false);
});

it.each([
  ['in memory', false],
  ['on the device', true],
])('a hole with the checksum of data %s is lost data', async (_where, isRestarted) => {
  await open({ copies: 1 });
  await disk.wait(disk.write(5, 7 * region, { fua: true }));
  if (isRestarted) {
    await disk.run(2000);
    await disk.writeAndFlush(1, 31 * region);
    disk.world.crash(one, false);
    disk.world.startHost(one);
    await disk.wait(disk.read());
  }
  for (let at = 0; at < 512; at += 1) disk.world.disk(one).damage(file(one), 7 * region + at, 5);
  expect(await emptyBytes()).toBe(7 * region);
  expect(await disk.wait(disk.read(7 * region))).toBe('bad-block');
});

it('a resync passes lost data on as a bad block, not as zeros', async () => {
  await missEverything();
  await disk.writeAndFlush(5, 7 * region);
  for (let at = 0; at < 512; at += 1) disk.world.disk(one).damage(file(one), 7 * region + at, 5);
  disk.world.startHost(two);
  await whole();
  disk.world.crash(one, true);
  expect(await disk.wait(disk.read(7 * region))).toBe('bad-block');
});

it('a resync does not skip a write that began before the target was opened, and lands after the query', async () => {
  await missEverything();
  // The write covers part of a block, and waits for the rest of it to be read.
  const device = disk.world.disk(one);
  device.latencyMs = ({ kind, offset }) => (kind === 'read' && offset === 7 * region ? 1500 : 0.1);
  let isWritten = false;
  const written = disk.write(5, 7 * region).then(() => (isWritten = true));
  let isRaced = false;
  interceptQueries((request, ...args) => {
    isRaced ||= !isWritten;
    request(...args);
  });
  disk.world.startHost(two);
  await disk.wait(written);
  await whole();
  expect(isRaced).toBe(true);
  expect(disk.world.difference()).toBeNull();
});

it('a resync does not rely on a hole that a power loss takes back', async () => {
  const { world } = disk;
  await disk.writeAndFlush(5, 6 * region, { length: 2 * region });
  // The target carries out a discard, and is evicted before it acknowledges or syncs it.
  const device = world.disk(two);
  device.latencyMs = ({ kind }) => (kind === 'discard' ? 10_000 : 0.1);
  await disk.wait(zero(6 * region, 2 * region, true));
  expect(world.isWhole()).toBe(false);
  let isCut = false;
  interceptQueries((request, to, type, body, payload, timeoutMs, done) =>
    request(to, type, body, payload, timeoutMs, (error, bytes, rest) => {
      if (to === two && !isCut && error === null && bytes !== 0) {
        isCut = true;
        world.crash(two, false);
        device.cutPower('lose');
        world.startHost(two);
      }
      done(error, bytes, rest);
    }),
  );
  await world.clock.until(() => isCut, 60_000);
  device.latencyMs = () => 0.1;
  await whole();
  expect(world.difference()).toBeNull();
});

it('a replica whose host refuses the query gets every region, and stays in sync through a TRIM', async () => {
  let refusals = 0;
  interceptQueries((request, to, type, ...rest) => {
    if (to === two) refusals += 1;
    request(to, to === two ? 'component.unknown' : type, ...rest);
  });
  await disk.wait(disk.write(5, 20 * region));
  await missEverything();
  seen = [];
  disk.world.startHost(two);
  await whole();
  expect(regionsOf(two, 'discard')).toHaveLength(32);
  expect(refusals).toBeGreaterThan(0);
  expect(refusals).toBeLessThan(8);
  await disk.wait(disk.write(5, 20 * region));
  await disk.wait(zero(0, sizeBytes, true));
  expect(disk.world.isWhole()).toBe(true);
  expect(await disk.wait(disk.read(20 * region))).toBe(0);
  expect(disk.world.difference()).toBeNull();
});

it('a TRIM of unwritten space writes nothing, not even checksums', async () => {
  await disk.wait(zero(0, sizeBytes, true));
  expect(opened().isDirty).toBe(false);
  await disk.wait(zero(4096, 4096, true));
  await disk.wait(disk.flush());
  // The log only gets the new version.
  expect(seen.filter(({ kind, bytes }) => kind === 'write' && bytes > 56)).toEqual([]);
});

it('a TRIM with FUA makes the holes durable that it skips', async () => {
  await disk.writeAndFlush(5, 7 * region);
  await disk.wait(zero(7 * region, region, true));
  seen = [];
  await disk.wait(zero(0, sizeBytes, true, true));
  expect(seen.filter(({ kind }) => kind === 'discard')).toEqual([]);
  for (const part of components(disk.world.record.blueprint)) {
    disk.world.disk(part.host).cutPower('lose');
    expect(disk.world.dataOf(part)[7 * region]).toBe(0);
  }
});

it('the empty start of a striped disk ends at the first data in any stripe', async () => {
  await open({ stripes: 4 });
  expect(await emptyBytes()).toBe(sizeBytes);
  for (const block of [61, 42, 39, 12]) {
    await disk.wait(disk.write(5, block * 4096));
    expect(await emptyBytes(4096 + 512)).toBe(block * 4096 - 4096 - 512);
  }
});
