// Replicas whose small writes go through a ring: when they use one, and what crashes, damage and failing devices leave of it.

import { describe, expect, it } from 'vitest';
import { componentId } from '../../../../src/model/ids.ts';
import { DiskError } from '../../../../src/ports/disk.ts';
import { promised } from '../../../../src/ports/disk-calls.ts';
import { liveBlocks } from '../../../../src/simulator/checkers/storage/live-blocks.ts';
import type { Pages } from '../../../../src/simulator/world/disk/pages.ts';
import {
  damageFile,
  type FileDamage,
  usedPages,
} from '../../../../src/simulator/world/disk/replica-damage.ts';
import { isDamage } from '../../../../src/storage/block/messages.ts';
import { openComponent } from '../../../../src/storage/component/component.ts';
import { examineRing } from '../../../../src/storage/component/ring/ring-format.ts';
import { componentsOn } from '../../../../src/storage/devices/pooled-device.ts';
import { moveComponent } from '../../../../src/storage/found/folders.ts';
import { withReader } from '../../../../src/storage/salvage/component-reader.ts';
import { readUnchecked } from '../../../../src/storage/salvage/unchecked-reads.ts';
import { DiskInHand } from '../../../support/disk-in-hand.ts';
import { SeededRandom } from '../../../support/seeded-random.ts';

const MiB = 2 ** 20;
const block = { length: 4096 };
const sizeBytes = 9 * MiB;
const places = [0, MiB, 5 * MiB, 8 * MiB];
const id = componentId('disk.m0.s0');
const nameOf = (file: string, host = 1) => `components/disk.m${host - 1}.s0.${file}`;
const driveOf = (disk: DiskInHand, host = 1) => disk.world.disk(disk.host(host));
const copyOf = (disk: DiskInHand, file: string, host = 1) =>
  driveOf(disk, host).files.get(nameOf(file, host))?.content.copy() as Pages;
const hasRing = (disk: DiskInHand) => driveOf(disk).files.has(nameOf('ring'));
const live = (disk: DiskInHand) => liveBlocks(driveOf(disk), nameOf('data'), 'content').size;
const readAll = (disk: DiskInHand) => disk.wait(Promise.all(places.map((at) => disk.read(at))));
const events = ({ world }: DiskInHand, type: string) =>
  world.trace.filter((line) => line.includes(` ${type}:`));

async function reopen(disk: DiskInHand, host: number) {
  const { world } = disk;
  world.open(disk.host(host), false, false);
  await world.clock.until(() => world.session === null || disk.opened !== null, 20_000);
  return world.session !== null;
}

function cutPower(disk: DiskInHand, hosts = [1, 2]) {
  disk.world.endSession();
  for (const host of hosts) disk.world.crash(disk.host(host), true);
}

async function boot(disk: DiskInHand, hosts = [1, 2]) {
  for (const host of hosts) disk.world.startHost(disk.host(host));
  await disk.run(100);
}

/** The data files have 1 everywhere. Only the rings have 2, each place with a flush of its own. */
async function withLiveBlocks() {
  const disk = await DiskInHand.open({ sizeBytes, forcesRings: true });
  for (const at of places) await disk.writeAndFlush(1, at, block);
  await disk.run(1500);
  const older = copyOf(disk, 'ring');
  await disk.writeAndFlush(1, 0, block);
  await disk.run(1500);
  for (const at of places) await disk.writeAndFlush(2, at, block);
  expect(live(disk)).toBe(places.length);
  return { disk, older };
}

const right = [2, 2, 2, 2];

