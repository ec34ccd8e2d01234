// The checksums of one component's data: 32 bits for each block of 4 KiB, in a table behind the data in the same file,
// so that one sync makes both durable. A page of the table covers 4 MiB of data. Pages are read when first needed, and
// their changes are written out before a sync. `table/` has the formats.
//
// While the daemon lives, the table in memory is exact. After a crash it is exact only in regions that were not being
// written. Blocks of other regions are *unsettled* until they are found to match, are overwritten, or are accepted as
// they are (`adopt`) because no replica has a better one. docs/internals/protocols/checksums.md says why that is safe.

import { inBlocks, limits } from '../../model/limits.ts';
import { DiskError, type Done } from '../../ports/disk.ts';
import { type EntryMaker, entriesPerPage, knownBad, updated } from '../block/entries.ts';
import type { Range } from '../block/piece-map.ts';
import { RegionSet } from '../block/region-set.ts';
import { UnreadableError } from './block-reads.ts';
import type { Page, PageCache } from './checksum-cache.ts';
import type { WriteIntent } from './intent/write-intent.ts';
import { isScattered } from './scattering.ts';
import type { ChecksumTable, PageChange } from './table/table.ts';

const { blockBytes } = limits;
/** A component with so many changed pages writes them out, whether or not its writer flushes. While the cache is
 * crowded, the lower number applies. */
const maxDirtyPages = { usually: 4096, whenCrowded: 16 };

export type Verdict = 'good' | 'unsettled' | 'bad';

export class BlockChecksums {
  private readonly table: ChecksumTable;
  private readonly intent: Pick<WriteIntent, 'set'>;
  private readonly dataBytes: number;
  private readonly maker: EntryMaker;
  private readonly cache: PageCache;
  /** See `BadBlockList`. */
  private readonly listed: ReadonlySet<number>;
  private readonly pages = new Map<number, Page>();
  private readonly dirty = new Set<Page>();
  private unsynced = new Set<Page>();
  /** Pages that the device rejected. True: it has accepted them since, but they are not known to be durable. */
  private readonly refused = new Map<Page, boolean>();
  private writingOut = false;
  private queue: Done[] = [];
  /** Regions of which all blocks are unsettled. */
  private readonly unsettled = new RegionSet();
  /** By region, for all others: the unsettled blocks, one bit each. */
  private readonly partlyUnsettled = new Map<number, Uint8Array>();
  /** Regions with blocks that were adopted since the last flush, and when (counted in adoptions). */
  private readonly adopted = new Map<number, number>();
  private adoptions = 0;
  /** See `watchDoubts`. */
  private readonly watches = new Set<Range[]>();
  private isClosed = false;

  constructor(
    table: ChecksumTable,
    sizeBytes: number,
    maker: EntryMaker,
    intent: Pick<WriteIntent, 'set'>,
    cache: PageCache,
    listed: ReadonlySet<number>,
  ) {
    this.listed = listed;
    this.cache = cache;
    this.table = table;
    this.intent = intent;
    this.dataBytes = inBlocks(sizeBytes);
    this.maker = maker;
  }

  /** Makes these regions unsettled, because the table cannot be relied upon there. */
  unsettle(regions: RegionSet): void {
    this.unsettled.addAll(regions);
    for (const region of [...this.partlyUnsettled.keys()]) {
      if (regions.has(region)) this.partlyUnsettled.delete(region);
    }
  }

  /** Calls back when the entries of these blocks are in memory, at once if they are. They stay there until `then`
   * returns. Fails if the component is closed by then: nobody waits for slow reads to close it. */
  load(firstBlock: number, lastBlock: number, then: Done): void {
    const first = Math.floor(firstBlock / entriesPerPage);
    const last = Math.floor(lastBlock / entriesPerPage);
    if (first === last) {
      const page = this.pages.get(first);
      if (page?.isRead) {
        page.wasUsed = true;
        return then(null);
      }
    }
    if (this.isClosed) return then(closed());
    let missing = 1;
    let failure: DiskError | null = null;
    const used: Page[] = [];
    const landed = (error: DiskError | null) => {
      failure ??= error;
      missing -= 1;
      if (missing > 0) return;
      then(this.isClosed ? closed() : failure);
      for (const page of used) {
        page.users -= 1;
        this.cache.offer(page);
      }
      this.cache.trim();
    };
    for (let index = first; index <= last; index += 1) {
      const page = this.pages.get(index) ?? this.read(index);
      page.users += 1;
      page.wasUsed = true;
      used.push(page);
      if (page.isRead) continue;
      missing += 1;
      page.waiting.push(landed);
    }
    landed(null);
  }

