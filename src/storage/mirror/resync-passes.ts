// The regions that are to be copied, in rounds. Blocks that the source does not give back are tried again a little later,
// because such an error may pass. After the last round they count as lost: the source may go, and nobody would ask it
// any more.

import type { Clock } from '../../ports/clock.ts';
import type { ProgressMeter } from '../api/progress.ts';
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
  /** By region: what is to be copied of it in this round; absent: all of it. */
  private parts: ReadonlyMap<number, readonly Range[]> = new Map();
  private unread = new Map<number, readonly Range[]>();
  private pass = 1;

  constructor(clock: Clock, regions: RegionSet, meter: ProgressMeter) {
    this.clock = clock;
    this.left = regions;
    this.meter = meter;
  }

  /** The first region of this round from this one on. Null: the round is over. */
  next(from: number): number | null {
    return this.left.next(from);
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

  /** Calls `go` when the next round is due, or `done` if there is none. */
  nextPass(go: () => void, done: () => void): void {
    if (this.unread.size === 0) return done();
    this.pass += 1;
    this.left = RegionSet.of(this.unread.keys());
    this.parts = this.unread;
    this.unread = new Map();
    this.clock.after(pauseMs, go);
  }
}