describe('a guest that commits small writes', () => {
  /** Returns the syncs on host 1 for each of the last commits. */
  async function commit(disk: DiskInHand, blocks: number, ms: number) {
    const random = new SeededRandom('commits');
    const syncs: number[] = [];
    for (const untilMs = disk.world.clock.now() + ms; disk.world.clock.now() < untilMs;) {
      const before = driveOf(disk).syncs;
      const offsets = new Set([1, 2, 3, 4].map(() => random.below(blocks) * 4096));
      await disk.wait(Promise.all([...offsets].map((at) => disk.write(1, at, block))));
      await disk.wait(disk.flush());
      syncs.push(driveOf(disk).syncs - before);
      await disk.run(10);
    }
    return syncs.slice(-50).sort((a, b) => a - b);
  }
  const large = { sizeBytes: 2 ** 29 };

  it('waits for one sync instead of two if it scatters them', async () => {
    const [disk, control] = [await DiskInHand.open(large), await DiskInHand.open(large)];
    control.world.floor = 7;
    const blocks = large.sizeBytes / 4096;
    expect((await commit(disk, blocks, 900))[25]).toBe(1);
    expect((await commit(control, blocks, 900))[25]).toBeGreaterThanOrEqual(2);
    expect([hasRing(disk), hasRing(control)]).toEqual([true, false]);
  });

  it('writes to the data file again when it keeps to a few blocks', async () => {
    const disk = await DiskInHand.open(large);
    await commit(disk, large.sizeBytes / 4096, 500);
    expect(live(disk)).toBeGreaterThan(0);
    await commit(disk, 4, 2500);
    expect(live(disk)).toBe(0);
  });

  it('gets no ring on the only replica', async () => {
    const disk = await DiskInHand.open({ ...large, copies: 1 });
    await commit(disk, large.sizeBytes / 4096, 500);
    expect(hasRing(disk)).toBe(false);
  });

  it('gets none on a nearly full device', async () => {
    const disk = await DiskInHand.open(large);
    driveOf(disk).capacityBytes = driveOf(disk).usedBytes + 32 * MiB;
    await commit(disk, large.sizeBytes / 4096, 500);
    expect([hasRing(disk), driveOf(disk, 2).files.has(nameOf('ring', 2))]).toEqual([false, true]);
  });
});

it('merges a part of a block, and a long write, with the live blocks', async () => {
  const { disk } = await withLiveBlocks();
  await disk.wait(disk.write(3, 512));
  await disk.writeAndFlush(4, MiB - 65_536, { length: 131_072 });
  cutPower(disk);
  await boot(disk);
  await reopen(disk, 1);
  const offsets = [0, 512, 1024, MiB - 512, MiB, MiB + 4096];
  expect(await disk.wait(Promise.all(offsets.map((at) => disk.read(at))))).toEqual([
    2, 3, 2, 4, 4, 4,
  ]);
});

it('does not replay a block over its TRIM', async () => {
  const { disk } = await withLiveBlocks();
  await disk.wait(
    new Promise((done) => disk.opened?.zero(0, 4 * MiB, { unmap: true, fua: true }, done)),
  );
  cutPower(disk);
  await boot(disk);
  await reopen(disk, 1);
  expect(await readAll(disk)).toEqual([0, 0, 2, 2]);
});

it('keeps flushed writes wherever a second power cut interrupts the replay', async () => {
  for (let bytes = 0, isOver = false; !isOver; bytes += 3000) {
    const { disk } = await withLiveBlocks();
    cutPower(disk);
    await boot(disk);
    driveOf(disk).cutPowerAfter(bytes);
    disk.world.open(disk.host(3), false, false);
    await disk.run(200);
    isOver = !driveOf(disk).isOff;
    cutPower(disk);
    await boot(disk, [1]);
    const { bytes: found } = await disk.wait(
      withReader(driveOf(disk).attach(), id, (reader) => reader.piece(5 * MiB, 6 * MiB)),
    );
    expect(found[0], `${bytes}`).toBe(2);
    disk.world.crash(disk.host(1), false);
    await boot(disk);
    await reopen(disk, 1);
    expect(await readAll(disk), `${bytes}`).toEqual(right);
    expect(disk.world.oracle.problems, `${bytes}`).toEqual([]);
  }
});

it('gives a returning replica what only the ring of the other had when the power failed', async () => {
  const { disk } = await withLiveBlocks();
  await disk.run(3000);
  await disk.writeAndFlush(2, 0, block);
  driveOf(disk, 2).cutPowerAfter(0);
  void disk.write(5, 5 * MiB, block);
  await disk.run(20);
  disk.world.endSession();
  disk.world.crash(disk.host(1), false);
  disk.world.crash(disk.host(2), true);
  await boot(disk);
  await reopen(disk, 1);
  const first = await readAll(disk);
  await disk.run(3000);
  await reopen(disk, 2);
  expect(await readAll(disk)).toEqual(first);
  expect(disk.world.difference()).toBe(null);
});

