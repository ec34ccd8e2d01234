// Makes a damaged component of format 2 whole again, as far as it can prove its content. Afterwards each block is as it
// was written, or bad, or marked for the resync that follows. No block's bytes change.
// docs/internals/protocols/checksums.md, "Mending".

import type { HoldfastError } from '../../../model/errors.ts';
import { inBlocks, limits } from '../../../model/limits.ts';
import { compareFences, type Fence } from '../../../model/record.ts';
import type { LocalDisk } from '../../../ports/disk.ts';
import { syncFile, writeTo } from '../../../ports/disk-calls.ts';
import {
  digestOf,
  EntryMaker,
  entriesPerPage,
  knownBad,
  pageSpanBytes,
} from '../../block/entries.ts';
import { allRegions, RegionSet } from '../../block/region-set.ts';
import { BlockReads } from '../block-reads.ts';
import { type ComponentFiles, loadIntent, withFiles } from '../files.ts';
import { replaceHead } from '../head-file.ts';
import { contentBytes, dataFileBytes, tablePages } from '../layout.ts';
import { isProven, nextSlot, type ProvenMeta, proofOf } from '../meta.ts';
import { examineRing } from '../ring/ring-format.ts';
import { LoggedChanges } from '../table/logged-changes.ts';
import { PlainTable } from '../table/plain-table.ts';
import { enterDigests, withLog } from '../table/replay.ts';
import { StoredPages } from '../table/stored-pages.ts';
import { Summary } from '../table/summary.ts';
import { type ExaminedLog, examine } from './examine.ts';

const { blockBytes, regionBytes } = limits;
/** So many pages are tried to find out whether the data file has anything to do with the header. */
const maxSamples = 64;

/** `last`: the last in-sync replica. Otherwise it is about to be resynchronised, and its disk is thin or thick. */
type Role = 'last' | 'thin' | 'thick';

/** Resolves to the damage that was mended; null if there was none. Rejects with it, and changes nothing that counts, if
 * nothing can be proven: the files may still be of use to a person. The component must be closed. */
export function mend(
  disk: LocalDisk,
  id: string,
  fence: Fence,
  role: Role,
): Promise<HoldfastError | null> {
  return withFiles(disk, id, async (files) => {
    const { meta } = files;
    const { bitmap, log, damage: elsewhere } = await examine(disk, files);
    // An older header may name a ring that has been removed since.
    const inRing = log?.isHeadOlder === true ? null : (await examineRing(disk, meta)).damage;
    // Nothing tells which blocks the ring has lost.
    if (inRing !== null && role === 'last') throw inRing;
    const damage = elsewhere ?? inRing;
    if (damage === null) return null;
    const isAllowed = compareFences(fence, meta.fence) >= 0;
    if (!isAllowed || !isProven(meta) || log === null || log.isForeign) throw damage;
    const mending = new Mending(disk, { ...files, meta });
    // Only a new replica gets the space back that the disk was promised.
    if (role === 'thick' && mending.isCut) throw damage;
    const source = log.isHeadOlder ? await mending.withoutHeader(log) : log;
    // A header from before a growth would cut the disk.
    const pages = tablePages(meta.sizeBytes);
    if (source.changes.some((one) => one.pages().some((index) => index >= pages))) throw damage;
    const marks = bitmap.isDamaged ? { ...bitmap, bits: allRegions(meta.sizeBytes) } : bitmap;
    // Without the end of the log, the summary may be ahead of the header. A page that it proves is right all the same.
    const file =
      source.newer === null
        ? await mending.judgeFile(source, new RegionSet(marks.bits))
        : 'current';
    const summary = source.newer === null ? source.summary : await mending.provenSummary(source);
    if (summary === null || file === 'unknown') throw damage;
    const intent = await loadIntent(files, marks);
    // A file that has gone back also lacks what was written after the summary. Missing data would pass for a torn write,
    // unless a resync copies the active regions.
    const { isMending, ...kept } = meta;
    const hasLost = isMending === true || (role === 'last' && (file === 'older' || mending.isCut));
    const sequence = hasLost ? await mending.recordLoss() : files.sequence;
    await mending.store(source, summary, hasLost ? intent.unsynced() : null);
    // Only a real mark lets a block that fails its checksum pass for a torn write.
    if (bitmap.isDamaged) intent.assumeSynced(intent.marked().without(new RegionSet(bitmap.bits)));
    const generation = Math.max(log.newestGeneration, meta.proof.start.generation) + 2;
    const proof = proofOf(summary.root, generation, source);
    // Without its mark, an unflushed write is a bad block, which its older content may heal.
    const next = {
      ...kept,
      fence,
      proof,
      ...(meta.ring && { ring: { start: meta.ring.start } }),
      ...((hasLost || bitmap.isDamaged || inRing !== null) && { incarnation: '' }),
    };
    await replaceHead(disk, { meta: next, sequence }, intent, summary);
    return damage;
  });
}

