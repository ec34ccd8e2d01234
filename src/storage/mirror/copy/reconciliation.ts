// Makes the in-sync replicas equal and durable in the regions where the last writer may have left them otherwise. The
// regions are closed to requests at once, before the first request comes. Each is opened when all replicas durably hold
// what the source holds. Only what differs is copied, and many regions at a time, so that their flushes share one sync of
// the device. Those that no request waits for are handled within the host's budget for repair.

import { limits } from '../../../model/limits.ts';
import { DataWalk } from '../../block/data-walk.ts';
import { lengthOf, PieceMap, type Range, regionRange } from '../../block/piece-map.ts';
import { cutAt, differenceOf, emptyOf, intersectionOf } from '../../block/range-lists.ts';
import type { RegionSet } from '../../block/region-set.ts';
import { surveyAll } from '../empty-query.ts';
import type { Replica } from '../replica.ts';
import { isBehind } from '../replica-states.ts';
import { flushAll } from '../to-all.ts';
import { DataComparison } from './data-comparison.ts';
import { copyRanges } from './range-copy.ts';
import type { RepairBudget, Turn } from './repair-budget.ts';
import { type Uses, usesInPlace, usesOf } from './resources.ts';
import type { Stripe } from './stripe.ts';
import { askForPieces } from './written-pieces.ts';

/** Regions in flight. */
const maxCopies = 64;
/** A request waits while their checksums are read. */
const maxOpenedForRequest = 16;

export interface ReconciliationOptions {
  readonly budget: RepairBudget;
  /** False once the disk is closed. */
  readonly isWanted: () => boolean;
}

export class Reconciliation {
  readonly #stripe: Stripe;
  readonly #regions: RegionSet;
  /** The in-sync set, with the source: another replica may take its place. */
  readonly #replicas: readonly Replica[];
  readonly #done: () => void;
  /** The closed regions whose copy has not begun. */
  readonly #left: RegionSet;
  readonly #pieces = new PieceMap();
  readonly #walk: DataWalk;
  readonly #comparison: DataComparison;
  readonly #turn: Turn;
  #position = 0;
  #copies = 0;
  /** The pieces, the holes or a turn are being asked for. */
  #isAsking = true;
  #isFlushed = false;
  #isAdvancing = false;
  #isOver = false;