  /** Compares a whole block (the last one padded with zeros) with its entry, which must be loaded. */
  check(block: number, bytes: Uint8Array): Verdict {
    const sum = this.maker.of(bytes)[0];
    const entry = this.get(block);
    if (entry === sum) {
      if (this.isUnsettled) this.settle(block);
      return 'good';
    }
    if (this.isUnsettled && this.listed.has(block)) this.settle(block);
    const isUnsettled = entry !== knownBad && this.isUnsettled && this.isUnsettledBlock(block);
    return isUnsettled ? 'unsettled' : 'bad';
  }

  /** Whether `check` would find all of these whole blocks good. False also if some block is unsettled. */
  areAllGood(firstBlock: number, bytes: Uint8Array): boolean {
    if (this.isUnsettled) return false;
    const sums = this.maker.of(bytes);
    for (let index = 0; index < bytes.length / blockBytes; index += 1) {
      if (this.get(firstBlock + index) !== sums[index]) return false;
    }
    return true;
  }

  entryOf(block: Uint8Array): number {
    return this.maker.of(block)[0] as number;
  }

  /** Accepts the current content of an unsettled block as valid. */
  adopt(block: number, bytes: Uint8Array): void {
    this.adoptions += 1;
    this.adopted.set(regionOf(block), this.adoptions);
    this.put(block, bytes);
  }

  /** Enters the checksums of the bytes with which whole blocks are, or will be, overwritten. */
  put(firstBlock: number, bytes: Uint8Array): void {
    const sums = this.maker.of(bytes);
    for (let index = 0; index < bytes.length / blockBytes; index += 1) {
      this.change(firstBlock + index, sums[index] as number);
    }
  }

  putZeros(firstBlock: number, lastBlock: number): void {
    for (let block = firstBlock; block <= lastBlock; block += 1) this.change(block, 0);
  }

  /** Marks blocks as bad, whatever they hold. Only overwriting heals them. A listed block may get the `entry` that it
   * should have instead. */
  putBad(firstBlock: number, lastBlock: number, entry = knownBad): void {
    for (let block = firstBlock; block <= lastBlock; block += 1) this.change(block, entry);
  }

  /** Whether all blocks of this block's region have the entry of zeros, as they do before the first write. */
  isRegionBlank(block: number): boolean {
    const { entries } = this.loadedPage(block);
    const first = (block - (block % blocksPerRegion())) % entriesPerPage;
    for (let at = first; at < first + blocksPerRegion(); at += 1)
      if (entries[at] !== 0) return false;
    return true;
  }

  /** See `isScattered`. Call this before the blocks get their new entries. */
  isScattered(firstBlock: number, lastBlock: number): boolean {
    if (this.get(firstBlock) !== 0) return false;
    const start = firstBlock - (firstBlock % blocksPerRegion());
    const from = start % entriesPerPage;
    const entries = this.loadedPage(firstBlock).entries.subarray(from, from + blocksPerRegion());
    return isScattered(entries, firstBlock - start, lastBlock - start);
  }

  /** Returns those of the blocks that were marked by `putBad` and not overwritten since. */
  knownBad(firstBlock: number, lastBlock: number): number[] {
    const found: number[] = [];
    for (let block = firstBlock; block <= lastBlock; block += 1)
      if (this.get(block) === knownBad || (this.listed.size > 0 && this.listed.has(block)))
        found.push(block);
    return found;
  }

  /**
   * Makes blocks unsettled after a failed write: nobody knows what they hold, and nobody has acknowledged the write.
   */
  lose(firstBlock: number, lastBlock: number): void {
    for (const doubts of this.watches) doubts.push(rangeOf(firstBlock, lastBlock + 1));
    const blocks = blocksPerRegion();
    for (let block = firstBlock; block <= lastBlock; block += 1) {
      const region = regionOf(block);
      if (this.unsettled.has(region)) continue;
      const bits = this.partlyUnsettled.getOrInsertComputed(
        region,
        () => new Uint8Array(Math.ceil(blocks / 8)),
      );
      const at = block % blocks;
      bits[at >> 3] = (bits[at >> 3] as number) | (1 << (at & 7));
    }
  }