class Mending {
  readonly #disk: LocalDisk;
  readonly #files: ComponentFiles & { readonly meta: ProvenMeta };
  readonly #reads: BlockReads;
  readonly #pages: StoredPages;
  /** By index: pages that a record beyond a break in the log has proven. */
  readonly #provenLater = new Map<number, Uint32Array>();

  constructor(disk: LocalDisk, files: ComponentFiles & { readonly meta: ProvenMeta }) {
    const { data, meta } = files;
    const reads = new BlockReads(disk, data, blockBytes, null);
    const maker = new EntryMaker(disk);
    this.#disk = disk;
    this.#files = files;
    this.#reads = reads;
    this.#pages = new StoredPages({ data, reads, maker, sizeBytes: meta.sizeBytes });
  }

  /** Whether the data file ends before its last block or page. Those of a growth lie behind the log. */
  get isCut(): boolean {
    const { data, meta } = this.#files;
    const { sizeBytes, log } = meta;
    const hasGrown = sizeBytes > log.afterSizeBytes;
    return data.sizeBytes < (hasGrown ? dataFileBytes(meta, sizeBytes) : contentBytes(sizeBytes));
  }

  /** `store` removes the signs of a loss, and may be interrupted. Resolves to the header's new sequence. */
  async recordLoss(): Promise<number> {
    const { header, meta, sequence } = this.#files;
    const { offset, bytes } = nextSlot({ ...meta, isMending: true }, sequence);
    await writeTo(header, offset, bytes);
    await syncFile(header);
    return sequence + 1;
  }

  /** The log as the data file alone describes it. A checkpoint may have applied its older segment, which does no harm. */
  async withoutHeader(log: ExaminedLog): Promise<ExaminedLog> {
    const replayed = await withLog(this.#disk, this.#reads, this.#files.meta, (reader) =>
      reader.replay({ start: reader.oldestStart, end: reader.oldestStart }),
    );
    const { root, version, confirmed } = replayed.newer?.at(-1) ?? log;
    return { ...log, ...replayed, root, version, confirmed };
  }

