// Copies a set of regions in ascending order, as many at once as the host's budget allows, in up to three passes. Blocks
// that the source cannot read are retried in the next pass, because the error may be transient. After the last pass they
// are considered lost: the source may be removed, and nobody would read it again.

import { limits } from '../../../model/limits.ts';
import { InFlight } from '../../../model/primitives/in-flight.ts';
import type { Clock } from '../../../ports/clock.ts';
import type { ProgressMeter } from '../../api/progress.ts';
import { estimateDataBytes } from '../../block/data-estimate.ts';
import { DataWalk, type SurveyQuery } from '../../block/data-walk.ts';
import type { EmptyQuery } from '../../block/hole-skipper.ts';
import { lengthOf, type PieceMap, pieceBytes, type Range } from '../../block/piece-map.ts';
import { intersectionOf } from '../../block/range-lists.ts';
import { RegionSet } from '../../block/region-set.ts';
import type { JobOptions, RepairBudget, Turn } from './repair-budget.ts';

const maxPasses = 3;
const pauseMs = 5000;
/** A shorter copy is over before an estimate of it would be of use. */
export const minEstimatedBytes = 1024 * 1024 * 1024;
/** The target is flushed after so many bytes. A sync delays the guests on its device by as much as it has to write. */
const flushAfterBytes = {
  idle: 32 * 1024 * 1024,
  elsewhere: 16 * 1024 * 1024,
  reserved: 2 * 1024 * 1024,
  yielding: 1024 * 1024,
};

export interface PassesOptions extends JobOptions {
  readonly isRestoring: () => boolean;
  readonly clock: Clock;
  readonly budget: RepairBudget;
  readonly meter: ProgressMeter;
  readonly sizeBytes: number;
  readonly regions: RegionSet;
  readonly pieces: PieceMap;
  /** What is empty on both the source and the target needs no copy. */
  readonly emptyBytes: EmptyQuery;
  /** With this, the empty parts of a region with data need none either. */
  readonly survey?: SurveyQuery;
  /** Copies ranges of one region, and calls back with the blocks that could not be read. */
  readonly copy: (ranges: readonly Range[], done: (unread: readonly Range[]) => void) => void;
  readonly flush: (done: () => void) => void;
}

export class ResyncPasses {
  readonly #options: PassesOptions;
  readonly #turn: Turn;
  readonly #walk: DataWalk;
  readonly #copying = new Set<number>();
  readonly #inFlight = new InFlight();
  #left: RegionSet;
  /** By region: what is to be copied of it in this pass, unless that is the first. */
  #parts: ReadonlyMap<number, readonly Range[]> = new Map();
  #unread = new Map<number, readonly Range[]>();
  #finished = new RegionSet();
  #pass = 1;
  #unflushedBytes = 0;
  #isOver = false;

  constructor(options: PassesOptions) {
    const { budget, isWanted, survey, emptyBytes } = options;
    this.#options = options;
    this.#left = options.regions;
    this.#turn = budget.addJob({
      ...options,
      isWanted: () => !this.#isOver && isWanted(),
    });
    this.#walk = survey === undefined ? DataWalk.overHoles(emptyBytes) : new DataWalk(survey);
    void this.#estimate();
  }

  /** A rebuild has all regions of its disk before it, but those of a thin disk are mostly holes. */
  async #estimate(): Promise<void> {
    const { clock, regions, sizeBytes, meter, emptyBytes, isWanted } = this.#options;
    const { regionBytes } = limits;
    if (meter.get().bytesLeft < minEstimatedBytes) return;
    const query: EmptyQuery = (offset, length, done) => {
      const next = regions.next(
        Math.floor(offset / regionBytes),
        Math.ceil((offset + length) / regionBytes),
      );
      if (next === null || this.#isOver || !isWanted()) done(length);
      else if (next * regionBytes > offset) done(next * regionBytes - offset);
      else emptyBytes(offset, length, done);
    };
    meter.isEstimating = true;
    const expect = (bytes: number): void => meter.expect(bytes);
    expect(await estimateDataBytes(clock, { sizeBytes, emptyBytes: query }, regionBytes, expect));
  }

  /** `done` is not called once the work is no longer wanted. The last copies are not flushed. */
  run(done: () => void): void {
    this.#step(0, () => {
      if (!this.#options.isWanted()) return;
      this.#isOver = this.#unread.size === 0;
      if (this.#isOver) return done();
      this.#pass += 1;
      this.#left = RegionSet.of(this.#unread.keys());
      this.#parts = this.#unread;
      this.#unread = new Map();
      this.#options.clock.after(pauseMs, () => this.run(done));
    });
  }

  /** Returns regions that need no further copy, each of them once. It leaves out those beyond a copy in flight, because
   * salvage takes the clear bits of a new replica to say how far it has come. */
  takeFinished(): RegionSet {
    const finished = this.#finished;
    this.#finished = new RegionSet();
    for (const region of finished.within(Math.min(...this.#copying), Number.POSITIVE_INFINITY))
      this.#finished.add(region);
    return finished.without(this.#finished);
  }

  #step(from: number, done: () => void): void {
    const { isWanted, sizeBytes, pieces, meter } = this.#options;
    if (!isWanted()) return;
    const region = this.#left.next(from);
    if (region === null) return this.#inFlight.idle(done);
    const copy = (ranges: readonly Range[], meteredBytes: number) =>
      this.#turn(lengthOf(ranges), (ended) => {
        this.#copy(region, ranges, meteredBytes, ended);
        this.#step(region + 1, done);
      });
    if (this.#pass > 1) return copy(this.#parts.get(region) ?? [], 0);
    this.#walk.step(this.#left, region, sizeBytes, (count, used) => {
      if (count === 0) {
        const marked = pieces.ranges(region, sizeBytes);
        // The estimate counts a region with any data as a whole.
        return copy(intersectionOf(marked, used), lengthOf(marked));
      }
      meter.skip(pieces.bytesOfRun(region, region + count, sizeBytes));
      this.#finished.addRange(region, region + count);
      this.#step(region + count, done);
    });
  }

  #copy(region: number, ranges: readonly Range[], meteredBytes: number, ended: () => void): void {
    const { copy, meter, budget, flush, isWanted, isRestoring } = this.#options;
    const end = () => {
      ended();
      this.#inFlight.ended();
    };
    this.#copying.add(region);
    this.#inFlight.began();
    copy(ranges, (blocks) => {
      this.#copying.delete(region);
      meter.add(meteredBytes);
      if (blocks.length === 0 || this.#pass === maxPasses) this.#finished.add(region);
      // Without the errors: a device may have millions of such blocks.
      else
        this.#unread.set(
          region,
          blocks.map(({ offset, length }) => ({ offset, length })),
        );
      // A scattered block costs a sync about as much as a piece.
      this.#unflushedBytes += Math.max(lengthOf(ranges), pieceBytes());
      const besideGuests = isRestoring() ? 'reserved' : 'yielding';
      const neighbours = budget.neighboursOf(this.#options);
      const most = flushAfterBytes[neighbours === 'busy' ? besideGuests : neighbours];
      if (this.#unflushedBytes < most || !isWanted()) return end();
      this.#unflushedBytes = 0;
      flush(end);
    });
  }
}
