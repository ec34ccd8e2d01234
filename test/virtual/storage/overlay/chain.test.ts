// What a chain of overlays costs, and what it does about damage and full devices.

import { describe, expect, it, vi } from 'vitest';
import {
  bitmapPlace,
  dependentRange,
  overlayBytes,
  placeOf,
  spanBytes,
} from '../../../../src/model/storage/overlay-layout.ts';
import { promised } from '../../../../src/ports/disk-calls.ts';
import { plainElement } from '../../../../src/storage/overlay/element.ts';
import { estimateMerge } from '../../../../src/storage/overlay/overlay-merge.ts';
import { ChainRig } from './chain-rig.ts';
import { block, sector } from './memory-object.ts';

const filled = (value: number, blocks = 1) => Array.from({ length: 8 * blocks }, () => value);

/** The base has the number 1 in its first 16 blocks. */
async function underSnapshot(sizeBytes = 2 ** 20, seed = 1) {
  const rig = new ChainRig(seed, sizeBytes);
  await rig.run(rig.write(0, filled(1, 16)));
  const top = await rig.snapshot();
  const read = (first: number, blocks = 1) => rig.run(rig.read(first * block, blocks * block));
  return { rig, top, read };
}

describe('cost', () => {
  it('a first write and a flush are one request each, to the overlay alone', async () => {
    const { rig, top } = await underSnapshot();
    const { flushes } = rig.base;
    await rig.run(rig.write(block, filled(2)));
    await rig.run(rig.flush());
    expect([top.sectors.size, top.flushes, top.reads]).toEqual([8, 1, 0]);
    expect([rig.base.flushes, rig.base.reads]).toEqual([flushes, 0]);
  });

  it('a read under 32 overlays asks one object, as soon as they are surveyed', async () => {
    const { rig, read } = await underSnapshot();
    for (let at = 0; at < 31; at += 1) {
      await rig.run(rig.write((20 + at) * block, filled(100 + at)));
      await rig.snapshot();
    }
    await rig.run(rig.reopen());
    expect(await read(0)).toEqual(filled(1));
    while (rig.scheduler.steps.length > 0) await rig.scheduler.step();
    const requests = () => [rig.base, ...rig.objects].reduce((sum, { reads }) => sum + reads, 0);
    const before = requests();
    expect([await read(0), await read(20), await read(50)]).toEqual(
      [1, 100, 130].map((it) => filled(it)),
    );
    expect(requests() - before).toBe(3);
  });

  it('a read does not wait for a survey, and begins no second one', async () => {
    const { rig, top, read } = await underSnapshot(2 * spanBytes);
    await rig.run(rig.write(block, filled(2)));
    const survey = vi.spyOn(top, 'survey').mockReturnValue(new Promise(() => {}));
    await rig.run(rig.reopen());
    expect(await read(0, 2)).toEqual([...filled(1), ...filled(2)]);
    expect(await read(spanBytes / block)).toEqual(filled(0));
    expect(survey).toHaveBeenCalledOnce();
  });

  it('a discard frees the space, and hides what lies below', async () => {
    const { rig, top, read } = await underSnapshot();
    await rig.run(rig.write(0, filled(2, 8)));
    await rig.run(rig.zero(0, 12 * block));
    await rig.run(rig.reopen());
    expect([...top.sectors.keys()].every((at) => at < block)).toBe(true);
    expect(await read(11, 2)).toEqual([...filled(0), ...filled(1)]);
    await rig.merge(top);
    expect(rig.base.sectors.size).toBe(4 * 8);
  });

  it('a merge lets other work run before each span that it examines', async () => {
    const { rig, top } = await underSnapshot(4 * spanBytes);
    for (let span = 0; span < 4; span += 1) await rig.run(rig.write(span * spanBytes, filled(2)));
    const pace = vi.spyOn(rig, 'pace');
    await rig.run(estimateMerge(rig.overlay(top), plainElement(rig.base), rig.pace));
    await rig.merge(top);
    expect(pace).toHaveBeenCalledTimes(3 * 4);
  });

  it('a merge on 16 TiB reads only what was written, and its estimate counts what the base lacks', async () => {
    const { rig, top, read } = await underSnapshot(2 ** 44);
    await rig.run(rig.write(15 * block, filled(2, 2)));
    await rig.run(rig.write(2 ** 44 - block, filled(3)));
    expect(await rig.run(estimateMerge(rig.overlay(top), plainElement(rig.base), rig.pace))).toBe(
      2 * block,
    );
    await rig.merge(top);
    expect(top.reads).toBe(2);
    expect(await read(2 ** 32 - 1)).toEqual(filled(3));
  });
});

