// Dual writes during a layout change. Reads come from the current layout; every write goes to both the current and the
// target layout, and completes when both have it.
//
// Each layout orders overlapping requests by the ranges of its own stripes, so two overlapping writes could land in a
// different order in each. Therefore all requests are first ordered by their range of the disk, and so is the
// background copy.

import { limits } from '../../model/limits.ts';
import { InFlight } from '../../model/primitives/in-flight.ts';
import { type ReadDone, type ZeroOptions } from '../block/block-device.ts';
import type { Range } from '../block/piece-map.ts';
import type { Survey } from '../block/range-lists.ts';
import { copyGrainBytes, zeroRuns } from '../block/zero-runs.ts';
import { zeroPieceBytes } from '../mirror/mirror.ts';
import { createRangeLocks } from '../mirror/range-locks.ts';
import type { DiskIo, StripedIo } from './striped-io.ts';

/** `isRefused`: see `Written`. */
type Done = (isRefused?: boolean) => void;

export class DualWriteIo implements DiskIo {
  private readonly from: StripedIo;
  private readonly to: StripedIo;
  private readonly grainBytes: number;
  private readonly locks = createRangeLocks();
  private readonly inFlight = new InFlight();
  /** The layout that was being filled is aborted. */
  private isSingle = false;

  constructor(from: StripedIo, to: StripedIo, isThin = true) {
    this.grainBytes = copyGrainBytes(isThin);
    this.from = from;
    this.to = to;
  }

  /** From now on nothing goes to the layout that was being filled. */
  abort(): void {
    this.isSingle = true;
  }

  idle(then: Done): void {
    this.inFlight.idle(then);
  }

  read(offset: number, length: number, done: ReadDone): void {
    this.locked(offset, length, false, (release) =>
      this.from.read(offset, length, (error, bytes) => {
        done(error, bytes);
        release();
      }),
    );
  }

  emptyBytes(offset: number, length: number, done: (bytes: number) => void): void {
    this.inFlight.began();
    this.from.emptyBytes(offset, length, (bytes) => {
      done(bytes);
      this.inFlight.ended();
    });
  }

  survey(range: Range, done: (survey: Survey) => void): void {
    this.inFlight.began();
    this.from.survey(range, (found) => {
      done(found);
      this.inFlight.ended();
    });
  }

  /** Calls back with the number of bytes at the start of the range that need no copy, because they are empty in both
   * layouts. This needs no lock: whatever is written there meanwhile goes to both. */
  emptyInBoth(offset: number, length: number, done: (bytes: number) => void): void {
    this.emptyBytes(offset, length, (bytes) => {
      if (bytes === 0 || this.isSingle) done(0);
      else this.to.emptyBytes(offset, bytes, done, 'all');
    });
  }

  write(offset: number, bytes: Uint8Array, fua: boolean, done: Done): void {
    this.change(offset, bytes.length, (io, landed) => io.write(offset, bytes, fua, landed), done);
  }

  /** Piece by piece, so that a long range does not hold up all that overlaps it. */
  zero(offset: number, length: number, options: ZeroOptions, done: Done): void {
    const most = options.unmap ? zeroPieceBytes.unmapped : zeroPieceBytes.written;
    const end = offset + length;
    const step = (at: number) => {
      if (at >= end) return done();
      const piece = Math.min(most, end - at);
      this.change(
        at,
        piece,
        (io, landed) => io.zero(at, piece, options, landed),
        (isRefused) => (isRefused ? done(true) : step(at + piece)),
      );
    };
    step(offset);
  }

  flush(done: Done): void {
    this.inFlight.began();
    this.both(
      (io, landed) => io.flush(landed),
      () => {
        done();
        this.inFlight.ended();
      },
    );
  }

  /** Copies a range of whole blocks to the layout that is being filled. Those that cannot be read are marked as bad
   * there with what is left of them, and given to `done`. */
  copy({ offset, length }: Range, done: (unread: readonly Range[]) => void): void {
    this.locked(offset, length, true, (release) => {
      const landed = (unread: readonly Range[]) => {
        release();
        done(unread);
      };
      this.from.read(offset, length, (error, bytes) => {
        if (this.isSingle) landed([]);
        else if (error === null) this.copyBytes(offset, bytes, () => landed([]));
        else this.copyBlocks(offset, offset + length, [], landed);
      });
    });
  }

  /** Copies a range block by block, because it cannot be read as a whole. */
  private copyBlocks(
    offset: number,
    end: number,
    unread: Range[],
    done: (unread: readonly Range[]) => void,
  ): void {
    if (offset >= end || this.isSingle) return done(unread);
    const length = Math.min(limits.blockBytes, end - offset);
    const next = () => this.copyBlocks(offset + length, end, unread, done);
    this.from.read(offset, length, (error, bytes) => {
      if (this.isSingle) return done(unread);
      if (error === null) return this.copyBytes(offset, bytes, next);
      void this.from.remains(offset, length).then((remains) => {
        if (remains === null || this.isSingle) return this.copyBlocks(offset, end, unread, done);
        unread.push({ offset, length });
        this.to.writeBad(offset, length, remains, next);
      });
    });
  }

  private copyBytes(offset: number, bytes: Uint8Array, done: Done): void {
    const runs = zeroRuns(bytes, offset, this.grainBytes);
    let missing = runs.length;
    const landed = () => {
      missing -= 1;
      if (missing === 0) done();
    };
    for (const { at, length, isZero } of runs) {
      if (isZero) this.to.zero(offset + at, length, { unmap: true, fua: false }, landed);
      else this.to.write(offset + at, bytes.subarray(at, at + length), false, landed);
    }
  }

  private change(
    offset: number,
    length: number,
    submit: (io: StripedIo, landed: Done) => void,
    done: Done,
  ): void {
    this.locked(offset, length, true, (release) =>
      this.both(submit, (isRefused) => {
        // `done` comes first, so that the next piece of a long zeroing is in flight before this one has ended.
        done(isRefused);
        release();
      }),
    );
  }

  private both(submit: (io: StripedIo, landed: Done) => void, done: Done): void {
    const layouts = this.isSingle ? [this.from] : [this.from, this.to];
    let missing = layouts.length;
    let isAnyRefused = false;
    for (const io of layouts) {
      submit(io, (isRefused = false) => {
        isAnyRefused ||= isRefused;
        missing -= 1;
        if (missing === 0) done(isAnyRefused);
      });
    }
  }

  /** Locks whole blocks, as the layouts do. The request counts as in flight from now on until it is released. */
  private locked(
    offset: number,
    length: number,
    exclusive: boolean,
    granted: (release: Done) => void,
  ): void {
    this.inFlight.began();
    const from = offset - (offset % limits.blockBytes);
    const end = Math.ceil((offset + length) / limits.blockBytes) * limits.blockBytes;
    this.locks.acquire(from, end - from, exclusive, (release) =>
      granted(() => {
        release();
        this.inFlight.ended();
      }),
    );
  }
}
