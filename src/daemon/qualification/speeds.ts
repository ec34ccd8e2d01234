// Times a device and the processor. The work is done on the thread pool, and a device never has more than 4 MiB in flight,
// so guests beside it wait little. guest/exercise.c times the same writes in a guest.

import { randomBytes, randomFill, randomInt } from 'node:crypto';
import { constants, type FileHandle, open, unlink } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { deflate } from 'node:zlib';
import { dropCached } from '../../platform/linux/fadvise.ts';
import type { DeviceSpeed } from '../../ports/machine-tests.ts';
import { median } from '../doctor/finding.ts';

declare const WebAssembly: { Memory: new (pages: { initial: number }) => { buffer: ArrayBuffer } };

const mib = 2 ** 20;
const blockBytes = 4096;
const patternMs = 700;

/** Repeats the work for a while, and returns its durations. */
async function timesOf(most: number, work: (index: number) => Promise<unknown>): Promise<number[]> {
  const timesMs: number[] = [];
  const endMs = performance.now() + patternMs;
  while (timesMs.length < 5 || (timesMs.length < most && performance.now() < endMs)) {
    const beganMs = performance.now();
    await work(timesMs.length);
    timesMs.push(performance.now() - beganMs);
  }
  return timesMs;
}

const together = (count: number, work: (index: number) => Promise<unknown>): Promise<unknown> =>
  Promise.all(Array.from({ length: count }, (_, index) => work(index)));

/** The quickest run counts, because a busy machine only adds to it. */
export async function measureProcessor(): Promise<number> {
  const text = Buffer.from(Array.from({ length: 20_000 }, (_, index) => index ** 3).join());
  const timesMs = await timesOf(50, () => promisify(deflate)(text, { chunkSize: text.length }));
  return Math.round((1000 * text.length) / Math.min(...timesMs));
}

export async function measureFolder(folder: string): Promise<DeviceSpeed> {
  const path = join(folder, `.holdfast-speed.${randomBytes(6).toString('hex')}`);
  const flags = constants.O_RDWR | constants.O_CREAT;
  // Not every file system has O_DIRECT.
  await using file = await open(path, flags | constants.O_DIRECT, 0o600).catch(() =>
    open(path, flags, 0o600),
  );
  await unlink(path);
  return await measure(file);
}

async function measure(file: FileHandle): Promise<DeviceSpeed> {
  // The only memory whose alignment Node guarantees, as O_DIRECT needs it.
  const bytes = new Uint8Array(new WebAssembly.Memory({ initial: (4 * mib) / 65_536 }).buffer);
  await promisify(randomFill)(bytes);
  await file.truncate(256 * mib); // writes that extend a file wait for each other
  const large = await timesOf(64, async (round) => {
    await together(4, (index) => file.write(bytes, index * mib, mib, (4 * round + index) * mib));
    await file.datasync();
  });
  await dropCached(file.fd);
  const reads = await timesOf(large.length, (round) =>
    together(4, (index) => file.read(bytes, index * mib, mib, (4 * round + index) * mib)),
  );
  const anywhere = (): number => blockBytes * randomInt((large.length * 4 * mib) / blockBytes);
  const small = (count: number): Promise<number[]> =>
    timesOf(1000, async () => {
      await together(count, (index) =>
        file.write(bytes, index * blockBytes, blockBytes, anywhere()),
      );
      await file.datasync();
    });
  const [scattered, single] = [await small(16), await small(1)];
  const rate = (amount: number, timesMs: number[]): number =>
    Math.round((1000 * amount) / median(timesMs));
  return {
    writeBytesPerSecond: rate(4 * mib, large),
    readBytesPerSecond: rate(4 * mib, reads),
    writesPerSecond: rate(16, scattered),
    flushMs: Number(median(single).toFixed(3)),
    longestFlushMs: Number(Math.max(...single).toFixed(3)),
  };
}
