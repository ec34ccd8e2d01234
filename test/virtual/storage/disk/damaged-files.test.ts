// One damaged file of one replica: no read returns wrong data, another replica is never harmed, and a read fails only if no
// replica has the block.

import { describe, expect, it } from 'vitest';
import { DiskError } from '../../../../src/ports/disk.ts';
import type { Pages } from '../../../../src/simulator/world/disk/pages.ts';
import {
  damageFile,
  type FileDamage,
  usedPages,
} from '../../../../src/simulator/world/disk/replica-damage.ts';
import { DiskInHand } from '../../../support/disk-in-hand.ts';
import { everyOther } from '../../../support/effort.ts';

const MiB = 2 ** 20;
const sizeBytes = 9 * MiB;
const places = [0, MiB, 5 * MiB, 8 * MiB];
const block = { length: 4096 };
const nameOf = (file: string, mirror = 0) => `components/disk.m${mirror}.s0.${file}`;
const contentOf = (disk: DiskInHand, file: string, host = 1) =>
  disk.world
    .disk(disk.host(host))
    .files.get(nameOf(file, host - 1))
    ?.content.copy() as Pages;

async function reopen(disk: DiskInHand, host: number) {
  const { world } = disk;
  world.open(disk.host(host), false, false);
  await world.clock.until(() => world.session === null || disk.opened !== null, 20_000);
  return world.session !== null;
}

async function end(disk: DiskInHand, host: number, how: 'stop' | 'crash') {
  if (how === 'stop') disk.world.stopHost(disk.host(host));
  else disk.world.crash(disk.host(host), true);
  await disk.run(100);
}

async function start(disk: DiskInHand, host: number) {
  disk.world.startHost(disk.host(host));
  await disk.run(100);
}

/** Writes 1 everywhere, keeps host 1's files, and writes 2 to all places but the first. */
async function withPast(copies: number) {
  const disk = await DiskInHand.open({ hosts: 4, copies, sizeBytes }, 4);
  disk.world.isDamaged = true;
  for (const at of places) await disk.writeAndFlush(1, at, block);
  await disk.run(500);
  const older = { head: contentOf(disk, 'head'), data: contentOf(disk, 'data') };
  for (const at of places.slice(1)) await disk.writeAndFlush(2, at, block);
  await disk.run(500);
  return { disk, older };
}

const right = [1, 2, 2, 2];
const readAll = (disk: DiskInHand) => disk.wait(Promise.all(places.map((at) => disk.read(at))));
const bytesOn = (disk: DiskInHand, host: number) =>
  places.map((at) => contentOf(disk, 'data', host).bytesAt(at, 1)[0]);

let foreign: Promise<Record<string, Pages>> | undefined;
/** The files of a replica that has another name and other data. */
const likes = () =>
  (foreign ??= (async () => {
    const disk = await DiskInHand.open({ sizeBytes });
    for (const at of places) await disk.writeAndFlush(9, at, block);
    await disk.run(500);
    return { head: contentOf(disk, 'head', 2), data: contentOf(disk, 'data', 2) };
  })());

const hows: FileDamage[] = ['deleted', 'empty', 'cut', 'zeroed', 'flipped', 'older', 'foreign'];
const cells = (['head', 'data'] as const).flatMap((file) =>
  hows.flatMap((how) => (['stop', 'crash'] as const).map((ending) => ({ file, how, ending }))),
);

describe.each([1, 2, 3])('with %i replicas', (copies) => {
  const sample = copies === 1 ? cells : everyOther(copies === 2, cells);
  it.each(sample)('survives a $how $file file after a $ending', async ({ file, how, ending }) => {
    const hasPlace = how === 'cut' || how === 'zeroed' || how === 'flipped';
    for (let place = 0, count = 1; place < count; place += 1) {
      const { disk, older } = await withPast(copies);
      // Until then a damaged block of the only replica could not be told from a torn write.
      if (copies === 1 && file === 'data') await disk.run(10_000);
      disk.world.endSession();
      await end(disk, 1, ending);
      const pages = usedPages(contentOf(disk, file));
      if (hasPlace) count = pages.length;
      const sources = {
        page: pages[place] as number,
        older: older[file],
        like: (await likes())[file],
      };
      expect(damageFile(disk.world.disk(disk.host(1)), nameOf(file), how, sources)).toBe(true);
      await start(disk, 1);
      const isOpen = await reopen(disk, 1);
      const where = `page ${sources.page}`;
      const found = isOpen ? await readAll(disk) : places.map(() => 'bad-block');
      const isLost = (at: number) => copies === 1 && found[at] === 'bad-block';
      expect(found, where).toEqual(right.map((value, at) => (isLost(at) ? 'bad-block' : value)));
      await disk.run(2000);
      for (let host = 2; host <= copies; host += 1)
        expect(bytesOn(disk, host), where).toEqual(right);
      // Only the loss of data, or of the header, costs the last replica anything.
      const isHarmless =
        file === 'head'
          ? how === 'older' || how === 'zeroed' || how === 'flipped' || (how === 'cut' && place > 1)
          : hasPlace && sources.page * 4096 >= sizeBytes;
      expect(isHarmless ? found : right, where).toEqual(right);
      const isReported = disk.world.record.unreadable !== undefined;
      expect(isReported, where).toBe(found.includes('bad-block'));
    }
  });
});

