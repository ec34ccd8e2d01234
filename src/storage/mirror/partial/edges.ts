// A partial replica holds whole sectors. A change that begins or ends within one takes the rest from an in-sync replica.

import { limits } from '../../../model/limits.ts';
import type { Range } from '../../block/piece-map.ts';
import { sectorBytes } from '../../block/sectors.ts';
import type { Stripe } from '../copy/stripe.ts';
import { toAll } from '../to-all.ts';
import type { Edges } from './partial-copy.ts';

export function hasEdges(offset: number, length: number): boolean {
  return offset % sectorBytes !== 0 || length % sectorBytes !== 0;
}

/** The caller has locked the blocks of the range. */
export function readEdges(stripe: Stripe, range: Range, done: (edges: Edges) => void): void {
  const { blockBytes } = limits;
  const ends = [range.offset, range.offset + range.length].filter((at) => at % sectorBytes !== 0);
  const edges = new Map<number, Uint8Array | null>();
  const read = (offset: number, landed: () => void): void =>
    stripe.read({ offset, length: blockBytes }, { also: [], first: null }, (bytes, bad) => {
      edges.set(offset, bad.length === 0 ? bytes : null);
      landed();
    });
  toAll([...new Set(ends.map((at) => at - (at % blockBytes)))], read, () => done(edges));
}
