// Copies from an in-sync replica to a partial one, while requests continue: what the base had missed before the partial
// replica was made, and what an earlier writer may have left different.

import { HoldfastError } from '../../../model/errors.ts';
import { limits } from '../../../model/limits.ts';
import { releaseBuffer } from '../../../ports/buffers.ts';
import { ProgressMeter } from '../../api/progress.ts';
import type { EmptyQuery } from '../../block/hole-skipper.ts';
import { PieceMap, type Range } from '../../block/piece-map.ts';
import type { RegionSet } from '../../block/region-set.ts';
import { zeroRuns } from '../../block/zero-runs.ts';
import type { JobOptions, RepairBudget } from '../copy/repair-budget.ts';
import { usesOf } from '../copy/resources.ts';
import { ResyncPasses } from '../copy/resync-passes.ts';
import type { Stripe } from '../copy/stripe.ts';
import { askForPieces } from '../copy/written-pieces.ts';
import type { Replica } from '../replica.ts';
import { mayBeInSet } from '../replica-states.ts';
import { toAll } from '../to-all.ts';
import type { PartialCopy } from './partial-copy.ts';
import { type Missed, prove } from './proof.ts';

export class BackFill {
  readonly #stripe: Stripe;
  readonly #partial: PartialCopy;
  readonly #budget: RepairBudget;
  readonly #job: Required<JobOptions>;

  constructor(stripe: Stripe, partial: PartialCopy, budget: RepairBudget) {
    this.#stripe = stripe;
    this.#partial = partial;
    this.#budget = budget;
    this.#job = {
      isWanted: () => !partial.isEnded,
      isRestoring: () => true,
      inSyncReplicas: () => 1,
      uses: () => usesOf(stripe.source(), [partial.replica]),
    };
  }

  /** Call this in the step in which the partial replica begins to get writes. When it resolves, the partial replica has
   * all marked pieces durably, and takes part in every flush. `source`: the replica for a proof, if one is needed.
   * Rejects if a block cannot be read, because no merge could succeed without it. */
  async fill(emptyBytes: EmptyQuery, source: Replica | null): Promise<number | undefined> {
    const partial = this.#partial;
    const { dirty } = this.#stripe;
    // These writes never reach the partial replica, and may reach the others only after they have answered.
    const inFlight = dirty.inFlight();
    const missed: Missed & { readonly proof?: number } =
      source === null
        ? await this.#marked(dirty.all(), [], inFlight)
        : await prove(this.#stripe, source, partial, inFlight);
    // What it holds in a hole of the source was written later, so the bits are enough.
    await this.#copyAll(missed, (offset, length, done) =>
      emptyBytes(offset, length, (bytes) => {
        if (bytes === 0) return done(0);
        void partial.zeroed.add([{ offset, length: bytes }]).then(() => done(bytes));
      }),
    );
    if (!partial.skipped.isEmpty)
      throw new HoldfastError('bad-block', 'the in-sync replica has an unreadable block');
    partial.replica.note('caughtUp');
    await new Promise<void>((done) => partial.flush(done));
    return missed.proof;
  }

  /** Call this before the first request. No guest reads one of these regions until the partial replica has it durably. */
  async catchUp(regions: RegionSet): Promise<void> {
    const partial = this.#partial;
    const { behind, dataBytes } = partial;
    const unasked = regions.copy();
    let pieces = new PieceMap();
    behind.close(regions);
    behind.onWait = () => {
      const region = behind.wanted(unasked);
      if (region === null) return;
      unasked.delete(region);
      this.#copy(pieces.ranges(region, dataBytes), () => partial.flush(() => behind.open(region)));
    };
    const missed = await this.#marked(regions, [partial.replica], null);
    pieces = missed.pieces;
    await this.#copyAll(missed, (_offset, _length, done) => done(0));
    await new Promise<void>((done) => partial.flush(done));
    behind.openAll(regions);
  }

  /** `whole`: regions that count in all their pieces. */
  async #marked(
    regions: RegionSet,
    also: readonly Replica[],
    whole: RegionSet | null,
  ): Promise<Missed> {
    const pieces = new PieceMap();
    const asked = () => [
      ...also,
      ...this.#stripe.replicas.filter(({ state }) => mayBeInSet(state)),
    ];
    await new Promise<void>((done) => askForPieces(asked, regions, pieces, done));
    if (whole !== null) pieces.forget(whole);
    return { regions, pieces };
  }

  #copyAll({ regions, pieces }: Missed, emptyBytes: EmptyQuery): Promise<void> {
    const { clock } = this.#stripe;
    const sizeBytes = this.#partial.dataBytes;
    const passes = new ResyncPasses({
      ...this.#job,
      clock,
      budget: this.#budget,
      meter: new ProgressMeter(clock, pieces.bytesOf(regions, sizeBytes)),
      sizeBytes,
      regions,
      pieces,
      emptyBytes,
      copy: (ranges, done) => this.#copy(ranges, done),
      flush: (done) => this.#partial.flush(done),
    });
    return new Promise((done) => passes.run(done));
  }

  /** Calls back with the blocks that could not be read. The partial replica keeps what it has there. */
  #copy(ranges: readonly Range[], done: (unread: readonly Range[]) => void): void {
    const stripe = this.#stripe;
    const sources = { also: [], first: null, flags: this.#budget.flagsOf(this.#job) };
    const unread: Range[] = [];
    const copy = (range: Range, landed: () => void): void =>
      stripe.lock(range, (release) =>
        stripe.read(range, sources, (bytes, bad) => {
          unread.push(...bad);
          for (const block of bad) this.#skip(block);
          this.#write(range.offset, bytes, bad, () => {
            releaseBuffer(bytes);
            release();
            landed();
          });
        }),
      );
    toAll(ranges, copy, () => {
      const { skipped } = this.#partial;
      const isUnread = ({ offset }: Range) => unread.some((block) => block.offset === offset);
      const copied = ranges.flatMap((range) => skipped.within(range)).filter((it) => !isUnread(it));
      if (copied.length === 0) return done(unread);
      this.#partial.flush(() => {
        for (const { offset } of copied) skipped.delete(offset);
        done(unread);
      });
    });
  }

  #skip({ offset, length }: Range): void {
    const { skipped, isEnded } = this.#partial;
    if (isEnded || skipped.has(offset)) return;
    const region = Math.floor(offset / limits.regionBytes);
    const retry = (done: () => void) => this.#copy([{ offset, length }], done);
    skipped.add({ offset, length, retry, finished: this.#stripe.dirty.write(region, region) });
  }

  #write(offset: number, bytes: Uint8Array, bad: readonly Range[], done: () => void): void {
    const partial = this.#partial;
    const requests: ((landed: () => void) => void)[] = [];
    const copyUpTo = (from: number, to: number): void => {
      const part = bytes.subarray(from - offset, to - offset);
      for (const { at, length, isZero } of zeroRuns(part, from)) {
        requests.push((landed) =>
          isZero
            ? partial.zero(from + at, length, { unmap: true, fua: false }, landed)
            : partial.write(from + at, part.subarray(at, at + length), false, landed),
        );
      }
    };
    let from = offset;
    for (const block of bad) {
      copyUpTo(from, block.offset);
      from = block.offset + block.length;
    }
    copyUpTo(from, offset + bytes.length);
    toAll(requests, (request, landed) => request(landed), done);
  }
}