describe('a replica whose files have both gone back', () => {
  async function putBack(disk: DiskInHand, older: Record<string, Pages>) {
    await end(disk, 1, 'crash');
    for (const [file, content] of Object.entries(older))
      disk.world.disk(disk.host(1)).substitute(nameOf(file), content);
    await start(disk, 1);
  }

  it('is not read by the next writer, and gets what it lacks', async () => {
    const { disk, older } = await withPast(2);
    disk.world.endSession();
    await putBack(disk, older);
    await reopen(disk, 1);
    expect(await readAll(disk)).toEqual(right);
    await disk.world.clock.until(() => disk.world.isWhole(), 20_000);
    expect([1, 2].map((host) => bytesOn(disk, host))).toEqual([right, right]);
  });

  it('is not read by the writer that has had the disk open meanwhile', async () => {
    const { disk, older } = await withPast(2);
    await putBack(disk, older);
    expect(await readAll(disk)).toEqual(right);
    await disk.run(3000);
    expect(bytesOn(disk, 1)).toEqual(right);
  });

  it('does not overwrite a newer replica that was down when the disk was opened', async () => {
    const { disk, older } = await withPast(2);
    disk.world.endSession();
    await end(disk, 2, 'stop');
    await putBack(disk, older);
    await reopen(disk, 1);
    await start(disk, 2);
    await disk.run(5000);
    expect(bytesOn(disk, 2)).toEqual(right);
    expect(disk.world.trace.filter((line) => line.includes('left as it is'))).toHaveLength(1);
  });

  it('is not the source if it has lost only the last flush, and all hosts their power', async () => {
    const { disk } = await withPast(2);
    await disk.wait(disk.write(2, MiB, block));
    await disk.wait(disk.flush());
    const older = { data: contentOf(disk, 'data') };
    await disk.wait(disk.write(3, MiB, { ...block, fua: true }));
    for (const host of [2, 4]) disk.world.crash(disk.host(host), true);
    await putBack(disk, older);
    for (const host of [2, 4]) await start(disk, host);
    await reopen(disk, 1);
    expect(await disk.wait(disk.read(MiB))).toBe(3);
  });
});

it('keeps the regions that the only replica was holding if only its log is damaged', async () => {
  const { disk } = await withPast(1);
  disk.world.endSession();
  await end(disk, 1, 'crash');
  const page = usedPages(contentOf(disk, 'data')).at(-1) as number;
  const sources = { page, older: undefined, like: undefined };
  damageFile(disk.world.disk(disk.host(1)), nameOf('data'), 'zeroed', sources);
  await start(disk, 1);
  await reopen(disk, 1);
  expect(await readAll(disk)).toEqual(right);
});

it('takes no rot for a torn write because the only replica has lost its bitmap', async () => {
  const { disk } = await withPast(1);
  await disk.run(10_000);
  disk.world.endSession();
  await end(disk, 1, 'stop');
  const device = disk.world.disk(disk.host(1));
  for (const offset of [8192, 12_288]) device.damage(nameOf('head'), offset + 40);
  device.damage(nameOf('data'), MiB + 7);
  await start(disk, 1);
  await reopen(disk, 1);
  expect(await readAll(disk)).toEqual([1, 'bad-block', 2, 2]);
});

