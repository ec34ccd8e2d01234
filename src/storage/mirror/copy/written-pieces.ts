// Asks replicas which pieces of their marked regions were written. Two replicas can differ only in pieces that one of
// them names. A region counts as a whole unless every replica has answered for it.

import { maxQueriedRegions } from '../../block/messages.ts';
import { allPieces, type PieceMap } from '../../block/piece-map.ts';
import type { RegionSet } from '../../block/region-set.ts';
import type { Replica } from '../replica.ts';
import { toAll } from '../to-all.ts';

/** Enters the union of the answers into `pieces`, part by part. Ends early if `replicas` returns none, or one that
 * cannot tell. */
export function askForPieces(
  replicas: () => readonly Replica[],
  regions: RegionSet,
  pieces: PieceMap,
  done: () => void,
  from = 0,
): void {
  const first = regions.next(from);
  const asked = replicas();
  if (first === null || asked.length === 0) return done();
  const end = Math.min(first + maxQueriedRegions, 8 * regions.bytes.length);
  const answers: Uint16Array[] = [];
  const ask = (replica: Replica, landed: () => void) =>
    replica.upkeep.pieces(first, end - first, (masks) => {
      if (masks !== null) answers.push(masks);
      landed();
    });
  toAll(asked, ask, () => {
    if (answers.length < asked.length) return done();
    let whole = 0;
    for (const region of regions.within(first, end)) {
      const union = answers.reduce((all, masks) => all | (masks[region - first] as number), 0);
      if (union !== 0) pieces.set(region, union);
      if (union === allPieces) whole += 1;
    }
    // Such a run was marked in bulk, as for a new replica. It may be terabytes long, and has no pieces to find.
    const skipped =
      whole === maxQueriedRegions ? regions.runLength(end, Number.POSITIVE_INFINITY) : 0;
    askForPieces(replicas, regions, pieces, done, end + skipped);
  });
}