  /** The first block from `first` on whose stored entry may not be that of zeros. It need not look beyond `end`. */
  async nextStored(first: number, end: number): Promise<number> {
    const from = Math.floor(first / entriesPerPage);
    return (await this.table.nextUsed(from, Math.ceil(end / entriesPerPage))) * entriesPerPage;
  }

  /** The digests of so many pages, with all changes. In format 1 only those of pages that have been read are known. */
  digests(first: number, count: number): Uint32Array {
    const digests = this.table.summary.slice(first, count);
    for (const { index, isRead, digest } of this.pages.values())
      if (isRead && index >= first && index < first + count) digests[index - first] = digest;
    return digests;
  }

  /** Copies the loaded page of checksums that begins with this block. Unless `isRaw`, unsettled blocks get the entry of a bad block. */
  pageOf(first: number, isRaw = false): Uint32Array {
    const { entries } = this.loadedPage(first);
    if (isRaw || !this.isUnsettled) return entries.slice();
    const blocks = this.dataBytes / blockBytes - first;
    return entries.map((one, at) =>
      at < blocks && this.isUnsettledBlock(first + at) && !this.listed.has(first + at)
        ? knownBad
        : one,
    );
  }

  /** Whether the table has all changes. */
  get isWrittenOut(): boolean {
    return this.dirty.size === 0 && !this.writingOut;
  }

  /** The blocks of each page in memory that has entries for blocks from `first` up to `end`, in ascending order.
   * Blank pages are left out. */
  cachedPages(first: number, end: number): { readonly first: number; readonly end: number }[] {
    const [from, to] = [Math.floor(first / entriesPerPage), Math.ceil(end / entriesPerPage)];
    const used: number[] = [];
    const note = (page: Page | undefined): void => {
      if (page === undefined || page.index < from || page.index >= to) return;
      if (!page.isRead || page.digest !== 0 || page.changed !== null) used.push(page.index);
    };
    if (to - from > this.pages.size) this.pages.forEach(note);
    else for (let index = from; index < to; index += 1) note(this.pages.get(index));
    return used
      .sort((a, b) => a - b)
      .map((index) => ({ first: index * entriesPerPage, end: (index + 1) * entriesPerPage }));
  }

  /** Those of the blocks, which must be of one page, whose entries may not be that of zeros. */
  summedRanges(first: number, end: number): Promise<Range[]> {
    return new Promise((resolve) => {
      this.load(first, first, (error) => {
        if (error !== null) return resolve([rangeOf(first, end)]);
        const { entries } = this.loadedPage(first);
        const ranges: Range[] = [];
        for (let block = first; block < end; block += 1) {
          const from = block;
          while (block < end && entries[block % entriesPerPage] !== 0) block += 1;
          if (block > from) ranges.push(rangeOf(from, block));
        }
        resolve(ranges);
      });
    });
  }

  /** The returned function ends the watch, and gives the blocks that have to be read even if they were seen to be empty:
   * those that have become unsettled in between, and the listed ones. */
  watchDoubts(): () => Range[] {
    const doubts: Range[] = [];
    this.watches.add(doubts);
    return () => {
      this.watches.delete(doubts);
      return [...doubts, ...[...this.listed].map((block) => rangeOf(block, block + 1))];
    };
  }

  /** Settles blocks that were found to be empty, as reading them would. */
  settleEmpty(first: number, end: number): void {
    if (!this.isUnsettled) return;
    const blocks = blocksPerRegion();
    const [from, to] = [Math.ceil(first / blocks), Math.floor(end / blocks)];
    if (from > to) return this.settle(first, end);
    if (first < from * blocks) this.settle(first, from * blocks);
    if (end > to * blocks) this.settle(to * blocks, end);
    this.unsettled.deleteRange(from, to);
    const partly = this.partlyUnsettled;
    if (to - from < partly.size) for (let at = from; at < to; at += 1) partly.delete(at);
    else for (const at of partly.keys()) if (at >= from && at < to) partly.delete(at);
  }

  /** Whether so many pages must stay in memory that they are to be written out and synced. Not while the device
   * rejects them: the next flush tries again. */
  get isCrowding(): boolean {
    const most = this.cache.isCrowded ? maxDirtyPages.whenCrowded : maxDirtyPages.usually;
    return this.dirty.size >= most && this.refused.size === 0;
  }