it('a write of a few bytes keeps the rest of its block', async () => {
  const { rig } = await underSnapshot();
  const write = (at: number, byte: number) =>
    promised((done) => rig.device.write(at, Uint8Array.of(byte, byte), false, done));
  await rig.run(Promise.all([write(block - 1, 7), write(block + 1, 8)]));
  const bytes = await rig.run(promised<Uint8Array>((done) => rig.device.read(block - 2, 7, done)));
  expect([...bytes]).toEqual([1, 7, 7, 8, 8, 0, 1]);
});

it('a repeated discard does not rely on a bit that the former writer has left unflushed', async () => {
  for (let seed = 1; seed <= 8; seed += 1) {
    const { rig, top, read } = await underSnapshot(2 ** 20, seed);
    await rig.run(rig.write(0, filled(2), true));
    const bitmap = new Uint8Array(block).fill(1, 0, 1);
    await rig.run(plainElement(top).write(bitmapPlace(0), bitmap, false));
    await rig.run(rig.reopen());
    await rig.run(rig.zero(0, block, true));
    top.cutPower();
    await rig.run(rig.reopen());
    expect(await read(0)).toEqual(filled(0));
  }
});

describe('damage', () => {
  it('a lost block is an error, and never shows the older data', async () => {
    const { rig, top, read } = await underSnapshot();
    await rig.run(rig.write(0, filled(2, 2)));
    top.bad.add(placeOf(0));
    for (let at = 0; at < block; at += sector) top.sectors.delete(placeOf(at));
    await rig.run(rig.reopen());
    await expect(read(0)).rejects.toMatchObject({ code: 'bad-block' });
    await expect(rig.merge(top)).rejects.toMatchObject({ code: 'bad-block' });
    expect(await read(1, 2)).toEqual([...filled(2), ...filled(1)]);
    await rig.run(rig.write(0, filled(3)));
    await rig.merge(top);
    expect(await read(0)).toEqual(filled(3));
  });

  it('a lost bitmap fails the reads that depend on it', async () => {
    const { rig, top, read } = await underSnapshot(2 * spanBytes);
    await rig.run(rig.zero(0, block));
    await rig.run(rig.write(block, filled(2)));
    top.bad.add(bitmapPlace(0));
    await rig.run(rig.reopen());
    await expect(read(0)).rejects.toMatchObject({ code: 'bad-block' });
    expect([await read(1), await read(spanBytes / block)]).toEqual([filled(2), filled(0)]);
    expect(dependentRange(bitmapPlace(0), block)).toEqual([0, spanBytes]);
    expect(dependentRange(placeOf(spanBytes), block)).toEqual([spanBytes, block]);
  });

  it('an unreadable first block fails no read of the space that the disk has gained', async () => {
    const { rig, top, read } = await underSnapshot();
    rig.sizeBytes *= 2;
    top.sizeBytes = overlayBytes(rig.sizeBytes);
    top.bad.add(placeOf(0));
    await rig.run(rig.reopen());
    expect(await read(300)).toEqual(filled(0));
  });

  it('an unreadable block that an overlay hides fails no read and no write', async () => {
    const { rig, read } = await underSnapshot();
    rig.base.bad.add(block).add(4 * block);
    await rig.run(rig.write(block, filled(2)));
    expect(await read(0, 3)).toEqual([...filled(1), ...filled(2), ...filled(1)]);
    await rig.run(rig.write(4 * block + sector, [5]));
    expect(await rig.run(rig.read(4 * block + sector, sector))).toEqual([5]);
  });
});

it('a guest goes on when a merge into a full device is cancelled, and the next merge is right', async () => {
  const { rig, top, read } = await underSnapshot();
  const stalled: (() => void)[] = [];
  const merge = rig.startMerge(top);
  await rig.untilReady(merge);
  rig.base.stalled = stalled;
  const waiting = rig.write(0, filled(2));
  await expect(rig.run(waiting)).rejects.toThrow('hangs');
  merge.end();
  await rig.run(waiting);
  await rig.run(rig.write(0, filled(3)));
  rig.base.stalled = null;
  const next = rig.startMerge(top);
  await expect(rig.untilReady(next)).rejects.toThrow('hangs');
  for (const begin of stalled) begin();
  await rig.merge(top);
  expect(await read(0)).toEqual(filled(3));
});
