// The pages of a checksum table of format 2, as the device and the log have them together. A page counts only if it has
// the digest that the summary names.

import { inBlocks, limits } from '../../../model/limits.ts';
import type { DiskFile } from '../../../ports/disk.ts';
import { promised, writeTo } from '../../../ports/disk-calls.ts';
import {
  bytesOf,
  digestOf,
  type EntryMaker,
  entriesPerPage,
  knownBad,
  pageSpanBytes,
  updated,
} from '../../block/entries.ts';
import { type BlockReads, UnreadableError } from '../block-reads.ts';
import { tableOffset } from '../layout.ts';
import type { LoggedChanges } from './logged-changes.ts';
import type { PageRead } from './table.ts';

const { blockBytes } = limits;
/** Each doubles the number of pages that are tried, and so the chance that a wrong one has the digest. */
const maxDisputed = 8;

export interface StoredPagesParts {
  readonly data: DiskFile;
  readonly reads: BlockReads;
  readonly maker: EntryMaker;
  readonly sizeBytes: number;
}

/** `isLost`: the page could not be recomputed either, so its blocks count as bad. */
export type OnDamagedPage = (index: number, isLost: boolean) => void;

export class StoredPages {
  readonly #parts: StoredPagesParts;

  constructor(parts: StoredPagesParts) {
    this.#parts = parts;
  }

  /** A checkpoint may rewrite the page meanwhile. Any mixture of its states is right once `changes` are applied. */
  read(
    page: { readonly index: number; readonly digest: number; readonly entries: Uint32Array },
    changes: readonly LoggedChanges[],
    onDamage: OnDamagedPage,
    done: PageRead,
  ): void {
    const { reads, sizeBytes } = this.#parts;
    const { index, digest, entries } = page;
    reads.read(tableOffset(sizeBytes, index), bytesOf(entries), (error) => {
      if (error !== null && !(error instanceof UnreadableError)) return done(error, 0, false);
      for (const one of changes) one.applyTo(index, entries);
      if (error === null && digestOf(entries) === digest) return done(null, digest, false);
      const offset = index * pageSpanBytes;
      const bytes = new Uint8Array(Math.min(pageSpanBytes, inBlocks(sizeBytes) - offset));
      const blocks = bytes.length / blockBytes;
      reads.read(offset, bytes, (failure) => {
        if (failure !== null && !(failure instanceof UnreadableError))
          return done(failure, 0, false);
        const stored = entries.slice();
        entries.fill(0).set(this.#parts.maker.of(bytes).subarray(0, blocks));
        const isLost = failure !== null || !mixToDigest(entries, stored, digest);
        // A drive that admits its error has not passed anything wrong, so nothing speaks against the data.
        if (isLost && error !== null) return done(error, 0, false);
        if (isLost) entries.fill(knownBad, 0, blocks);
        onDamage(index, isLost);
        done(null, digestOf(entries), true);
      });
    });
  }

  /** Without a check. What cannot be read counts as zeros, and so fails its check later. */
  async unchecked(index: number, changes: readonly LoggedChanges[]): Promise<Uint32Array> {
    const { reads, sizeBytes } = this.#parts;
    const entries = new Uint32Array(entriesPerPage);
    const offset = tableOffset(sizeBytes, index);
    await promised((done) => reads.read(offset, bytesOf(entries), done)).catch((error: unknown) => {
      if (!(error instanceof UnreadableError)) throw error;
      entries.fill(0);
    });
    for (const one of changes) one.applyTo(index, entries);
    return entries;
  }

  /** The page that the data has now. Blocks that cannot be read are bad in it. */
  async computed(index: number): Promise<Uint32Array> {
    const { reads, maker, sizeBytes } = this.#parts;
    const entries = new Uint32Array(entriesPerPage);
    const start = index * pageSpanBytes;
    const compute = async (first: number, count: number): Promise<void> => {
      const bytes = new Uint8Array(count * blockBytes);
      try {
        await promised((done) => reads.read(start + first * blockBytes, bytes, done));
        entries.set(maker.of(bytes).subarray(0, count), first);
      } catch (error) {
        if (!(error instanceof UnreadableError)) throw error;
        if (count === 1) entries[first] = knownBad;
        else for (let at = 0; at < count; at += 1) await compute(at, 1);
      }
    };
    await compute(0, Math.min(pageSpanBytes, inBlocks(sizeBytes) - start) / blockBytes);
    return entries;
  }

  async write(index: number, entries: Uint32Array): Promise<void> {
    const { data, reads, sizeBytes } = this.#parts;
    const offset = tableOffset(sizeBytes, index);
    await writeTo(data, offset, bytesOf(entries));
    reads.written(offset, blockBytes);
  }
}

/** Where the computed and the stored page disagree, either may be right: a block may have rotted, or be newer than the digest.
 * Returns whether some choice has this digest, and then leaves that choice in `computed`. */
function mixToDigest(computed: Uint32Array, stored: Uint32Array, wanted: number): boolean {
  const disputed = [...computed.keys()].filter((at) => computed[at] !== stored[at]);
  const search = (from: number, digest: number): boolean => {
    const at = disputed[from];
    if (at === undefined || disputed.length > maxDisputed) return digest === wanted;
    if (search(from + 1, digest)) return true;
    const entry = stored[at] as number;
    if (!search(from + 1, updated(digest, at, computed[at] as number, entry))) return false;
    computed[at] = entry;
    return true;
  };
  return search(0, digestOf(computed));
}