  /** Whether the block's entry is in memory, and is not that of zeros. */
  hasData(block: number): boolean {
    const page = this.pages.get(Math.floor(block / entriesPerPage));
    return page?.isRead === true && page.entries[block % entriesPerPage] !== 0;
  }

  /** Whether a block was adopted since the last flush. */
  get hasAdopted(): boolean {
    return this.adopted.size > 0;
  }

  /** Whether any block is unsettled. */
  get isUnsettled(): boolean {
    return this.unsettled.size > 0 || this.partlyUnsettled.size > 0;
  }

  /** Returns those of the regions for which the table is exact, and durable since the last flush. */
  settledOf(regions: RegionSet): RegionSet {
    const settled = regions.copy();
    settled.deleteAll(this.unsettled);
    for (const region of this.partlyUnsettled.keys()) settled.delete(region);
    for (const region of this.adopted.keys()) settled.delete(region);
    for (const { index } of this.refused.keys()) {
      const last = regionOf((index + 1) * entriesPerPage - 1);
      for (let region = regionOf(index * entriesPerPage); region <= last; region += 1)
        settled.delete(region);
    }
    return settled;
  }

  /** Writes out the changed pages; a sync has to follow. */
  writeOut(done: Done): void {
    if (this.isWrittenOut && !this.table.hasNews) return done(null);
    this.queue.push(done);
    if (!this.writingOut) this.writeNext();
  }

  /** Call this when a sync begins; the returned function when it has ended. */
  syncing(): (isDurable: boolean) => void {
    const covered = this.unsynced;
    if (covered.size > 0) this.unsynced = new Set();
    const taken = [...this.refused].flatMap(([page, isTaken]) => (isTaken ? page : []));
    const tableSynced = this.table.syncing();
    return (isDurable) => {
      if (isDurable) tableSynced();
      if (isDurable)
        for (const page of taken) if (this.refused.get(page)) this.refused.delete(page);
      for (const page of covered) {
        if (!this.unsynced.has(page)) page.isUnsynced = false;
        // After a failed sync the system may have dropped the page, and considers it written.
        if (!isDurable) this.markAllChanged(page);
        this.cache.offer(page);
      }
      this.cache.trim();
    };
  }

  /** Call this when a flush begins, before anything is written out; the returned function when it is done. */
  flushing(): () => void {
    const { adoptions } = this;
    return () => {
      for (const [region, at] of this.adopted) if (at <= adoptions) this.adopted.delete(region);
    };
  }

  /** Drops all pages. Call this when the component is closed. */
  close(): void {
    this.isClosed = true;
    for (const page of this.pages.values()) this.cache.delete(page);
  }

  /** The block's entry, which must be loaded. */
  get(block: number): number {
    return this.loadedPage(block).entries[block % entriesPerPage] as number;
  }

  private loadedPage(block: number): Page {
    const page = this.pages.get(Math.floor(block / entriesPerPage));
    if (!page?.isRead) throw new Error(`the checksum of block ${block} is not loaded`);
    return page;
  }

  private change(block: number, entry: number): void {
    const page = this.loadedPage(block);
    const at = block % entriesPerPage;
    const before = page.entries[at] as number;
    // An unchanged page is not written, or zeroing unwritten space would allocate its part of the table.
    if (before !== entry) {
      const changed = page.changed ?? this.markDirty(page);
      changed[at >>> 5] = (changed[at >>> 5] as number) | (1 << (at & 31));
      page.digest = updated(page.digest, at, before, entry);
      page.entries[at] = entry;
    }
    if (this.isUnsettled) this.settle(block);
  }

  /** Returns the bits of the page's changed entries. */
  private markDirty(page: Page): Uint32Array {
    this.dirty.add(page);
    page.changed ??= new Uint32Array(entriesPerPage / 32);
    return page.changed;
  }

  private markAllChanged(page: Page): void {
    this.markDirty(page).fill(0xffffffff);
  }

  private isUnsettledBlock(block: number): boolean {
    const region = regionOf(block);
    if (this.unsettled.has(region)) return true;
    const at = block % blocksPerRegion();
    return ((this.partlyUnsettled.get(region)?.[at >> 3] ?? 0) & (1 << (at & 7))) !== 0;
  }

