// A guest that never flushes, on a slow drive behind a page cache. The drive has no counter of completed writes, as under NFS
// or FUSE, so a long sync cannot be told from a hung one.

import { expect, it } from 'vitest';
import { DiskInHand } from '../../../support/disk-in-hand.ts';
import { SeededRandom } from '../../../support/seeded-random.ts';

const block = 4096;
const mebibyte = 2 ** 20;
const sizeBytes = 128 * mebibyte;
const drive = { seekMs: 20, bytesPerMs: (8 * mebibyte) / 1000 };

/** Writes are done at once. A sync writes the file's dirty blocks, after the syncs before it. */
function slowDown(disk: DiskInHand, host: number) {
  const { clock } = disk.world;
  const dirty = new Map<string, Set<number>>();
  const seen = { longestSyncMs: 0, busyMs: 0 };
  let freeAtMs = 0;
  disk.world.disk(disk.host(host)).latencyMs = ({ kind, file, offset, bytes }) => {
    const blocks = dirty.get(file) ?? new Set();
    dirty.set(file, blocks);
    if (kind === 'write')
      for (let at = offset; at < offset + bytes; at += block) blocks.add(Math.floor(at / block));
    if (kind !== 'sync') return 0.05;
    const seeks = [...blocks].filter((one) => !blocks.has(one - 1)).length;
    const takesMs = seeks * drive.seekMs + (blocks.size * block) / drive.bytesPerMs;
    blocks.clear();
    freeAtMs = Math.max(freeAtMs, clock.now()) + takesMs;
    seen.busyMs += takesMs;
    seen.longestSyncMs = Math.max(seen.longestSyncMs, freeAtMs - clock.now());
    return freeAtMs - clock.now();
  };
  return seen;
}

/** Keeps four writes in flight. */
async function writeFor(disk: DiskInHand, ms: number, length: number, next: () => number) {
  const untilMs = disk.world.clock.now() + ms;
  const write = async () => {
    while (disk.world.clock.now() < untilMs) await disk.write(1, next(), { length });
  };
  await disk.wait(Promise.all([1, 2, 3, 4].map(write)), 2 * ms);
}

const evictions = ({ world }: DiskInHand) => world.trace.filter((one) => one.includes('copyLost'));

it.each([
  { pattern: 'scattered', length: block, ms: 120_000 },
  { pattern: 'sequential', length: mebibyte, ms: 15_000 },
])('keeps the replica under $pattern writes, and the drive busy', async ({ length, ms }) => {
  const disk = await DiskInHand.open({ sizeBytes });
  const seen = slowDown(disk, 1);
  const random = new SeededRandom('write-back');
  let writes = 0;
  const index = () => (length === block ? random.below(sizeBytes / block) : writes++ % 32);
  await writeFor(disk, ms, length, () => index() * length);
  await disk.wait(disk.flush(), 2000);
  expect(evictions(disk)).toEqual([]);
  expect(seen.longestSyncMs).toBeLessThan(2000);
  expect(seen.busyMs).toBeGreaterThan(0.9 * ms);
});

it('evicts a replica whose drive hangs, and lets the waiting writes go on', async () => {
  const disk = await DiskInHand.open({ sizeBytes });
  disk.world.disk(disk.host(1)).latencyMs = ({ kind, file }) =>
    kind === 'sync' && file.endsWith('.data') ? 1e9 : 0.05;
  const writes = Array.from({ length: 16 }, (_, at) =>
    disk.write(1, at * mebibyte, { length: mebibyte }),
  );
  await disk.wait(Promise.all(writes), 6000);
  expect(evictions(disk)).toHaveLength(1);
  expect(disk.world.disk(disk.host(1)).writtenBytes).toBeLessThan(10 * mebibyte);
});
