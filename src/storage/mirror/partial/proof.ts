// A writer that dies may leave a write on one replica alone. If that replica has been away since, no other knows of the
// write. So it is a base only if its checksums add up to those of the in-sync replica, outside of the back-filled pieces.
// docs/internals/protocols/partial-replicas.md, "The base".

import { HoldfastError } from '../../../model/errors.ts';
import { limits } from '../../../model/limits.ts';
import { mapInPool } from '../../../model/primitives/pool.ts';
import { releaseBuffer } from '../../../ports/buffers.ts';
import { DataWalk } from '../../block/data-walk.ts';
import { digestOf, pageSpanBytes, updated } from '../../block/entries.ts';
import { maxQueriedPages } from '../../block/messages.ts';
import { PieceMap, type Range, regionRange } from '../../block/piece-map.ts';
import { RegionSet } from '../../block/region-set.ts';
import type { Stripe } from '../copy/stripe.ts';
import type { Marks } from '../marks.ts';
import type { Replica } from '../replica.ts';
import { isBlockError } from '../replica-errors.ts';
import { type PartialCopy, readFrom } from './partial-copy.ts';
import { runsOf } from './piece-bitmap.ts';

/** Requests in flight. */
export const maxRequests = 16;

/** What a base misses. */
export interface Missed {
  readonly regions: RegionSet;
  readonly pieces: PieceMap;
}

interface Exclusion {
  /** Called after digests were read. Returns a test for the pages of which something is left out. */
  pages(): (span: Range) => boolean;
  /** Called after the entries of such a page were read. */
  ranges(span: Range): Promise<Iterable<Range>>;
}

/** Sums up the source outside of its marked pieces, and has the partial replica store which those are. A write marks its
 * piece before it changes a checksum, so this needs no lock. `whole`: regions that count in all their pieces. */
export async function prove(
  stripe: Stripe,
  source: Replica,
  partial: PartialCopy,
  whole: RegionSet,
): Promise<Missed & { readonly proof: number }> {
  const { regionBytes } = limits;
  const { dataBytes } = partial;
  const missed = { regions: new RegionSet(), pieces: new PieceMap() };
  let dirty = new RegionSet();
  const bounds = ({ offset, length }: Range): [number, number] => [
    offset / regionBytes,
    Math.ceil((offset + length) / regionBytes),
  ];
  const proof = await sumOutside(source, dataBytes, {
    pages() {
      dirty = stripe.dirty.all();
      return (span) => dirty.next(...bounds(span)) !== null;
    },
    async ranges(span) {
      const [first, end] = bounds(span);
      const masks = await new Promise<Uint16Array | null>((done) =>
        source.upkeep.pieces(first, end - first, done),
      );
      return [...answered(masks).entries()].flatMap(([index, mask]) => {
        const region = first + index;
        if (mask === 0 && !dirty.has(region)) return [];
        missed.regions.add(region);
        if (mask !== 0 && !whole.has(region)) missed.pieces.set(region, mask);
        return missed.pieces.ranges(region, dataBytes);
      });
    },
  });
  const regions = [...missed.regions.within(0, Number.POSITIVE_INFINITY)];
  await partial.unproven.add(regions.flatMap((one) => missed.pieces.ranges(one, dataBytes)));
  return { ...missed, proof };
}

/** Whether the base, which was opened with these marks, has what the source had. Rejects if a request fails. */
export async function hasProof(
  base: Replica,
  marks: Marks,
  partial: PartialCopy,
  proof: number,
): Promise<boolean> {
  const { dataBytes } = partial;
  if (marks.isUnsettled) await settle(base, marks.active, dataBytes);
  const unproven = await partial.unproven.load();
  const within = (span: Range) => runsOf(unproven, span, span.length);
  const sum = await sumOutside(base, dataBytes, {
    pages: () => (span) => within(span).next().done !== true,
    ranges: async (span) => within(span),
  });
  return sum === proof;
}

/** After a crash, the checksums of the active regions say nothing until they are computed from the data. */
async function settle(base: Replica, active: RegionSet, dataBytes: number): Promise<void> {
  await mapInPool(regionsWithData(base, active, dataBytes), maxRequests, (region) =>
    readFrom(base, regionRange(region, dataBytes), 'adopt').then(releaseBuffer, (error) => {
      if (!isBlockError(error)) throw error;
    }),
  );
}

/** Those of the regions that are not known to be holes. */
export async function* regionsWithData(
  replica: Replica,
  regions: RegionSet,
  dataBytes: number,
): AsyncGenerator<number> {
  const holes = DataWalk.overHoles((...query) => replica.emptyBytes(...query));
  const end = Math.ceil(dataBytes / limits.regionBytes);
  for (let region = regions.next(0, end); region !== null;) {
    const first: number = region;
    const skipped = await new Promise<number>((done) =>
      holes.step(regions, first, dataBytes, done),
    );
    if (skipped === 0) yield first;
    region = regions.next(first + Math.max(1, skipped), end);
  }
}

async function sumOutside(replica: Replica, dataBytes: number, left: Exclusion): Promise<number> {
  const { blockBytes } = limits;
  const pages = Math.ceil(dataBytes / pageSpanBytes);
  const spanOf = (page: number): Range => ({
    offset: page * pageSpanBytes,
    length: Math.min(pageSpanBytes, dataBytes - page * pageSpanBytes),
  });
  let sum = 0;
  for (let first = 0; first < pages; first += maxQueriedPages) {
    const count = Math.min(maxQueriedPages, pages - first);
    const digests = answered(await replica.upkeep.digests(first, count));
    const isPartly = left.pages();
    const partly: number[] = [];
    for (const [index, digest] of digests.entries()) {
      if (isPartly(spanOf(first + index))) partly.push(first + index);
      else sum = updated(sum, first + index, 0, digest);
    }
    await mapInPool(partly, maxRequests, async (page) => {
      const span = spanOf(page);
      const entries = answered(await replica.upkeep.entries(page));
      for (const { offset, length } of await left.ranges(span)) {
        const from = (offset - span.offset) / blockBytes;
        entries.fill(0, from, from + Math.ceil(length / blockBytes));
      }
      sum = updated(sum, page, 0, digestOf(entries));
    });
  }
  return sum;
}

function answered<Answer>(answer: Answer | null): Answer {
  if (answer === null) throw new HoldfastError('unreachable', 'a replica has not answered');
  return answer;
}
