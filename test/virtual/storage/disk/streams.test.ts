// A stream of 1 MiB writes, with and without a guest that flushes small writes to the same device.

import { expect, it } from 'vitest';
import { DiskInHand } from '../../../support/disk-in-hand.ts';

const block = 4096;
const mebibyte = 2 ** 20;
const sizeBytes = 64 * mebibyte;

/** Syncs and write-backs take turns on the drive. Returns what the drive has been given. */
function onDrive(disk: DiskInHand, host: number, seekMs: number, mebibytesPerSecond: number) {
  const { clock } = disk.world;
  const seen = { writes: [] as number[], bursts: [] as number[] };
  let [dirty, freeAtMs] = [0, 0];
  disk.world.disk(disk.host(host)).latencyMs = ({ kind, file, offset, bytes }) => {
    if (!file.endsWith('.data')) return 0.05;
    if (kind === 'write' && offset < sizeBytes) seen.writes.push(bytes);
    if (kind === 'write') dirty += bytes;
    if (kind !== 'sync' && kind !== 'writeBack') return 0.05;
    const takesMs = seekMs + (1000 * dirty) / mebibyte / mebibytesPerSecond;
    seen.bursts.push(dirty);
    dirty = 0;
    freeAtMs = Math.max(freeAtMs, clock.now()) + takesMs;
    return freeAtMs - clock.now();
  };
  return seen;
}

/** Returns the stream's MiB/s, and the longest time of a small write and its flush. */
async function run(disk: DiskInHand, ms: number, commitEveryMs: number | null) {
  const { clock } = disk.world;
  const untilMs = clock.now() + ms;
  let [written, longestMs] = [0, 0];
  const stream = async () => {
    while (clock.now() < untilMs)
      await disk.write(1, (1 + (written++ % 32)) * mebibyte, { length: mebibyte });
  };
  const commit = async () => {
    while (commitEveryMs !== null && clock.now() < untilMs) {
      const fromMs = clock.now();
      await disk.write(2, 0, { length: block });
      await disk.flush();
      longestMs = Math.max(longestMs, clock.now() - fromMs);
      await new Promise<void>((resolve) => clock.after(commitEveryMs, resolve));
    }
  };
  await disk.wait(Promise.all([stream(), stream(), stream(), stream(), commit()]));
  return { rate: (1000 * written) / ms, longestMs };
}

it('keeps a stream in slices and short bursts only while a guest flushes small writes', async () => {
  const disk = await DiskInHand.open({ sizeBytes });
  const seen = onDrive(disk, 1, 0.1, 100);
  await run(disk, 200, 5);
  seen.writes.length = seen.bursts.length = 0;
  const { rate, longestMs } = await run(disk, 500, 5);
  expect(Math.max(...seen.writes)).toBe(mebibyte / 4);
  expect(Math.max(...seen.bursts)).toBeLessThan(1.5 * mebibyte);
  expect(longestMs).toBeLessThan(20);
  expect(rate).toBeGreaterThan(85);
  expect(disk.world.difference()).toBe(null);
  await disk.run(1100);
  await run(disk, 100, null);
  seen.writes.length = seen.bursts.length = 0;
  await run(disk, 300, null);
  expect(Math.min(...seen.writes)).toBe(mebibyte);
  expect(Math.max(...seen.bursts)).toBeGreaterThanOrEqual(4 * mebibyte);
});

it('makes the bursts longer on a drive that has to seek', async () => {
  const disk = await DiskInHand.open({ sizeBytes });
  onDrive(disk, 1, 10, 100);
  await run(disk, 1000, 200);
  const { rate } = await run(disk, 1000, 200);
  expect(rate).toBeGreaterThan(40);
});

it('cuts an unaligned write between blocks', async () => {
  const disk = await DiskInHand.open({ sizeBytes });
  await run(disk, 20, 5);
  const seen = onDrive(disk, 1, 0.1, 100);
  const [at, length] = [40 * mebibyte + 512, 600 * 1024];
  await disk.wait(disk.write(9, at, { length }));
  expect(seen.writes.sort((a, b) => a - b)).toEqual([
    196 * 1024 + 512,
    200 * 1024,
    204 * 1024 - 512,
  ]);
  const edges = [at - 512, at, at + length - 512, at + length];
  expect(await disk.wait(Promise.all(edges.map((one) => disk.read(one))))).toEqual([0, 9, 9, 0]);
});