it('knows that the only replica was cut, wherever its mending is interrupted', async () => {
  for (let bytes = 1; bytes < 40_000; bytes += 4096) {
    const disk = await DiskInHand.open({ hosts: 4, copies: 1, sizeBytes }, 4);
    disk.world.isDamaged = true;
    await disk.writeAndFlush(2, MiB, block);
    disk.world.endSession();
    await end(disk, 1, 'crash');
    const device = disk.world.disk(disk.host(1));
    device.files.get(nameOf('data'))?.content.resize(0);
    await start(disk, 1);
    let written = 0;
    device.fault = (call) => {
      if (call.kind === 'write') written += call.bytes;
      return call.kind === 'write' && written > bytes ? new DiskError('failed', 'injected') : null;
    };
    await reopen(disk, 1);
    disk.world.endSession();
    device.fault = () => null;
    await end(disk, 1, 'crash');
    await start(disk, 1);
    const found = (await reopen(disk, 1)) ? await disk.wait(disk.read(MiB)) : 'bad-block';
    expect(found, `after ${bytes} bytes`).toBe('bad-block');
  }
});

it('does not close the only replica for a conversion when its files are deleted', async () => {
  const disk = await DiskInHand.open({ hosts: 4, copies: 1, sizeBytes, format: 1 }, 4);
  disk.world.isDamaged = true;
  await disk.writeAndFlush(2, MiB, block);
  disk.world.disk(disk.host(1)).files.delete(nameOf('head'));
  await disk.wait(disk.opened?.audit() as Promise<void>);
  expect(await disk.wait(disk.read(MiB))).toBe(2);
});

describe('the last in-sync replica', () => {
  async function degraded() {
    const { disk, older } = await withPast(2);
    await end(disk, 2, 'stop');
    await disk.writeAndFlush(3, 0, block);
    await disk.run(500);
    disk.world.endSession();
    await end(disk, 1, 'stop');
    return { disk, older };
  }

  it('gives a returning replica what it has missed, whichever block of its head file is zeros', async () => {
    for (let place = 0, count = 1; place < count; place += 1) {
      const { disk } = await degraded();
      const pages = usedPages(contentOf(disk, 'head'));
      count = pages.length;
      const sources = { page: pages[place] as number, older: undefined, like: undefined };
      damageFile(disk.world.disk(disk.host(1)), nameOf('head'), 'zeroed', sources);
      for (const host of [1, 2]) await start(disk, host);
      await reopen(disk, 1);
      await disk.world.clock.until(() => disk.world.isWhole(), 20_000);
      expect(bytesOn(disk, 2), `page ${sources.page}`).toEqual([3, 2, 2, 2]);
      // The marks were enough, or were known to be lost.
      expect(disk.world.trace.join(), `page ${sources.page}`).not.toContain('diverged');
    }
  });

  it.each(['head', 'data'])('does not touch a foreign %s file', async (file) => {
    const { disk } = await degraded();
    const like = (await likes())[file] as Pages;
    disk.world.disk(disk.host(1)).substitute(nameOf(file), like);
    await start(disk, 1);
    expect(await reopen(disk, 1)).toBe(false);
    const bytes = (content: Pages) => Buffer.from(content.bytesAt(0, content.sizeBytes));
    expect(bytes(contentOf(disk, file)).equals(bytes(like))).toBe(true);
  });

  it('gets the blocks that it has lost from a returning replica, unless that has missed them', async () => {
    const { disk } = await degraded();
    const sources = { page: (5 * MiB) / 4096, older: undefined, like: undefined };
    damageFile(disk.world.disk(disk.host(1)), nameOf('data'), 'cut', sources);
    await start(disk, 1);
    await reopen(disk, 1);
    expect(await readAll(disk)).toEqual([3, 2, 'bad-block', 'bad-block']);
    await start(disk, 2);
    await disk.world.clock.until(() => disk.world.isWhole(), 60_000);
    expect(await readAll(disk)).toEqual([3, 2, 2, 2]);
  });

  it('is not a damaged one, while another in-sync replica is only down', async () => {
    const { disk, older } = await withPast(2);
    disk.world.endSession();
    for (const host of [1, 2]) await end(disk, host, 'stop');
    disk.world.disk(disk.host(1)).substitute(nameOf('data'), older.data);
    await start(disk, 1);
    expect(await reopen(disk, 1)).toBe(false);
    await start(disk, 2);
    await reopen(disk, 1);
    expect(await readAll(disk)).toEqual(right);
  });
});

it('reads no zeros from a file that is cut while it is open, and the audit evicts the replica', async () => {
  const { disk } = await withPast(2);
  await reopen(disk, 1);
  disk.world.disk(disk.host(1)).files.get(nameOf('data'))?.content.resize(0);
  expect(await disk.wait(disk.read(MiB))).toBe(2);
  await disk.wait(disk.opened?.audit() as Promise<void>);
  await disk.run(2000);
  expect(disk.world.record.inSync).toEqual(['disk.m1.s0']);
});