  /** The blocks must be of one region. */
  private settle(first: number, end = first + 1): void {
    const region = regionOf(first);
    const blocks = blocksPerRegion();
    if (this.unsettled.delete(region)) {
      const held = Math.min(blocks, this.dataBytes / blockBytes - region * blocks);
      const all = new Uint8Array(Math.ceil(blocks / 8));
      for (let at = 0; at < held; at += 1) {
        all[at >> 3] = (all[at >> 3] as number) | (1 << (at & 7));
      }
      this.partlyUnsettled.set(region, all);
    }
    const bits = this.partlyUnsettled.get(region);
    if (bits === undefined) return;
    for (let at = first % blocks; at < end - region * blocks; at += 1)
      bits[at >> 3] = (bits[at >> 3] as number) & ~(1 << (at & 7));
    if (bits.every((byte) => byte === 0)) this.partlyUnsettled.delete(region);
  }

  private read(index: number): Page {
    const page: Page = {
      home: this.pages,
      index,
      entries: new Uint32Array(entriesPerPage),
      isRead: false,
      digest: 0,
      changed: null,
      isUnsynced: false,
      wasUsed: true,
      users: 0,
      waiting: [],
      previous: null,
      next: null,
    };
    this.cache.add(page);
    const landed = (error: DiskError | null) => {
      if (error === null) page.isRead = true;
      else this.cache.delete(page);
      const { waiting } = page;
      page.waiting = [];
      for (const done of waiting) done(error);
    };
    this.table.read(index, page.entries, (error, digest, isRebuilt) => {
      page.digest = digest;
      if (isRebuilt && !this.isClosed) this.markAllChanged(page);
      if (error instanceof UnreadableError && !this.isClosed) this.recreatePage(page, landed);
      else landed(error);
    });
    return page;
  }

  /** Creates a new page in place of one that cannot be read. The blocks that it is for are unsettled, as after a crash,
   * so the write-intent bits of their regions have to be set. */
  private recreatePage(page: Page, done: Done): void {
    const firstBlock = page.index * entriesPerPage;
    const lastBlock = Math.min(firstBlock + entriesPerPage, this.dataBytes / blockBytes) - 1;
    const first = regionOf(firstBlock);
    const last = regionOf(lastBlock);
    const { regionBytes } = limits;
    this.intent.set(first * regionBytes, (last - first + 1) * regionBytes, (error) => {
      if (error !== null) return done(error);
      page.entries.fill(0);
      page.digest = 0;
      for (const doubts of this.watches) doubts.push(rangeOf(firstBlock, lastBlock + 1));
      this.unsettle(
        RegionSet.of(Array.from({ length: last - first + 1 }, (_, index) => first + index)),
      );
      this.markAllChanged(page);
      done(null);
    });
  }

  /** One batch at a time, so that no older image of a page lands on a newer one. */
  private writeNext(): void {
    const batch = this.queue;
    this.queue = [];
    const pages = [...this.dirty];
    this.dirty.clear();
    this.writingOut = true;
    const changes = pages.map((page): PageChange => {
      const { index, entries, digest, changed } = page;
      page.changed = null;
      page.users += 1; // keeps the page in memory: it must not be read again before this has landed
      return { index, entries, digest, changed: changed as Uint32Array };
    });
    this.table.write(changes, (failure) => {
      this.writingOut = false;
      for (const [at, page] of pages.entries()) {
        page.users -= 1;
        page.isUnsynced = true;
        this.unsynced.add(page);
        if (failure !== null) merge(this.markDirty(page), (changes[at] as PageChange).changed);
        if (failure !== null || this.refused.has(page)) this.refused.set(page, failure === null);
      }
      for (const done of batch) done(failure);
      if (this.queue.length > 0 && !this.writingOut) this.writeNext();
    });
  }
}

function merge(bits: Uint32Array, more: Uint32Array): void {
  for (let at = 0; at < bits.length; at += 1)
    bits[at] = (bits[at] as number) | (more[at] as number);
}

function blocksPerRegion(): number {
  return limits.regionBytes / blockBytes;
}

function rangeOf(first: number, end: number): Range {
  return { offset: first * blockBytes, length: (end - first) * blockBytes };
}

function regionOf(block: number): number {
  return Math.floor((block * blockBytes) / limits.regionBytes);
}

const closed = (): DiskError => new DiskError('failed', 'the component is closed');
