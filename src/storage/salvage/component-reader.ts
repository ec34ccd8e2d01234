// Reads a component's files and writes nothing to them. Opening a component for a writer would rewrite its header, and
// closing it its checksums.

import type { ComponentId } from '../../model/ids.ts';
import { limits } from '../../model/limits.ts';
import { takeBuffer } from '../../ports/buffers.ts';
import { DiskError, type DiskFile, type LocalDisk } from '../../ports/disk.ts';
import { EntryMaker } from '../block/entries.ts';
import { coveredBytes } from '../block/range-lists.ts';
import { allRegions, RegionSet } from '../block/region-set.ts';
import { BlockChecksums } from '../component/block-checksums.ts';
import { BlockReads, UnreadableError } from '../component/block-reads.ts';
import { PageCache } from '../component/checksum-cache.ts';
import { damaged } from '../component/damage.ts';
import { EmptyRanges } from '../component/empty-ranges.ts';
import { type ComponentFiles, withFiles } from '../component/files.ts';
import type { WriteIntent } from '../component/intent/write-intent.ts';
import { contentBytes, dataPath } from '../component/layout.ts';
import type { ComponentMeta } from '../component/meta.ts';
import { type Examined, examine } from '../component/proof/examine.ts';
import {
  examineRing,
  layOver,
  type StoredRing,
  versionsWith,
} from '../component/ring/ring-format.ts';
import { PlainTable } from '../component/table/plain-table.ts';
import { ReadOnlyTable } from '../component/table/read-only-table.ts';
import { StoredPages } from '../component/table/stored-pages.ts';
import { type ComponentFacts, maxPieceBytes, type SalvagedPiece } from './messages.ts';

const { blockBytes } = limits;

interface Found extends Examined {
  readonly ring: StoredRing;
}

/** What was found in the files of the components that were read last, with the sequence number of their headers. A copy asks
 * for one piece after the other, and the log and the summary are much larger than a piece. */
export type Examinations = Map<ComponentId, { readonly sequence: number; readonly found: Found }>;
const maxExaminations = 8;
/** Files that an open component changes while they are read can look damaged. */
const maxRereads = 2;

/** Opens the component's files for the duration of `use`. Rejects with a DiskError, or with `store-damaged`. */
export function withReader<T>(
  disk: LocalDisk,
  id: ComponentId,
  use: (reader: ComponentReader) => Promise<T>,
  known: Examinations = new Map(),
  rereads = 0,
): Promise<T> {
  return withFiles(disk, id, async (files) => {
    const { sequence } = files;
    assertHasData(files);
    const last = known.get(id);
    const found = last?.sequence === sequence ? last.found : await examineAll(disk, files);
    if (found !== last?.found && found.damage !== null && rereads < maxRereads)
      return withReader(disk, id, use, known, rereads + 1);
    known.delete(id);
    known.set(id, { sequence, found });
    for (const oldest of known.keys()) if (known.size > maxExaminations) known.delete(oldest);
    if (found.damage !== null && found.log?.isForeign === true) throw found.damage;
    return use(new ComponentReader(disk, files, found));
  });
}

/** The ring comes first, because the component may be draining it. */
async function examineAll(disk: LocalDisk, files: ComponentFiles): Promise<Found> {
  const ring = await examineRing(disk, files.meta);
  const found = await examine(disk, files, true);
  return { ...found, ring, damage: found.damage ?? ring.damage };
}

/** A file that has lost only checksums is read: its blocks then fail their check, unless they are zeros. Missing data would
 * pass for zeros. */
function assertHasData({ meta, data }: ComponentFiles): void {
  const { component, sizeBytes, formerSizes, log } = meta;
  const formerBytes = formerSizes?.at(-1) ?? 0;
  const logBytes = log !== undefined && log.afterSizeBytes < sizeBytes ? 2 * log.segmentBytes : 0;
  if (data.sizeBytes >= sizeBytes + contentBytes(formerBytes) - formerBytes + logBytes) return;
  throw damaged(dataPath(component), 'it has lost its end');
}

class ComponentReader {
  readonly #meta: ComponentMeta;
  readonly #marked: RegionSet;
  readonly #found: Pick<ComponentFacts, 'versions' | 'isDamaged'>;
  readonly #data: DiskFile;
  readonly #ring: StoredRing;
  readonly #reads: BlockReads;
  readonly #sums: BlockChecksums;
  #unverified: number[] = [];
  #isFlushed = false;

