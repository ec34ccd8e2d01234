// Brings one replica up to date while requests continue: it gets every new write, and what it has missed is copied under
// range locks. docs/internals/protocols/disk.md, "Resync of a returning replica".

import { limits } from '../../../model/limits.ts';
import { releaseBuffer } from '../../../ports/buffers.ts';
import type { ProgressMeter } from '../../api/progress.ts';
import type { EmptyQuery } from '../../block/hole-skipper.ts';
import { lengthOf, PieceMap, type Range } from '../../block/piece-map.ts';
import { intersectionOf, spanOf, unionOf } from '../../block/range-lists.ts';
import { allRegions, RegionSet } from '../../block/region-set.ts';
import type { Replica } from '../replica.ts';
import { mayBeInSet } from '../replica-states.ts';
import { DataComparison } from './data-comparison.ts';
import { copyRanges } from './range-copy.ts';
import type { RepairBudget } from './repair-budget.ts';
import { usesOf } from './resources.ts';
import { ResyncPasses } from './resync-passes.ts';
import type { Stripe } from './stripe.ts';
import { copyUnmarked } from './unmarked.ts';
import { askForPieces } from './written-pieces.ts';

const retryMs = 200;

export interface ResyncOptions {
  readonly isWanted: () => boolean;
  /** See `JobOptions`. */
  readonly isRestoring: () => boolean;
  readonly budget: RepairBudget;
  /** Called once it is known how much is to be copied. */
  readonly onPlanned: (bytes: number) => ProgressMeter;
  /** The target has differed in blocks that no replica had marked. */
  readonly onUnmarked: (bytes: number) => void;
  /** How often the target notes how far it has come. */
  readonly keepEveryMs: number;
}

/** Call this in the step in which the target begins to get writes. `regions`: those that any replica has marked. The
 * target holds everything durably when `done` is called, and takes part in every flush. */
export function resync(
  stripe: Stripe,
  target: Replica,
  regions: RegionSet,
  options: ResyncOptions,
  done: () => void,
): void {
  // These writes never reach the target, and may reach the others only after they have answered. The same goes for the
  // copies of a reconciliation, whose source may have been evicted since.
  const inFlight = stripe.dirty.inFlight();
  inFlight.addAll(stripe.closed.regions);
  const pieces = new PieceMap();
  const asked = () =>
    options.isWanted() ? [target, ...stripe.replicas.filter(({ state }) => mayBeInSet(state))] : [];
  askForPieces(asked, regions, pieces, () => {
    if (!options.isWanted()) return;
    pieces.forget(inFlight);
    copyMissed(stripe, target, { regions, pieces }, options, done);
  });
}

function copyMissed(
  stripe: Stripe,
  target: Replica,
  { regions, pieces }: { readonly regions: RegionSet; readonly pieces: PieceMap },
  { isWanted, isRestoring, budget, onPlanned, onUnmarked, keepEveryMs }: ResyncOptions,
  done: () => void,
): void {
  const { clock, dirty, replicas } = stripe;
  const sizeBytes = stripe.sizeBytes();
  let keptAtMs = clock.now();
  /** So that an interrupted resync need not start over, the target's marks are cleared for what it has durably. */
  const keep = (then: () => void) => {
    const copied = passes.takeFinished();
    keptAtMs = clock.now();
    target.flush(() => {
      if (!isWanted()) return;
      // Where another replica may have a mark, the target keeps its own.
      copied.deleteAll(dirty.all());
      if (copied.size > 0) target.clearIntent(copied);
      then();
    });
  };
  const keepIfDue = (then: () => void) =>
    isWanted() && clock.now() - keptAtMs >= keepEveryMs ? keep(then) : then();
  const inSyncReplicas = () => replicas.filter(({ state }) => mayBeInSet(state)).length;
  const uses = () => usesOf(stripe.source(), [target]);
  const job = { isWanted, isRestoring, inSyncReplicas, uses };
  // Checksums that equal the source's say nothing of the blocks in a file that was damaged, so each region is read.
  const isSuspect = target.facts.doubts.wasDamaged === true;
  const visited = isSuspect
    ? { regions: new RegionSet(allRegions(sizeBytes)), pieces: new PieceMap() }
    : { regions, pieces };
  const lock = (
    ranges: readonly Range[],
    locked: (wanted: readonly Range[], release: () => void) => void,
  ): void => {
    const span = spanOf(unionOf(ranges));
    stripe.lock(span, (release) => {
      if (!isSuspect || !target.isReady || span.length === 0) return locked(ranges, release);
      target.read(span.offset, span.length, budget.flagsOf(job), (error, bytes) => {
        if (error !== null) return locked(ranges, release);
        releaseBuffer(bytes);
        const region = regionOf(span);
        const marked = regions.has(region) ? pieces.ranges(region, sizeBytes) : [];
        locked(intersectionOf(unionOf(ranges), marked), release);
      });
    });
  };
  const comparison = new DataComparison(stripe);
  /** Single pieces are marked because they were written. A whole region may be marked only because a host has crashed. */
  const narrow = (ranges: readonly Range[], then: (missed: readonly Range[]) => void): void => {
    const source = stripe.source();
    const marked = pieces.ranges(regionOf(spanOf(ranges)), sizeBytes);
    const isWhole = lengthOf(marked) === limits.regionBytes;
    const isNew = target.opening.version === 0;
    if (!isWhole || isNew || source === undefined || !isWanted()) return then(ranges);
    comparison.narrow(ranges, [source, target], budget.flagsOf(job), then);
  };
  /** For the estimate, which would take all of the disk for data in a moment in which nobody can be asked. */
  const emptyBytes: EmptyQuery = (offset, length, found) => {
    const canAsk = target.isReady && stripe.source() !== undefined && stripe.gate.isOpen();
    if (canAsk || !isWanted()) stripe.emptyOnBoth(target, { offset, length }, found);
    else clock.after(retryMs, () => emptyBytes(offset, length, found));
  };
  const passes: ResyncPasses = new ResyncPasses({
    ...job,
    clock,
    budget,
    meter: onPlanned(visited.pieces.bytesOf(visited.regions, sizeBytes)),
    sizeBytes,
    ...visited,
    emptyBytes,
    survey: (ranges, found) => keepIfDue(() => stripe.surveyBoth(target, ranges, found)),
    copy: (ranges, copied) =>
      lock(ranges, (wanted, release) =>
        narrow(wanted, (missed) =>
          copyRanges(stripe, missed, isWanted() ? [target] : [], budget.flagsOf(job), (unread) => {
            release();
            keepIfDue(() => copied(unread));
          }),
        ),
      ),
    flush: (flushed) => target.flush(flushed),
  });
  const finish = (unmarkedBytes: number | null): void => {
    if (unmarkedBytes === null || !isWanted()) return;
    if (unmarkedBytes > 0) onUnmarked(unmarkedBytes);
    target.note('caughtUp');
    keep(done);
  };
  passes.run(() =>
    target.opening.isProven
      ? void copyUnmarked(stripe, target, budget, job).then(finish)
      : finish(0),
  );
}

function regionOf({ offset }: Range): number {
  return Math.floor(offset / limits.regionBytes);
}