it('leaves no ring after a clean stop, or an audit', async () => {
  for (const how of ['stop', 'audit']) {
    const { disk } = await withLiveBlocks();
    if (how === 'stop') disk.world.stopHost(disk.host(1));
    else await disk.wait(disk.opened?.audit() as Promise<void>);
    await disk.run(100);
    expect(hasRing(disk), how).toBe(false);
    expect(
      places.map((at) => copyOf(disk, 'data').bytesAt(at, 1)[0]),
      how,
    ).toEqual(right);
    expect(events(disk, 'diverged'), how).toEqual([]);
  }
});

it('removes a ring after ten minutes without use', async () => {
  const { disk } = await withLiveBlocks();
  await disk.run(500_000);
  await disk.writeAndFlush(3, 0, block);
  await disk.run(500_000);
  expect(hasRing(disk)).toBe(true);
  await disk.run(110_000);
  expect([hasRing(disk), await readAll(disk)]).toEqual([false, [3, 2, 2, 2]]);
});

it("takes no block of a guest's for a record", async () => {
  const { disk } = await withLiveBlocks();
  const ring = copyOf(disk, 'ring');
  const header = usedPages(ring)
    .map((page) => ring.bytesAt(page * 4096, 4096))
    .findLast(([first]) => first === 0x48);
  await disk.wait(new Promise((done) => disk.opened?.write(0, header as Uint8Array, true, done)));
  expect(copyOf(disk, 'data').bytesAt(0, 4096)).toEqual(header);
});

it('lets a recovery read the live blocks, also of a found replica and without a header', async () => {
  const { disk } = await withLiveBlocks();
  await disk.writeAndFlush(7, 3 * MiB, block);
  const version = await disk.wait(withReader(driveOf(disk).attach(), id, (one) => one.facts()));
  cutPower(disk);
  const device = driveOf(disk).attach();
  await disk.wait(moveComponent(device, id, { to: 'found/x/' }));
  await disk.wait(moveComponent(device, id, { from: 'found/x/' }));
  const piece = await disk.wait(withReader(device, id, (one) => one.piece(2 * MiB, sizeBytes)));
  expect([piece.offset, piece.bytes[0], piece.bad]).toEqual([3 * MiB, 7, []]);
  const facts = await disk.wait(withReader(device, id, (one) => one.facts()));
  expect(facts.versions).toEqual(version.versions);
  driveOf(disk).substitute(nameOf('head'), null);
  const request = { component: id, offset: MiB, end: MiB + 4096, sizeBytes, isGrown: false };
  expect((await disk.wait(readUnchecked(device, request))).bytes[0]).toBe(2);
});

it('reads a ring once for all pieces of a recovery, and again when it has changed', async () => {
  const { disk } = await withLiveBlocks();
  cutPower(disk);
  const device = driveOf(disk).attach();
  const open = device.open.bind(device);
  let [modifiedAt, reads] = [1, 0];
  device.open = async (name, options) =>
    Object.assign(await open(name, options), { modifiedAt: async () => modifiedAt });
  driveOf(disk).latencyMs = ({ kind, file }) => {
    reads += Number(kind === 'read' && file === nameOf('ring'));
    return 0;
  };
  const firstBytes = async () => {
    const found: unknown[] = [];
    for (const offset of places) {
      const request = { component: id, offset, end: offset + 4096, sizeBytes, isGrown: false };
      found.push((await disk.wait(readUnchecked(device, request))).bytes[0]);
    }
    return found;
  };
  expect([await firstBytes(), reads]).toEqual([right, 1]);
  await disk.wait((await disk.wait(open(nameOf('ring'), { create: false }))).resize(4096));
  modifiedAt += 1;
  expect([await firstBytes(), reads]).toEqual([[1, 1, 1, 1], 2]);
});

it('takes no ring for a component of its own', async () => {
  const { disk } = await withLiveBlocks();
  expect(await disk.wait(componentsOn(driveOf(disk).attach()))).toEqual([id]);
});

