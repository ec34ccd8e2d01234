// Tracks the regions of a resync over up to three passes. Blocks that the source cannot read are retried in the next
// pass, because the error may be transient. After the last pass they are considered lost: the source may be removed,
// and nobody would read it again.

import type { Clock } from '../../ports/clock.ts';
import type { ProgressMeter } from '../api/progress.ts';
import type { HoleSkipper } from '../block/hole-skipper.ts';
import { RegionSet } from '../block/region-set.ts';

export interface Range {
  readonly offset: number;
  readonly length: number;
}

const maxPasses = 3;
const pauseMs = 5000;

export class ResyncPasses {
  private readonly clock: Clock;
  private readonly meter: ProgressMeter;
  private left: RegionSet;
  /** By region: what is to be copied of it in this pass; absent: all of it. */
  private parts: ReadonlyMap<number, readonly Range[]> = new Map();
  private unread = new Map<number, readonly Range[]>();
  private pass = 1;

  constructor(clock: Clock, regions: RegionSet, meter: ProgressMeter) {
    this.clock = clock;
    this.left = regions;
    this.meter = meter;
  }

  /** The first region of this pass at or after `from`. Null: the pass is over. */
  next(from: number): number | null {
    return this.left.next(from);
  }

  /** Calls back with the number of regions from this one on that need no copy, because they are empty. */
  skip(holes: HoleSkipper, region: number, sizeBytes: number, done: (count: number) => void): void {
    if (this.pass > 1) return done(0);
    holes.skipRegions(this.left, region, sizeBytes, (count, bytes) => {
      if (count > 0) this.meter.skip(bytes);
      done(count);
    });
  }

  /** Copies what is left of a region. `copy` calls back with the blocks that could not be read. `isOver`: the region
   * will not be copied again. */
  copy(
    region: number,
    whole: Range,
    copy: (part: Range, copied: (unread: readonly Range[]) => void) => void,
    done: (isOver: boolean) => void,
  ): void {
    const parts = this.parts.get(region) ?? [whole];
    const unread: Range[] = [];
    const step = (index: number) => {
      const part = parts[index];
      if (part !== undefined) {
        copy(part, (blocks) => {
          // Without the errors: a device may have millions of such blocks.
          for (const { offset, length } of blocks) unread.push({ offset, length });
          step(index + 1);
        });
        return;
      }
      this.meter.add(this.pass === 1 ? whole.length : 0);
      const isOver = unread.length === 0 || this.pass === maxPasses;
      if (!isOver) this.unread.set(region, unread);
      done(isOver);
    };
    step(0);
  }

  /** Calls `go` when the next pass is due, or `done` if there is none. */
  nextPass(go: () => void, done: () => void): void {
    if (this.unread.size === 0) return done();
    this.pass += 1;
    this.left = RegionSet.of(this.unread.keys());
    this.parts = this.unread;
    this.unread = new Map();
    this.clock.after(pauseMs, go);
  }
}