it('has the files of a replica checked when many of its blocks are bad, and reports only the first', async () => {
  const { disk } = await withPast(2);
  await disk.writeAndFlush(3, 0, { length: MiB });
  await disk.run(500);
  await reopen(disk, 1);
  const { content } = disk.world.disk(disk.host(1)).files.get(nameOf('data'));
  const { sizeBytes: fileBytes } = content;
  content.resize(0);
  content.resize(fileBytes);
  const read = new Promise((resolve) =>
    disk.opened.read(0, MiB, (_, bytes) => resolve(new Set(bytes))),
  );
  expect(await disk.wait(read)).toEqual(new Set([3]));
  await disk.run(2000);
  expect(disk.world.trace.filter((line) => line.includes('repaired: '))).toHaveLength(32);
  expect(disk.world.record.inSync).toEqual(['disk.m1.s0']);
});

it('keeps an unflushed write that the data file has lost while its daemon, the writer, was dead', async () => {
  const { disk } = await withPast(2);
  await reopen(disk, 1);
  await disk.writeAndFlush(3, MiB, block);
  const older = contentOf(disk, 'data');
  await disk.wait(disk.write(4, MiB, block));
  disk.world.crash(disk.host(1), false);
  disk.world.disk(disk.host(1)).substitute(nameOf('data'), older);
  await start(disk, 1);
  await reopen(disk, 1);
  expect(await disk.wait(disk.read(MiB))).toBe(4);
});

describe('replicas that were damaged before their conversion', () => {
  async function converted(copies: number, lost = block) {
    const disk = await DiskInHand.open({ hosts: 4, copies, sizeBytes, format: 1 }, 4);
    disk.world.isDamaged = true;
    for (const at of places) await disk.writeAndFlush(1, at, block);
    await disk.run(500);
    const older = contentOf(disk, 'data');
    await disk.writeAndFlush(2, MiB, lost);
    await disk.run(500);
    disk.world.endSession();
    await end(disk, 1, 'stop');
    disk.world.disk(disk.host(1)).substitute(nameOf('data'), older);
    await start(disk, 1);
    await reopen(disk, 1);
    await disk.wait(disk.opened?.audit() as Promise<void>);
    await disk.run(3000);
    return disk;
  }

  it('are repaired if a majority agrees', async () => {
    const disk = await converted(3);
    expect(bytesOn(disk, 1)).toEqual([1, 2, 1, 1]);
    expect(await readAll(disk)).toEqual([1, 2, 1, 1]);
  });

  it('have all blocks that differ marked by one audit, however many share a region', async () => {
    const disk = await converted(2, { length: 1.5 * MiB });
    expect(disk.world.record).toMatchObject({
      format: 2,
      unreadable: { ranges: [[MiB, 1.5 * MiB]] },
    });
    const offsets = Array.from({ length: 384 }, (_, index) => MiB + 4096 * index);
    expect(new Set(await disk.wait(Promise.all(offsets.map((at) => disk.read(at)))))).toEqual(
      new Set(['bad-block']),
    );
  });

  it('have no block accepted that was lost after the decision', async () => {
    const disk = await converted(2);
    disk.world.record = { ...disk.world.record, acceptFrom: disk.host(1) };
    for (const host of [1, 2]) disk.world.disk(disk.host(host)).damage(nameOf('data', host - 1), 7);
    expect(await disk.wait(disk.read(0))).toBe('bad-block');
    await disk.wait(disk.opened?.audit(disk.host(1)) as Promise<void>);
    expect(disk.world.record.acceptFrom).toBeUndefined();
    expect(await readAll(disk)).toEqual(['bad-block', 'bad-block', 1, 1]);
  });

  it('do not overwrite each other otherwise, and the block is reported until it is written', async () => {
    const disk = await converted(2);
    expect([1, 2].map((host) => bytesOn(disk, host)[1])).toEqual([1, 2]);
    expect(await readAll(disk)).toEqual([1, 'bad-block', 1, 1]);
    expect(disk.world.record.unreadable?.ranges).toEqual([[MiB, 4096]]);
    await disk.writeAndFlush(5, MiB, block);
    expect(await readAll(disk)).toEqual([1, 5, 1, 1]);
  });
});
