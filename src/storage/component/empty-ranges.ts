// Finds out which parts of a component are empty without reading its data. A block is empty if it is a hole in the file
// and its checksum is that of zeros, which is exactly when a read would verify it and return zeros. A hole with another
// checksum is lost data, so it counts as used and is left to a read, which repairs or reports it.
// docs/internals/protocols/disk.md, "Skipping holes".

import { limits } from '../../model/limits.ts';
import type { DiskFile } from '../../ports/disk.ts';
import { pageSpanBytes } from '../block/entries.ts';
import type { Range } from '../block/piece-map.ts';
import {
  cutAt,
  differenceOf,
  endOf,
  intersectionOf,
  type Survey,
  spanOf,
  unionOf,
  wholeBlocks,
} from '../block/range-lists.ts';
import type { BlockChecksums } from './block-checksums.ts';
import type { ReadTimeout } from './block-reads.ts';

const { blockBytes } = limits;
/** The most pages of the checksum table and the most seeks of one survey. The caller continues where it ends. */
const most = { pages: 128, seeks: 512 };
const pagesAtOnce = 4;
/** A hole of this length between data is read faster than it is skipped. */
const shortHoleBytes = 32 * 1024;

export class EmptyRanges {
  readonly #data: Pick<DiskFile, 'nextData'>;
  /** Those of the ring, which are never empty. */
  readonly #liveBlocks: () => Iterable<number>;
  readonly #sums: BlockChecksums;
  readonly #timeout: ReadTimeout | null;

  constructor(
    data: Pick<DiskFile, 'nextData'>,
    liveBlocks: () => Iterable<number>,
    sums: BlockChecksums,
    timeout: ReadTimeout | null,
  ) {
    this.#data = data;
    this.#liveBlocks = liveBlocks;
    this.#sums = sums;
    this.#timeout = timeout;
  }

  /** Settles the empty blocks, as reading them would. The answer says nothing about blocks that are written meanwhile.
   * It has no errors: what cannot be examined counts as used. `endsAtData`: only the hole at the start is wanted. */
  async survey(ranges: readonly Range[], endsAtData: boolean): Promise<Survey> {
    const endWatch = this.#sums.watchDoubts();
    const asked = unionOf(ranges.map(wholeBlocks));
    const found = await (endsAtData ? this.#firstHole(asked) : this.#allData(asked));
    const examined = cutAt(asked, found.end);
    const used = intersectionOf(examined, unionOf([...found.used, ...endWatch()]));
    const end = (endsAtData ? used[0]?.offset : undefined) ?? found.end;
    for (const empty of differenceOf(cutAt(examined, end), used))
      this.#sums.settleEmpty(empty.offset / blockBytes, endOf(empty) / blockBytes);
    return { end, used: cutAt(used, end) };
  }

  /** It seeks first, so that a query about data reads no page of the table. */
  async #firstHole(asked: readonly Range[]): Promise<Survey> {
    const { offset } = spanOf(asked);
    const hole = cutAt(asked, await this.#nextBlock(offset));
    return hole.length === 0 ? { end: offset, used: [] } : this.#withChecksums(hole);
  }

  /** It seeks last, because the checksums tell where a run of data ends. */
  async #allData(asked: readonly Range[]): Promise<Survey> {
    const summed = await this.#withChecksums(asked);
    const known = unionOf(summed.used, shortHoleBytes);
    const stored = await this.#withContent(differenceOf(cutAt(asked, summed.end), known));
    const used = unionOf([...known, ...stored.used], shortHoleBytes);
    return { end: Math.min(summed.end, stored.end), used };
  }

  /** The blocks whose checksums may not be those of zeros. A page of the table is examined if it is stored, or if it
   * is in memory, where it may be newer. All other pages are zeros. */
  async #withChecksums(asked: readonly Range[]): Promise<Survey> {
    const sums = this.#sums;
    const isLate = this.#deadline();
    const used: Range[] = [];
    let loading: Promise<Range[]>[] = [];
    const collect = async (): Promise<void> => {
      used.push(...(await Promise.all(loading)).flat());
      loading = [];
    };
    let pages = 0;
    let at = 0;
    search: for (const range of asked) {
      const end = endOf(range);
      // Taken before the table is searched: a page may be written out and dropped from memory meanwhile.
      const cached = sums.cachedPages(range.offset / blockBytes, end / blockBytes);
      for (at = range.offset; at < end; pages += 1) {
        const block = at / blockBytes;
        const stored = await sums.nextStored(block, end / blockBytes);
        const inMemory = cached.find((page) => page.end > block)?.first ?? stored;
        at = Math.min(end, Math.max(block, Math.min(stored, inMemory)) * blockBytes);
        if (at === end) break;
        if (pages === most.pages || isLate()) break search;
        const to = Math.min(end, at - (at % pageSpanBytes) + pageSpanBytes);
        loading.push(sums.summedRanges(at / blockBytes, to / blockBytes));
        at = to;
        if (loading.length === pagesAtOnce) await collect();
      }
    }
    await collect();
    return { end: at, used };
  }

  /** The blocks that are not holes. A seek does not tell where they end, so the steps through them double. */
  async #withContent(asked: readonly Range[]): Promise<Survey> {
    const isLate = this.#deadline();
    const used: Range[] = [];
    let next = -1;
    let seeks = 0;
    let step = blockBytes / 2;
    for (const range of asked) {
      for (let at = range.offset; at < endOf(range);) {
        if (next < at) {
          if (seeks === most.seeks || isLate()) return { end: at, used };
          seeks += 1;
          next = await this.#nextBlock(at);
        }
        if (next >= endOf(range)) break;
        step = next === at ? Math.min(2 * step, pageSpanBytes) : blockBytes;
        at = Math.min(next + step, endOf(range));
        used.push({ offset: next, length: at - next });
      }
    }
    return { end: Number.POSITIVE_INFINITY, used };
  }

  /** The offset of the first block from this one on whose content may not be zeros; Infinity if there is none. */
  async #nextBlock(offset: number): Promise<number> {
    const first = offset / blockBytes;
    let next = Number.POSITIVE_INFINITY;
    // Before the seek, because a live block may go home meanwhile.
    for (const block of this.#liveBlocks()) if (block >= first && block < next) next = block;
    const stored = await new Promise<number>((resolve) => this.#data.nextData(offset, resolve));
    return Math.max(first, Math.min(next, Math.floor(stored / blockBytes))) * blockBytes;
  }

  /** Each of a survey's two steps has half of the time for which its caller waits. */
  #deadline(): () => boolean {
    const timeout = this.#timeout;
    if (timeout === null) return () => false;
    const untilMs = timeout.clock.now() + timeout.ms / 2;
    return () => timeout.clock.now() > untilMs;
  }
}