  /** The summary that the header has, or else the one that the table adds up to, if the root proves it. If both are damaged,
   * the data decides where they disagree. */
  async provenSummary(log: ExaminedLog): Promise<Summary | null> {
    const { summary, changes, root } = log;
    if (summary.root === root) return summary;
    const computed = new Summary();
    const used = await this.#usedPages(log);
    for (const index of used)
      computed.set(index, digestOf(await this.#pages.unchecked(index, changes)));
    for (const index of used)
      if (computed.root !== root && computed.get(index) !== summary.get(index))
        computed.set(index, digestOf(await this.#pages.computed(index)));
    return computed.root === root ? computed : null;
  }

  /** Applies the log to the table, and marks the blocks of `lost` as bad. */
  async store(log: ExaminedLog, summary: Summary, lost: RegionSet | null): Promise<void> {
    const { data, meta } = this.#files;
    const fileBytes = dataFileBytes(meta, meta.sizeBytes);
    if (data.sizeBytes < fileBytes) await data.resize(fileBytes);
    await syncFile(data);
    const regionsPerPage = pageSpanBytes / regionBytes;
    const logged = [...log.changes.flatMap((one) => one.pages()), ...this.#provenLater.keys()];
    for (const index of new Set([...logged, ...(lost?.pages(regionsPerPage) ?? [])])) {
      const page = this.#provenLater.get(index) ?? (await this.#proven(log, summary, index)).page;
      for (const region of lost?.within(index * regionsPerPage, (index + 1) * regionsPerPage) ?? [])
        this.#markBad(page, index, region * regionBytes, (region + 1) * regionBytes);
      summary.set(index, digestOf(page));
      await this.#pages.write(index, page);
    }
    await syncFile(data);
  }

  #markBad(entries: Uint32Array, index: number, from: number, to: number): void {
    const place = (offset: number): number => (offset - index * pageSpanBytes) / blockBytes;
    entries.fill(knownBad, place(from), place(Math.min(to, inBlocks(this.#files.meta.sizeBytes))));
  }

  /** The log ends before the position that the header vouches for. Finds out whether only records are lost (`current`), or
   * the whole file has gone back (`older`), or has nothing to do with the header (`unknown`). */
  async judgeFile(log: ExaminedLog, marked: RegionSet): Promise<'current' | 'older' | 'unknown'> {
    const { summary } = log;
    const { meta } = this.#files;
    const { records, breaksOff } = await withLog(this.#disk, this.#reads, meta, (reader) => ({
      records: reader.recordsBeyond(meta.proof),
      breaksOff: reader.breaksOff(log.end, meta.proof.end),
    }));
    const [laterChanges, laterSummary] = [new LoggedChanges(), new Summary()];
    for (const { sections } of records) {
      laterChanges.add(sections);
      enterDigests(laterSummary, sections);
    }
    const later = { ...log, changes: [...log.changes, laterChanges] };
    const laterPages = new Set(laterChanges.pages());
    let isOurs = log.newestGeneration >= 0 || records.length > 0;
    let isOlder = false;
    let lost = 0;
    for (const index of await this.#usedPages(later)) {
      const newest = laterPages.has(index) ? await this.#proven(later, laterSummary, index) : null;
      if (newest?.isLost === false) this.#provenLater.set(index, newest.page);
      else if (!(await this.#proven(log, summary, index)).isLost)
        isOurs ||= summary.get(index) !== 0;
      else {
        lost += 1;
        isOlder ||=
          records.length === 0 && !(breaksOff && (await this.#isAheadOfLog(log, index, marked)));
      }
      if (isOlder && lost >= (isOurs ? 1 : maxSamples)) break;
    }
    return lost > 0 && !isOurs ? 'unknown' : isOlder ? 'older' : 'current';
  }

  /** Whether the page has a block in a marked region that the log does not know of. An older file agrees with its log. */
  async #isAheadOfLog(
    { changes }: ExaminedLog,
    index: number,
    marked: RegionSet,
  ): Promise<boolean> {
    const logged = await this.#pages.unchecked(index, changes);
    const regionOf = (at: number): number =>
      Math.floor((index * pageSpanBytes + at * blockBytes) / regionBytes);
    const computed = await this.#pages.computed(index);
    return computed.some((entry, at) => entry !== logged[at] && marked.has(regionOf(at)));
  }

  /** The pages that the summary, the log or the table has. */
  async #usedPages({ summary, changes }: ExaminedLog): Promise<Set<number>> {
    const { data, meta } = this.#files;
    const table = new PlainTable(data, this.#reads, meta.sizeBytes);
    const end = tablePages(meta.sizeBytes);
    const indices = new Set(changes.flatMap((one) => one.pages()));
    for (let at = summary.next(0, end); at < end; at = summary.next(at + 1, end)) indices.add(at);
    for (let at = await table.nextUsed(0); at < end; at = await table.nextUsed(at + 1))
      indices.add(at);
    return indices;
  }

  /** A page that cannot be proven has only bad blocks. */
  #proven(
    { changes }: ExaminedLog,
    summary: Summary,
    index: number,
  ): Promise<{ readonly page: Uint32Array; readonly isLost: boolean }> {
    const entries = new Uint32Array(entriesPerPage);
    let isLost = false;
    return new Promise((resolve, reject) =>
      this.#pages.read(
        { index, entries, digest: summary.get(index) },
        changes,
        (_index, isUnproven) => {
          isLost = isUnproven;
        },
        (error) => (error === null ? resolve({ page: entries, isLost }) : reject(error)),
      ),
    );
  }
}
