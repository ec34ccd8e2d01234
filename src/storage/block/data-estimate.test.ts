// The estimate of a disk's data, against layouts whose amount is known.

import { expect, it } from 'vitest';
import { VirtualClock } from '../../../test/support/virtual-ports.ts';
import { estimateDataBytes } from './data-estimate.ts';
import type { EmptyQuery } from './hole-skipper.ts';

const [MiB, GiB, TiB] = [2 ** 20, 2 ** 30, 2 ** 40];

it.each([
  [TiB, TiB],
  [GiB, TiB],
  [2 * MiB, 2 * GiB],
  [MiB / 4, MiB],
])('finds %d bytes in every %d of a terabyte', async (usedBytes, everyBytes) => {
  let queries = 0;
  const estimate = await estimateDataBytes(new VirtualClock(), {
    sizeBytes: TiB,
    emptyBytes(offset, _length, done) {
      queries += 1;
      done(offset % everyBytes < usedBytes ? 0 : everyBytes - (offset % everyBytes));
    },
  });
  expect(Math.abs(estimate / ((TiB / everyBytes) * usedBytes) - 1)).toBeLessThan(0.15);
  expect(queries).toBeLessThan(10_000);
});

it.each([
  [1250, 25],
  [100_000, 200],
])('covers %d scattered blocks on a disk that answers in %d ms', async (count, delayMs) => {
  const clock = new VirtualClock();
  const random = (at: number) => Math.abs(Math.sin(at + 1) * 1e6) % 1;
  const used = new Uint8Array((4 * TiB) / MiB).fill(1, 0, 112);
  for (let at = 0; at < count; at += 1) used[Math.floor(random(at) * used.length)] = 1;
  const emptyBytes: EmptyQuery = (offset, length, done) => {
    const next = used.indexOf(1, offset / MiB);
    clock.after(delayMs, () => done(next < 0 ? length : Math.min(length, next * MiB - offset)));
  };
  const all: number[] = [];
  const disk = { sizeBytes: 4 * TiB, emptyBytes };
  const last = estimateDataBytes(clock, disk, MiB, (bytes) => all.push(bytes));
  await clock.until(() => all.length > 0, 150 * delayMs);
  all.push(await clock.wait(last));
  for (const bytes of all) expect(Math.abs(bytes / MiB / (count + 112) - 1)).toBeLessThan(0.3);
});

it('does not ask about each part of a long hole', async () => {
  let queries = 0;
  const emptyBytes: EmptyQuery = (_offset, length, done) => {
    queries += 1;
    done(length);
  };
  expect(await estimateDataBytes(new VirtualClock(), { sizeBytes: TiB, emptyBytes })).toBe(0);
  expect(queries).toBeLessThanOrEqual(8);
});

it('counts as data what a disk says nothing about', async () => {
  const clock = new VirtualClock();
  expect(await clock.wait(estimateDataBytes(clock, { sizeBytes: TiB, emptyBytes() {} }))).toBe(TiB);
});