it('shows a recovery no damage if the ring is removed while it is read', async () => {
  const { disk } = await withLiveBlocks();
  cutPower(disk);
  const device = driveOf(disk).attach();
  const open = device.open.bind(device);
  device.open = async (name, options) => {
    if (name !== nameOf('ring')) return open(name, options);
    device.open = open;
    await (await openComponent(device, id, () => 'token')).close(true);
    return open(name, options);
  };
  const facts = await disk.wait(withReader(device, id, (one) => one.facts()));
  expect([hasRing(disk), facts.isDamaged]).toEqual([false, undefined]);
});

it('shows a recovery no damage if the ring is drained while the log is read', async () => {
  const { disk } = await withLiveBlocks();
  cutPower(disk);
  const device = driveOf(disk).attach();
  const open = device.open.bind(device);
  device.open = async (name, options) => {
    const file = await open(name, options);
    if (name !== nameOf('ring')) return file;
    device.open = open;
    const close = file.close.bind(file);
    file.close = async () => {
      const component = await openComponent(device, id, () => 'token');
      await component.fence(component.meta.fence);
      await promised((done) => component.write('token', 0, new Uint8Array(4096), true, done));
      await component.close();
      return close();
    };
    return file;
  };
  const facts = await disk.wait(withReader(device, id, (one) => one.facts()));
  expect([hasRing(disk), facts.isDamaged]).toEqual([false, undefined]);
});

it('lets an audit find damage while the guest asks for a new ring', async () => {
  const { disk } = await withLiveBlocks();
  cutPower(disk);
  const timeout = { clock: disk.world.clock, ms: 1000, writeMs: 4000 };
  const component = await disk.wait(
    openComponent(driveOf(disk).attach(), id, () => 'token', false, undefined, timeout),
  );
  await disk.wait(component.fence(component.meta.fence));
  component.noteVersions('token', { version: 99, confirmed: 0, isMirrored: true }, 'always');
  await disk.run(100);
  const older = copyOf(disk, 'data');
  const page = usedPages(older).at(-1) as number;
  damageFile(driveOf(disk), nameOf('data'), 'cut', { page, older, like: older });
  driveOf(disk).latencyMs = ({ kind }) => (kind === 'read' ? 100 : 1);
  const found = component.inspect().catch((error: unknown) => error);
  await disk.run(10);
  component.write('token', 0, new Uint8Array(4096), false, () => {});
  expect(isDamage(await disk.wait(found))).toBe(true);
});

it('has few rings in memory while all replicas of a device are opened at once', async () => {
  const { disk } = await withLiveBlocks();
  cutPower(disk);
  const device = driveOf(disk).attach();
  let reads = 0;
  driveOf(disk).latencyMs = ({ kind }) => {
    reads += Number(kind === 'read');
    return kind === 'read' ? 1000 : 0;
  };
  const all = Array.from({ length: 20 }, () => examineRing(device, { component: id, sizeBytes }));
  await disk.run(500);
  expect(reads).toBe(4);
  const found = await disk.wait(Promise.all(all), 60_000);
  expect(found.map(({ blocks }) => blocks.size)).toEqual(all.map(() => places.length));
});