  constructor(
    stripe: Stripe,
    regions: RegionSet,
    replicas: readonly Replica[],
    { budget, isWanted }: ReconciliationOptions,
    done: () => void,
  ) {
    // Only the source serves reads meanwhile.
    this.#turn = budget.addJob({
      isWanted: () => !this.#isOver && isWanted(),
      inSyncReplicas: () => 1,
      uses: () => this.#uses(),
    });
    this.#stripe = stripe;
    this.#regions = regions;
    this.#replicas = replicas;
    this.#done = done;
    this.#left = regions.copy();
    this.#comparison = new DataComparison(stripe);
    // The regions are closed, and all replicas are flushed first. So what is empty on all of them is equal and durable.
    this.#walk = new DataWalk((ranges, found) => surveyAll(stripe, this.#present(), ranges, found));
  }

  begin(): void {
    const { closed } = this.#stripe;
    closed.close(this.#regions);
    // Requests do not wait for the pieces: until they are known, a wanted region is copied as a whole.
    const asked = () => (this.#hasTarget() ? this.#present() : []);
    askForPieces(asked, this.#regions, this.#pieces, () => {
      this.#isAsking = false;
      this.#advance();
    });
    // Flush every replica, not only the source: if that fails, a target takes its place with what it holds by then.
    flushAll(this.#present(), () => {
      this.#isFlushed = true;
      closed.onWait = () => this.#advance();
      this.#advance();
    });
  }

  /** The parts of a region in which the replicas may differ. */
  #marked(region: number, used: readonly Range[]): Range[] {
    return intersectionOf(this.#pieces.ranges(region, this.#stripe.sizeBytes()), used);
  }

  #present(): Replica[] {
    return this.#stripe.replicas.filter(({ state }) => state !== 'absent' && state !== 'syncing');
  }

  #uses(): Uses {
    if (this.#comparison.isFruitful) return usesInPlace(this.#present());
    return usesOf(
      this.#stripe.source(),
      this.#present().filter(({ state }) => isBehind(state)),
    );
  }

  #hasTarget(): boolean {
    return this.#replicas.some(({ state }) => isBehind(state) && state !== 'syncing');
  }

  /** A loop, because copies may end at once: thousands of them in a row would need too much stack. */
  #advance(): void {
    if (!this.#isFlushed || this.#isAdvancing || this.#isOver) return;
    this.#isAdvancing = true;
    try {
      while (this.#hasTarget() && this.#beginNext());
    } finally {
      this.#isAdvancing = false;
    }
    if (this.#copies > 0 || (this.#left.size > 0 && this.#hasTarget())) return;
    this.#isOver = true;
    this.#stripe.closed.onWait = () => {};
    this.#stripe.closed.openAll(this.#regions);
    this.#done();
  }

  /** Returns false if nothing can begin now. */
  #beginNext(): boolean {
    if (this.#copies >= maxCopies) return false;
    const wanted = this.#stripe.closed.wanted(this.#left);
    if (wanted !== null) {
      this.#serve(wanted);
      return true;
    }
    if (this.#isAsking) return false;
    const region = this.#left.next(this.#position);
    if (region === null) return false;
    this.#isAsking = true;
    this.#walk.step(this.#left, region, this.#stripe.sizeBytes(), (count, used) => {
      if (this.#isOver) return;
      const next = () => {
        this.#isAsking = false;
        this.#position = region + Math.max(1, count);
        this.#advance();
      };
      if (count > 0) {
        this.#openEmpty(region, region + count);
        return next();
      }
      const ranges = this.#marked(region, used);
      this.#turn(lengthOf(ranges), (ended) => {
        if (this.#left.has(region)) this.#copy(region, ranges, ended);
        else ended();
        next();
      });
    });
    return true;
  }

  /** A request waits for the region. Most regions that a crash leaves marked on a thin disk are holes, which need
   * neither a copy nor a flush. */
  #serve(region: number): void {
    const stripe = this.#stripe;
    const { regionBytes } = limits;
    const wanted = regionRange(region, stripe.sizeBytes());
    const length = this.#left.runLength(region, maxOpenedForRequest) * regionBytes;
    const asked = cutAt([{ offset: wanted.offset, length }], stripe.sizeBytes());
    this.#left.delete(region);
    this.#copies += 1;
    surveyAll(stripe, this.#present(), asked, (survey) => {
      const empty = emptyOf(survey, asked);
      const used = differenceOf([wanted], empty);
      this.#copies -= 1;
      if (used.length > 0) return this.#copy(region, this.#marked(region, used));
      const count = Math.floor((empty[0]?.length ?? 0) / regionBytes);
      this.#openEmpty(region + 1, region + count);
      stripe.closed.open(region);
      this.#advance();
    });
  }

  /** A region whose copy has begun meanwhile stays closed until that has landed. */
  #openEmpty(from: number, end: number): void {
    const left = this.#left;
    for (let first = left.next(from, end); first !== null; first = left.next(first, end)) {
      const runEnd = first + left.runLength(first, end - first);
      left.deleteRange(first, runEnd);
      this.#stripe.closed.openRange(first, runEnd);
    }
  }

  #copy(region: number, ranges: readonly Range[], ended: () => void = () => {}): void {
    const stripe = this.#stripe;
    this.#left.delete(region);
    this.#copies += 1;
    const copied = (): void => {
      this.#copies -= 1;
      stripe.closed.open(region);
      ended();
      this.#advance();
    };
    this.#comparison.narrow(ranges, this.#present(), 'reconciliation', (differing) =>
      copyRanges(stripe, differing, this.#replicas, 'reconciliation', copied),
    );
  }
}
