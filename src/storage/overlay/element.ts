// What the elements of a chain have in common: its base, and the overlays on top of that.

import { limits } from '../../model/limits.ts';
import { spanAt, spanBytes } from '../../model/storage/overlay-layout.ts';
import { promised } from '../../ports/disk-calls.ts';
import type { BlockDevice, ZeroOptions } from '../block/block-device.ts';
import type { Range } from '../block/piece-map.ts';
import { endOf } from '../block/range-lists.ts';

/** The calls of `BlockDevice`, with the disk's offsets. */
export interface Element {
  write(offset: number, bytes: Uint8Array, fua: boolean): Promise<void>;
  zero(range: Range, options: ZeroOptions): Promise<void>;
  flush(): Promise<void>;
  emptyBytes(range: Range): Promise<number>;
}

export function plainElement(device: BlockDevice): Element {
  return {
    write: (offset, bytes, fua) => promised((done) => device.write(offset, bytes, fua, done)),
    zero: ({ offset, length }, options) =>
      promised((done) => device.zero(offset, length, options, done)),
    flush: () => promised((done) => device.flush(done)),
    emptyBytes: async ({ offset, length }) => {
      // The disk may have grown since its first snapshot.
      const inDevice = Math.min(length, device.sizeBytes - offset);
      if (inDevice <= 0) return length;
      const bytes = await new Promise<number>((done) => device.emptyBytes(offset, inDevice, done));
      return bytes < inDevice ? bytes : length;
    },
  };
}

/** The parts of the range that each lie in one span. */
export function inSpans(range: Range): Range[] {
  const parts: Range[] = [];
  for (let at = range.offset; at < endOf(range);) {
    const end = Math.min(endOf(range), (spanAt(at) + 1) * spanBytes);
    parts.push({ offset: at, length: end - at });
    at = end;
  }
  return parts;
}

/** The blocks that lie wholly within the range. */
export function blocksWithin(range: Range): Range {
  const { blockBytes } = limits;
  const offset = Math.ceil(range.offset / blockBytes) * blockBytes;
  return { offset, length: Math.max(0, endOf(range) - (endOf(range) % blockBytes) - offset) };
}