  constructor(
    disk: LocalDisk,
    { meta, data }: ComponentFiles,
    { bitmap, log, ring, damage }: Found,
  ) {
    const { sizeBytes } = meta;
    const reads = new BlockReads(disk, data, blockBytes, null);
    const maker = new EntryMaker(disk);
    const table =
      log === null
        ? new PlainTable(data, reads, sizeBytes)
        : new ReadOnlyTable(new StoredPages({ data, reads, maker, sizeBytes }), log);
    this.#meta = meta;
    this.#found = {
      ...(log && { versions: versionsWith(ring.stamps, log) }),
      ...(damage && { isDamaged: true }),
    };
    this.#marked = new RegionSet(bitmap.isDamaged ? allRegions(sizeBytes) : bitmap.bits);
    this.#data = data;
    this.#ring = ring;
    this.#reads = reads;
    const listed = new Set(meta.badBlocks);
    this.#sums = new BlockChecksums(
      table,
      sizeBytes,
      maker,
      readOnlyIntent,
      new PageCache(),
      listed,
    );
  }

  async facts(): Promise<ComponentFacts> {
    const { fence, sizeBytes } = this.#meta;
    const dirty = this.#marked;
    const regions = Math.ceil(sizeBytes / limits.regionBytes);
    let tailStart = regions;
    while (tailStart > 0 && dirty.has(tailStart - 1)) tailStart -= 1;
    return {
      fence,
      lastWriteAt: (await this.#data.modifiedAt?.()) ?? null,
      dirtyTailRegions: regions - tailStart,
      ...this.#found,
    };
  }

  /** See `SalvageRead`. */
  async piece(
    from: number,
    end: number,
    isFlushed = false,
  ): Promise<SalvagedPiece & { readonly bytes: Uint8Array }> {
    const limit = Math.min(end, this.#meta.sizeBytes);
    const { blocks, damage } = this.#ring;
    if (isFlushed && damage !== null) throw damage;
    const empty = new EmptyRanges(this.#data, () => blocks.keys(), this.#sums, null);
    const rest = { offset: from, length: limit - from };
    const hole = await empty.survey([rest], true);
    const offset = from + coveredBytes(hole, rest);
    const length = Math.max(0, Math.min(maxPieceBytes, limit - offset));
    // What a pooled buffer held before cannot pass where each block must match its checksum.
    const bytes = isFlushed && length > 0 ? takeBuffer(length) : new Uint8Array(length);
    if (bytes.length === 0) return { offset: end, bad: [], unverifiedBytes: 0, bytes };
    this.#unverified = [];
    this.#isFlushed = isFlushed;
    const isAtHome = (at: number): boolean => !blocks.has(at / blockBytes);
    const bad = (await this.#read(offset, bytes)).filter(isAtHome);
    layOver(blocks, offset, bytes);
    for (const at of bad) bytes.fill(0, at - offset, at - offset + blockBytes);
    const unverified = this.#unverified.filter(isAtHome);
    const piece = { offset, bad, unverifiedBytes: unverified.length * blockBytes, bytes };
    return unverified.length === 0 ? piece : { ...piece, unverified };
  }

  /** Returns the offsets of the bad blocks. */
  async #read(offset: number, target: Uint8Array): Promise<number[]> {
    const error = await new Promise<DiskError | null>((resolve) =>
      this.#reads.read(offset, target, resolve, true),
    );
    if (error === null) return this.#verify(offset, target);
    if (!(error instanceof UnreadableError)) throw error;
    if (target.length === blockBytes) return [offset];
    const bad: number[] = [];
    for (let at = 0; at < target.length; at += blockBytes) {
      bad.push(...(await this.#read(offset + at, target.subarray(at, at + blockBytes))));
    }
    return bad;
  }

  /** Where a write-intent bit is set, the checksum may be older than the data, which is then taken as it is. The same
   * goes for blocks whose checksums cannot be read: this may be the last copy. */
  #verify(offset: number, bytes: Uint8Array): Promise<number[]> {
    const sums = this.#sums;
    const isDirty = (at: number): boolean =>
      !this.#isFlushed && this.#marked.has(Math.floor(at / limits.regionBytes));
    const first = offset / blockBytes;
    const last = first + bytes.length / blockBytes - 1;
    return new Promise((resolve) => {
      sums.load(first, last, (error) => {
        if (error !== null) {
          const all = Array.from({ length: last - first + 1 }, (_, at) => offset + at * blockBytes);
          if (this.#isFlushed) return resolve(all);
          this.#unverified.push(...all);
          return resolve([]);
        }
        if (sums.areAllGood(first, bytes)) return resolve([]);
        const marked = new Set(sums.knownBad(first, last));
        const bad: number[] = [];
        for (let block = first; block <= last; block += 1) {
          const at = (block - first) * blockBytes;
          if (sums.check(block, bytes.subarray(at, at + blockBytes)) === 'good') continue;
          if (marked.has(block) || !isDirty(offset + at)) bad.push(offset + at);
          else this.#unverified.push(offset + at);
        }
        resolve(bad);
      });
    });
  }
}

/** The checksum table sets bits before it replaces a page that it cannot read. Here that has to fail. */
const readOnlyIntent: Pick<WriteIntent, 'set'> = {
  set: (_offset, _length, done) => done(new DiskError('failed', 'the component is read-only')),
};
