// Spreads the reads and writes of a disk over its stripes: a request is done when it is done on each stripe that it
// touches. Requests in flight are counted, so that a disk can be closed when there are none.

import type { HoldfastError } from '../../model/errors.ts';
import { InFlight } from '../../model/primitives/in-flight.ts';
import { releaseBuffer, takeBuffer } from '../../ports/buffers.ts';
import { type ReadDone, type ZeroOptions } from '../block/block-device.ts';
import type { Remains } from '../block/entries.ts';
import type { Range } from '../block/piece-map.ts';
import { cutAt, endOf, type Survey, unionOf } from '../block/range-lists.ts';
import {
  diskOffset,
  diskRanges,
  type Segment,
  segments,
  stripeRanges,
} from '../block/stripe-map.ts';
import type { EmptyScope, Mirror } from '../mirror/mirror.ts';

/** `isRefused`: see `Written`. */
type Done = (isRefused?: boolean) => void;

export interface DiskIo {
  read(offset: number, length: number, done: ReadDone): void;
  /** See `BlockDevice`. */
  emptyBytes(offset: number, length: number, done: (bytes: number) => void): void;
  /** See `OpenDisk`. */
  survey(range: Range, done: (survey: Survey) => void): void;
  write(offset: number, bytes: Uint8Array, fua: boolean, done: Done): void;
  zero(offset: number, length: number, options: ZeroOptions, done: Done): void;
  flush(done: Done): void;
  /** Calls back when nothing is in flight, at once if nothing is. */
  idle(then: Done): void;
}

export class StripedIo implements DiskIo {
  private readonly mirrors: readonly Mirror[];
  private readonly stripeBytes: number;
  private readonly inFlight = new InFlight();

  /** `mirrors`: one for each stripe. */
  constructor(mirrors: readonly Mirror[], stripeBytes: number) {
    this.mirrors = mirrors;
    this.stripeBytes = stripeBytes;
  }

  idle(then: Done): void {
    this.inFlight.idle(then);
  }

  read(offset: number, length: number, done: ReadDone): void {
    const pieces = segments(this.mirrors.length, this.stripeBytes, offset, length);
    const first = pieces[0];
    if (pieces.length === 1 && first !== undefined) {
      this.inFlight.began();
      this.mirror(first.stripe).read(first.offset, length, (error, bytes) => {
        this.inFlight.ended();
        done(error, bytes);
      });
      return;
    }
    const whole = takeBuffer(length);
    let failure: HoldfastError | null = null;
    this.each(
      pieces,
      (piece, landed) =>
        this.mirror(piece.stripe).read(piece.offset, piece.length, (error, bytes) => {
          failure ??= error;
          whole.set(bytes, piece.at);
          whole.fill(0, piece.at + bytes.length, piece.at + piece.length);
          releaseBuffer(bytes);
          landed();
        }),
      () => done(failure, whole),
    );
  }

  emptyBytes(
    offset: number,
    length: number,
    done: (bytes: number) => void,
    scope: EmptyScope = 'source',
  ): void {
    const { stripeBytes } = this;
    const stripes = this.mirrors.length;
    let end = offset + length;
    this.each(
      stripeRanges(stripes, stripeBytes, offset, length),
      ({ stripe, offset: at, length: asked }, landed) =>
        this.mirror(stripe).emptyBytes(at, asked, scope, (bytes) => {
          end = Math.min(end, diskOffset(stripes, stripeBytes, stripe, at + bytes));
          landed();
        }),
      () => done(end - offset),
    );
  }

  survey(range: Range, done: (survey: Survey) => void): void {
    const { stripeBytes } = this;
    const stripes = this.mirrors.length;
    let end = endOf(range);
    const used: Range[][] = [];
    this.each(
      stripeRanges(stripes, stripeBytes, range.offset, range.length),
      ({ stripe, ...asked }, landed) =>
        this.mirror(stripe).survey(asked, (found) => {
          const reached = Math.max(asked.offset, Math.min(found.end, endOf(asked)));
          end = Math.min(end, diskOffset(stripes, stripeBytes, stripe, reached));
          for (const one of cutAt(found.used, reached))
            used.push(diskRanges(stripes, stripeBytes, stripe, one));
          landed();
        }),
      () => done({ end, used: cutAt(unionOf(used.flat()), end) }),
    );
  }

  write(offset: number, bytes: Uint8Array, fua: boolean, done: Done): void {
    if (this.mirrors.length === 1 && bytes.length > 0) {
      this.inFlight.began();
      return this.mirror(0).write(offset, bytes, fua, (isRefused) => {
        this.inFlight.ended();
        done(isRefused);
      });
    }
    this.each(
      segments(this.mirrors.length, this.stripeBytes, offset, bytes.length),
      ({ stripe, offset: at, length, at: from }, landed) =>
        this.mirror(stripe).write(at, bytes.subarray(from, from + length), fua, landed),
      done,
    );
  }

  zero(offset: number, length: number, options: ZeroOptions, done: Done): void {
    this.each(
      stripeRanges(this.mirrors.length, this.stripeBytes, offset, length),
      (range, landed) =>
        this.mirror(range.stripe).zero(range.offset, range.length, options, landed),
      done,
    );
  }

  /** See `Mirror.remains`. */
  remains(offset: number, length: number): Promise<Remains | null> {
    const block = segments(this.mirrors.length, this.stripeBytes, offset, length)[0] as Segment;
    return this.mirror(block.stripe).remains(block);
  }

  /** Marks this block as bad, because nobody knows what it should hold. */
  writeBad(offset: number, length: number, remains: Remains, done: Done): void {
    this.each(
      segments(this.mirrors.length, this.stripeBytes, offset, length),
      ({ stripe, offset: at, length: bytes }, landed) =>
        this.mirror(stripe).writeBad(at, bytes, remains, landed),
      done,
    );
  }

  flush(done: Done): void {
    this.each(this.mirrors, (mirror, landed) => mirror.flush(landed), done);
  }

  private mirror(stripe: number): Mirror {
    return this.mirrors[stripe] as Mirror;
  }

  private each<T>(items: readonly T[], start: (item: T, landed: Done) => void, done: Done): void {
    let missing = items.length;
    if (missing === 0) return done();
    this.inFlight.began();
    let isAnyRefused = false;
    for (const item of items) {
      start(item, (isRefused = false) => {
        isAnyRefused ||= isRefused;
        missing -= 1;
        if (missing > 0) return;
        this.inFlight.ended();
        done(isAnyRefused);
      });
    }
  }
}