describe('a damaged ring', () => {
  const hows: FileDamage[] = ['deleted', 'empty', 'cut', 'zeroed', 'flipped', 'older', 'foreign'];

  /** Calls `check` after each place of the damage. `isLastFlush`: the damage looks like a torn write. */
  async function damaged(
    how: FileDamage,
    check: (disk: DiskInHand, isLastFlush: boolean) => Promise<void>,
  ) {
    for (let place = 0, count = 1; place < count; place += 1) {
      const { disk, older } = await withLiveBlocks();
      disk.world.isDamaged = true;
      cutPower(disk);
      const ring = copyOf(disk, 'ring');
      const pages = usedPages(ring);
      if (how === 'cut' || how === 'zeroed' || how === 'flipped') count = pages.length;
      const page = pages[place] as number;
      const lastBlock = pages.findLast((one) => ring.bytesAt(one * 4096, 1)[0] === 2) as number;
      damageFile(driveOf(disk), nameOf('ring'), how, {
        page,
        older,
        like: copyOf(disk, 'ring', 2),
      });
      await check(disk, how !== 'cut' && count > 1 && Math.abs(page - lastBlock) <= 1);
    }
  }

  it.each(hows)('that is %s costs nothing beside a whole replica', (how) =>
    damaged(how, async (disk) => {
      await boot(disk);
      await reopen(disk, 1);
      expect(await readAll(disk)).toEqual(right);
      await disk.world.clock.until(() => disk.world.isWhole(), 20_000);
      await disk.run(1500);
      expect(disk.world.difference()).toBe(null);
    }),
  );

  it.each(hows)('that is %s gives no older data on the last replica', (how) =>
    damaged(how, async (disk, isLastFlush) => {
      disk.world.record = { ...disk.world.record, inSync: [id] };
      await boot(disk, [1]);
      if (!(await reopen(disk, 1))) return;
      const found = await readAll(disk);
      expect(found.slice(0, isLastFlush ? -1 : undefined)).toEqual(
        right.slice(Number(isLastFlush)),
      );
    }),
  );

  it.each([0, 1])('is not missed after its removal if header %i is corrupt', async (page) => {
    const { disk } = await withLiveBlocks();
    await disk.run(15_000);
    await disk.wait(disk.opened?.audit() as Promise<void>);
    cutPower(disk);
    const older = copyOf(disk, 'head');
    damageFile(driveOf(disk), nameOf('head'), 'zeroed', { page, older, like: older });
    disk.world.record = { ...disk.world.record, inSync: [id] };
    await boot(disk, [1]);
    expect(await reopen(disk, 1)).toBe(true);
    expect(await readAll(disk)).toEqual(right);
  });

  it('is not replayed over later writes when it, or the header, goes back', async () => {
    for (const file of ['ring', 'head']) {
      const { disk } = await withLiveBlocks();
      const older = copyOf(disk, file);
      await disk.run(1500);
      await disk.writeAndFlush(3, 0, { length: MiB });
      disk.world.isDamaged = true;
      cutPower(disk);
      driveOf(disk).substitute(nameOf(file), older);
      expect(live(disk), file).toBe(0);
    }
  });
});

