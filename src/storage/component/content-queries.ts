// Answers questions about a component's content without sending the content: where it is empty, which pieces were written,
// and what its checksums and hashes are. Each answer includes the live blocks of the ring.

import { HoldfastError } from '../../model/errors.ts';
import { limits } from '../../model/limits.ts';
import { mapInPool } from '../../model/primitives/pool.ts';
import type { LocalDisk } from '../../ports/disk.ts';
import { promised } from '../../ports/disk-calls.ts';
import { digestOf, entriesPerPage, pageSpanBytes } from '../block/entries.ts';
import type { GrainHashes } from '../block/grain-hashes.ts';
import type { HashQuery } from '../block/messages.ts';
import type { Range } from '../block/piece-map.ts';
import { type Survey, spanOf } from '../block/range-lists.ts';
import type { Assembly } from './assemble.ts';
import type { ReadTimeout } from './block-reads.ts';
import { hashData } from './data-hashes.ts';
import { EmptyRanges } from './empty-ranges.ts';
import { componentError } from './errors.ts';
import type { Fencing } from './fencing.ts';
import type { Ring } from './ring/ring.ts';

const { blockBytes } = limits;
const pagesAtOnce = 8;

interface Parts extends Pick<Assembly, 'data' | 'sums' | 'blocks' | 'intent'> {
  readonly disk: LocalDisk;
  readonly name: string;
  readonly fencing: Fencing;
  readonly ring: Ring;
  readonly timeout: ReadTimeout | null;
}

export class ContentQueries {
  readonly #parts: Parts;
  readonly #emptyRanges: EmptyRanges;

  constructor(parts: Parts) {
    const { data, sums, ring, timeout } = parts;
    this.#parts = parts;
    this.#emptyRanges = new EmptyRanges(data, () => ring.file?.liveBlocks() ?? [], sums, timeout);
  }

  /** Finds out which parts of the ranges are not empty; see `EmptyRanges`. The scrub has no token, and passes null. */
  async survey(
    token: string | null,
    ranges: readonly Range[],
    endsAtData = false,
  ): Promise<Survey> {
    const { fencing, blocks, data } = this.#parts;
    const { offset, length } = spanOf(ranges);
    if (token !== null) fencing.assertValid(token, offset, length);
    const found = await this.#emptyRanges.survey(ranges, endsAtData);
    // Fencing does not wait for this.
    if (token !== null) fencing.assertValid(token, offset, length);
    return blocks.isClosed || data.hasSyncFailed ? { end: offset, used: [] } : found;
  }

  /** The digests of so many pages of the checksum table, as they are when the ring is drained. */
  async digests(token: string, first: number, count: number): Promise<Uint32Array> {
    const { fencing, sums, ring } = this.#parts;
    fencing.assertValid(token);
    const digests = sums.digests(first, count);
    const live = ring.liveIn(first * pageSpanBytes, count * pageSpanBytes);
    const pages = new Set(live.map((block) => Math.floor(block / entriesPerPage)));
    await mapInPool([...pages], pagesAtOnce, async (page) => {
      digests[page - first] = digestOf(await this.entries(token, page, true));
    });
    return digests;
  }

  /** The entries of one page of the checksum table, likewise. `isRaw`: see `BlockChecksums.pageOf`. */
  entries(token: string, page: number, isRaw = false): Promise<Uint32Array> {
    const { name, fencing, ring, sums } = this.#parts;
    const first = page * entriesPerPage;
    return new Promise((resolve, reject) => {
      fencing.assertValid(token, first * blockBytes, 1);
      sums.load(first, first, (error) => {
        if (error !== null) return reject(componentError(error, name));
        const entries = sums.pageOf(first, isRaw);
        for (const block of ring.liveIn(first * blockBytes, pageSpanBytes))
          entries[block - first] = sums.entryOf(ring.file?.get(block) as Uint8Array);
        resolve(entries);
      });
    });
  }

  /** See `hashData`. */
  async hashes(token: string, query: HashQuery, accepted: GrainHashes): Promise<GrainHashes> {
    const { name, fencing, ring } = this.#parts;
    const assertValid = () => fencing.assertValid(token, query.offset, query.length);
    assertValid();
    if (ring.isResting && ring.liveIn(query.offset, query.length).length > 0)
      throw new HoldfastError('disk-error', `the ring of ${name} is not drained`);
    await promised((done) => ring.whenRetired(query.offset, query.length, done));
    return hashData(this.#parts, query, accepted, assertValid);
  }

  /** See `WriteIntent.pieces`. Throws `fenced`. */
  pieces(token: string, first: number, count: number): Uint16Array {
    this.#parts.fencing.assertValid(token);
    return this.#parts.intent.pieces(first, count);
  }
}
