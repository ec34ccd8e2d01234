// Finds out how much of a component is empty without reading its data. A block is empty if it is a hole in the file and
// its checksum is that of zeros, which is exactly when a read would verify it and return zeros. A hole with another
// checksum is lost data, so it ends the empty range and is left to a read, which repairs or reports it.
// docs/internals/protocols/disk.md, "Skipping holes".

import { limits } from '../../model/limits.ts';
import type { DiskFile } from '../../ports/disk.ts';
import type { BlockChecksums } from './block-checksums.ts';
import type { ReadTimeout } from './block-reads.ts';

const { blockBytes } = limits;
/** The most pages of the checksum table that one query examines. The caller continues where the answer ends. */
const maxPages = 64;

export class EmptyRanges {
  private readonly data: DiskFile;
  private readonly sums: BlockChecksums;
  private readonly timeout: ReadTimeout | null;

  constructor(data: DiskFile, sums: BlockChecksums, timeout: ReadTimeout | null) {
    this.data = data;
    this.sums = sums;
    this.timeout = timeout;
  }

  /** Returns how many bytes at the start of the range are known to be empty. The answer says nothing about blocks that
   * are written meanwhile. It has no errors: what cannot be examined is not known to be empty. */
  async measure(offset: number, length: number): Promise<number> {
    const { data, sums, timeout } = this;
    const untilMs = timeout === null ? 0 : timeout.clock.now() + timeout.ms;
    const isLate = () => timeout !== null && timeout.clock.now() > untilMs;
    const first = Math.floor(offset / blockBytes);
    const holeEnd = Math.floor((await this.nextData(first * blockBytes)) / blockBytes);
    const end = Math.min(Math.ceil((offset + length) / blockBytes), holeEnd);
    const found = await this.endOfZeroSums(first, end, isLate);
    if (data.hasSyncFailed) return 0;
    const emptyEnd = sums.settleEmpty(first, found);
    return Math.max(0, Math.min(length, emptyEnd * blockBytes - offset));
  }

  /** Returns the block up to which, from `first` on, all checksums are known to be those of zeros. A page of the table
   * is examined if it is stored, or if it is in memory, where it may be newer. All other pages are zeros. */
  private async endOfZeroSums(first: number, end: number, isLate: () => boolean): Promise<number> {
    const { sums } = this;
    if (end <= first) return first;
    // Taken before the table is searched: a page may be written out and dropped from memory meanwhile.
    const cached = sums.cachedPages(first, end);
    let block = first;
    for (let pages = 0; pages < maxPages && block < end; pages += 1) {
      const stored = await sums.nextStored(block, end);
      const inMemory = cached.find((page) => page.end > block)?.first ?? end;
      block = Math.max(block, Math.min(stored, inMemory, end));
      if (block === end || isLate()) break;
      const from = block;
      const { zerosEnd, isWhole } = await sums.zeroSums(from, end);
      block = zerosEnd;
      if (!isWhole) break;
    }
    return block;
  }

  private nextData(offset: number): Promise<number> {
    return new Promise((resolve) => this.data.nextData(offset, resolve));
  }
}