describe('on a failing device', () => {
  const fail = (
    disk: DiskInHand,
    kind: string,
    suffix: string,
    error: 'full' | 'failed',
    hosts = [1],
  ) => {
    for (const host of hosts)
      driveOf(disk, host).fault = (call) =>
        call.kind === kind && call.file.endsWith(suffix) ? new DiskError(error, 'injected') : null;
  };

  it('serves and copies the live blocks that find no room at home', async () => {
    const { disk } = await withLiveBlocks();
    fail(disk, 'write', '.data', 'full');
    disk.world.endSession();
    disk.world.crash(disk.host(2), true);
    driveOf(disk, 2).substitute(nameOf('ring', 2), null);
    disk.world.isDamaged = true;
    await reopen(disk, 1);
    await disk.run(3000);
    expect([live(disk), await readAll(disk)]).toEqual([4, right]);
    await boot(disk, [2]);
    await disk.world.clock.until(() => disk.world.isWhole(), 30_000);
    expect(
      places.map((at) => disk.world.dataOf(disk.world.record.blueprint.mirrors[1].stripes[0])[at]),
    ).toEqual(right);
    driveOf(disk).fault = () => null;
    await disk.run(6000);
    expect(live(disk)).toBe(0);
  });

  it('evicts a replica that cannot write its blocks home', async () => {
    const { disk } = await withLiveBlocks();
    fail(disk, 'write', '.data', 'failed');
    await disk.run(1500);
    await disk.wait(disk.flush());
    expect(events(disk, 'copyLost')).toHaveLength(1);
  });

  /** Host 2 is gone and has lost its ring. Host 1 has the last replica, whose ring has not been drained. */
  async function lastReplica() {
    const { disk } = await withLiveBlocks();
    disk.world.isDamaged = true;
    disk.world.record = { ...disk.world.record, inSync: [id] };
    cutPower(disk);
    driveOf(disk, 2).substitute(nameOf('ring', 2), null);
    return disk;
  }
  const isAtMiB = ({ kind, file, offset }: { kind: string; file: string; offset: number }) =>
    kind === 'write' && file === nameOf('data') && offset === MiB;

  it('keeps a last replica in use whose drive refuses one of the live blocks', async () => {
    const disk = await lastReplica();
    driveOf(disk).fault = (call) => (isAtMiB(call) ? new DiskError('failed', 'injected') : null);
    await boot(disk, [1]);
    await reopen(disk, 1);
    await disk.writeAndFlush(3, 2 * MiB, block);
    const waiting = disk.write(4, 5 * MiB, block);
    await disk.run(10_000);
    expect([await disk.wait(disk.read(MiB)), await disk.wait(disk.read(2 * MiB))]).toEqual([2, 3]);
    driveOf(disk).fault = () => null;
    expect(await disk.wait(waiting)).toBe(null);
    expect(await readAll(disk)).toEqual([2, 2, 4, 2]);
  });

  it('copies a last replica on which each drain ends in a failed sync', async () => {
    const disk = await lastReplica();
    let isDirty = false;
    driveOf(disk).fault = (call) => {
      if (call.file !== nameOf('data')) return null;
      isDirty = call.kind !== 'open' && (isDirty || isAtMiB(call));
      return isDirty && call.kind === 'sync' ? new DiskError('failed', 'injected') : null;
    };
    await boot(disk, [1]);
    for (let tries = 0; tries < 3 && !(await reopen(disk, 1)); tries += 1);
    await disk.run(10_000);
    expect(await readAll(disk)).toEqual(right);
    await boot(disk, [2]);
    const other = componentId('disk.m1.s0');
    await disk.world.clock.until(() => disk.world.record.inSync.includes(other), 30_000);
    disk.world.crash(disk.host(1), true);
    disk.world.record = { ...disk.world.record, inSync: [other] };
    await reopen(disk, 2);
    expect(await readAll(disk)).toEqual(right);
  });

  it('does without rings that cannot be written, and loses nothing', async () => {
    const { disk } = await withLiveBlocks();
    fail(disk, 'write', '.ring', 'full', [1, 2]);
    await disk.writeAndFlush(3, 0, block);
    await disk.writeAndFlush(4, MiB, block);
    expect([hasRing(disk), events(disk, 'copyLost')]).toEqual([false, []]);
    cutPower(disk);
    await boot(disk);
    await reopen(disk, 1);
    expect(await readAll(disk)).toEqual([3, 4, 2, 2]);
  });

  it('reports a loss if the sync of a ring has failed at its opening', async () => {
    const { disk } = await withLiveBlocks();
    await disk.wait(disk.write(3, 0, block));
    disk.world.endSession();
    disk.world.crash(disk.host(1), false);
    const device = driveOf(disk).attach();
    const open = () => disk.wait(openComponent(device, id, () => 'token'));
    fail(disk, 'sync', '.ring', 'full');
    await expect(open()).rejects.toThrow('injected');
    driveOf(disk).fault = () => null;
    const component = await open();
    const { response } = await disk.wait(component.fence(component.meta.fence));
    expect(response.mayHaveLost).toBe(true);
  });

  it('suspects no loss once the blocks of a failed ring are at home', async () => {
    const { disk } = await withLiveBlocks();
    await disk.wait(disk.write(3, 0, block));
    fail(disk, 'write', '.ring', 'failed');
    await disk.writeAndFlush(4, MiB, block);
    await disk.run(100);
    expect([hasRing(disk), driveOf(disk).attach().suspects.has(id)]).toEqual([false, false]);
  });

  it('acknowledges no flush after the syncs of all rings have failed', async () => {
    const { disk } = await withLiveBlocks();
    await disk.wait(disk.write(3, 0, block));
    fail(disk, 'sync', '.ring', 'failed', [1, 2]);
    let answer: unknown = 'none';
    void disk.flush().then((error) => (answer = error));
    await disk.run(50);
    for (const host of [1, 2]) driveOf(disk, host).fault = () => null;
    await disk.run(10_000);
    expect(answer).not.toBe(null);
    expect(disk.hasLostWrites).toBe(true);
  });
});
