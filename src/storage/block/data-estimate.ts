// Estimates how much data a thin disk holds, from an even sample of its blocks. A hole takes one query however long it
// is, and the sample thins out as data is found, so a terabyte takes a few thousand queries.

import { type Clock, settlesWithin } from '../../ports/clock.ts';
import type { BlockDevice } from './block-device.ts';

const minStepBytes = 64 * 1024;
/** One sample stands for this part of the data that was found before it. */
const stepShare = 1 / 128;
const timeoutMs = 30_000;

/** If the disk answers too slowly, the result is what was found until then. A block of `blockBytes` counts as
 * a whole unless all of it is empty. */
export async function estimateDataBytes(
  clock: Clock,
  disk: Pick<BlockDevice, 'sizeBytes' | 'emptyBytes'>,
  blockBytes = 4096,
): Promise<number> {
  const deadlineMs = clock.now() + timeoutMs;
  const minStepBlocks = Math.ceil(minStepBytes / blockBytes);
  let dataBytes = 0;
  async function walk(): Promise<void> {
    for (let at = 0, query = 0; at < disk.sizeBytes && clock.now() < deadlineMs; query += 1) {
      const blocks = Math.max(minStepBlocks, Math.floor((dataBytes * stepShare) / blockBytes));
      const stepBytes = Math.min(blocks * blockBytes, disk.sizeBytes - at);
      // The place within the step varies, so that it does not follow a pattern in the guest's data.
      const jitter = (query * query * Math.SQRT2) % 1;
      const offset = at + Math.floor((jitter * stepBytes) / blockBytes) * blockBytes;
      const emptyBytes = await new Promise<number>((done) =>
        disk.emptyBytes(offset, disk.sizeBytes - offset, done),
      );
      if (emptyBytes < Math.min(blockBytes, disk.sizeBytes - offset)) dataBytes += stepBytes;
      at += Math.max(1, Math.floor((offset + emptyBytes - at) / stepBytes)) * stepBytes;
    }
  }
  await settlesWithin(clock, timeoutMs, walk());
  return dataBytes;
}
