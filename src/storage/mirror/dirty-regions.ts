// The dirty regions of a stripe, as its writer knows them: the replicas may differ there, or the data may not be
// durable on all of them. Regions that are being written are kept with their writes, quiet ones only as members of a
// set. Both are *active*. The rest is equal on the in-sync replicas, and dirty only because another replica has missed it.

import type { Clock } from '../../ports/clock.ts';
import { RegionSet } from '../block/region-set.ts';

interface Written {
  inFlight: number;
  lastWriteAtMs: number;
}

export class DirtyRegions {
  private readonly written = new Map<number, Written>();
  private readonly quiet = new RegionSet();
  /** May overlap the other two. */
  private readonly missed = new RegionSet();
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
    return !this.hasActive && this.missed.size === 0;
  }

  get hasActive(): boolean {
    return this.written.size > 0 || this.quiet.size > 0;
  }

  all(): RegionSet {
    const all = this.active();
    all.addAll(this.missed);
    return all;
  }

  active(): RegionSet {
    const active = this.quiet.copy();
    for (const region of this.written.keys()) active.add(region);
    return active;
  }

  /** The regions that have a write in flight. */
  inFlight(): RegionSet {
    const regions = new RegionSet();
    for (const [region, { inFlight }] of this.written) if (inFlight > 0) regions.add(region);
    return regions;
  }

  /** `active`: those of the regions in which the in-sync replicas may differ. */
  add(regions: RegionSet, active = regions): void {
    const wasEmpty = this.isEmpty;
    if (active !== regions) this.missed.addAll(regions.without(active));
    this.addQuiet(active);
    this.addedAtMs = this.clock.now();
    if (wasEmpty && !this.isEmpty) this.onFirst();
  }

  /** Makes all regions active again, because the in-sync set has grown or is all that is left of the layout. */
  reactivate(): void {
    if (this.missed.size > 0) this.addQuiet(this.missed.deleteAll(this.missed));
  }

  private addQuiet(regions: RegionSet): void {
    this.quiet.addAll(regions);
    for (const region of this.written.keys()) this.quiet.delete(region);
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
    const endWatch = this.observe((first, last) => {
      if (last >= from) lowest = Math.min(lowest, Math.max(first, from));
    });
    return () => {
      endWatch();
      return lowest;
    };
  }

  /** Calls `watcher` with the regions of each write that is in flight now, or begins before the returned function is called. */
  observe(watcher: (first: number, last: number) => void): () => void {
    for (const [region, { inFlight }] of this.written) if (inFlight > 0) watcher(region, region);
    this.watchers.add(watcher);
    return () => void this.watchers.delete(watcher);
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

  /** Returns those of the given regions that are still quiet, which stop being active. Regions that were written to since
   * stay as they are. `isEverywhere`: no replica has missed the regions, so they are no longer dirty either. */
  removeQuiet(regions: RegionSet, isEverywhere = true): RegionSet {
    const removed = this.quiet.deleteAll(regions);
    if (isEverywhere) this.missed.deleteAll(removed);
    else this.missed.addAll(removed);
    return removed;
  }
}
