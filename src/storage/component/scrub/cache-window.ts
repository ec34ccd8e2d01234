// Keeps the scrub away from the page cache. A cached block says nothing about the drive, and a pass that left its blocks
// there would displace all others. So a window of the file is dropped from the cache when the scrub enters it, and again
// when it leaves. Dropping each piece would waste what the kernel reads ahead. O_DIRECT would hold the file's lock, so
// that a guest's writes would wait while the drive retries a bad sector.

import type { DiskFile } from '../../../ports/disk.ts';

const windowBytes = 32 * 1024 * 1024;

const startOf = (offset: number): number => offset - (offset % windowBytes);

export class CacheWindow {
  readonly #file: Pick<DiskFile, 'dropCached'>;
  #lastOffset: number | null = null;
  #dropped: Promise<unknown> = Promise.resolve();

  constructor(file: Pick<DiskFile, 'dropCached'>) {
    this.#file = file;
  }

  /** Call before each read. Rejects with a `DiskError`. */
  moveTo(offset: number): Promise<unknown> {
    const last = this.#lastOffset;
    this.#lastOffset = offset;
    if (last === null || offset <= last || startOf(offset) !== startOf(last)) {
      const starts = [...new Set([startOf(last ?? offset), startOf(offset)])];
      this.#dropped = Promise.all(
        starts.map((start) => this.#file.dropCached({ offset: start, length: windowBytes })),
      );
    }
    return this.#dropped;
  }
}
