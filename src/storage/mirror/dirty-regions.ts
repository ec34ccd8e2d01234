// The dirty regions of a stripe, as its writer knows them: the replicas may differ there, or the data may not be
// durable on all of them. Regions that are being written are kept with their writes, quiet ones only as members of a
// set.

import type { Clock } from '../../ports/clock.ts';
import { RegionSet } from '../block/region-set.ts';

interface Written {
  inFlight: number;
  lastWriteAtMs: number;
}

export class DirtyRegions {
  private readonly written = new Map<number, Written>();
  private readonly quiet = new RegionSet();
  /** When regions were last added that this writer had not written to itself. */
  private addedAtMs = 0;
  /** Each is called with the regions of every write that begins. */
  private readonly watchers = new Set<(first: number, last: number) => void>();
  private readonly clock: Clock;
  /** Called when there is a dirty region and there was none before. */
  private readonly onFirst: () => void;

  constructor(clock: Clock, onFirst: () => void) {
    this.clock = clock;
    this.onFirst = onFirst;
  }

  get isEmpty(): boolean {
    return this.written.size === 0 && this.quiet.size === 0;
  }

  all(): RegionSet {
    const all = this.quiet.copy();
    for (const region of this.written.keys()) all.add(region);
    return all;
  }

  add(regions: RegionSet): void {
    const wasEmpty = this.isEmpty;
    this.quiet.addAll(regions);
    for (const region of this.written.keys()) this.quiet.delete(region);
    this.addedAtMs = this.clock.now();
    if (wasEmpty && !this.isEmpty) this.onFirst();
  }

  /** Notes that a write to these regions begins. The returned function is to be called when it has ended. */
  write(first: number, last: number): () => void {
    const touched: Written[] = [];
    if (this.watchers.size > 0) for (const watcher of this.watchers) watcher(first, last);
    for (let region = first; region <= last; region += 1) {
      let written = this.written.get(region);
      if (written === undefined) {
        const wasEmpty = this.isEmpty;
        written = { inFlight: 0, lastWriteAtMs: 0 };
        this.written.set(region, written);
        this.quiet.delete(region);
        if (wasEmpty) this.onFirst();
      }
      written.inFlight += 1;
      touched.push(written);
    }
    return () => {
      for (const written of touched) {
        written.inFlight -= 1;
        written.lastWriteAtMs = this.clock.now();
      }
    };
  }

  /** Watches the regions from `from` on. The returned function ends that, and returns the first of them that had a write
   * in flight at any time in between; Infinity if none had. */
  watch(from: number): () => number {
    let lowest = Number.POSITIVE_INFINITY;
    const watcher = (first: number, last: number) => {
      if (last >= from) lowest = Math.min(lowest, Math.max(first, from));
    };
    for (const [region, { inFlight }] of this.written) if (inFlight > 0) watcher(region, region);
    this.watchers.add(watcher);
    return () => {
      this.watchers.delete(watcher);
      return lowest;
    };
  }

  /** Makes regions quiet that nobody has written to for `ms`. Returns true if there are quiet regions and none was
   * added by `add` within that time. */
  settleQuiet(ms: number): boolean {
    const before = this.clock.now() - ms;
    for (const [region, { inFlight, lastWriteAtMs }] of this.written) {
      if (inFlight > 0 || lastWriteAtMs > before) continue;
      this.written.delete(region);
      this.quiet.add(region);
    }
    return this.quiet.size > 0 && this.addedAtMs <= before;
  }

  quietOnes(): RegionSet {
    return this.quiet.copy();
  }

  /** Removes those of the given regions that are still quiet, and returns them. Regions that were written to since
   * stay. */
  removeQuiet(regions: RegionSet): RegionSet {
    return this.quiet.deleteAll(regions);
  }
}
