// The regions of a stripe that no request may touch until they are reconciled. There may be a million of them. As range
// locks, each would be compared with all others; here a request checks only its own regions.

import { limits } from '../../model/limits.ts';
import { append } from '../../model/primitives/multimap.ts';
import { RegionSet } from '../block/region-set.ts';

export class ClosedRegions {
  /** Called when a request begins to wait. */
  onWait: () => void = () => {};
  private readonly closed = new RegionSet();
  /** The requests that wait, by the region that they wait for. */
  private readonly waiting = new Map<number, (() => void)[]>();

  /** Callers must not change it. */
  get regions(): RegionSet {
    return this.closed;
  }

  get isEmpty(): boolean {
    return this.closed.size === 0;
  }

  /** The one of these regions that has been waited for longest. Null: no request waits for any. */
  wanted(among: RegionSet): number | null {
    for (const region of this.waiting.keys()) if (among.has(region)) return region;
    return null;
  }

  close(regions: RegionSet): void {
    this.closed.addAll(regions);
  }

  open(region: number): void {
    this.closed.delete(region);
    this.resume(region);
  }

  openRange(first: number, end: number): void {
    this.closed.deleteRange(first, end);
    for (const region of [...this.waiting.keys()]) {
      if (region >= first && region < end) this.resume(region);
    }
  }

  /** The number of bytes at the start of the range that are open. */
  openBytes(offset: number, length: number): number {
    if (this.isEmpty) return length;
    const { regionBytes } = limits;
    const end = Math.ceil((offset + length) / regionBytes);
    const region = this.closed.next(Math.floor(offset / regionBytes), end);
    return region === null ? length : Math.max(0, region * regionBytes - offset);
  }

  openAll(regions: RegionSet): void {
    this.closed.deleteAll(regions);
    for (const region of [...this.waiting.keys()]) if (regions.has(region)) this.resume(region);
  }

  private resume(region: number): void {
    const waiting = this.waiting.get(region);
    if (waiting === undefined) return;
    this.waiting.delete(region);
    for (const resume of waiting) resume();
  }

  /** Calls `proceed` when all of the range is open, at once if it is. */
  pass(offset: number, length: number, proceed: () => void): void {
    const last = Math.floor((offset + length - 1) / limits.regionBytes);
    for (let region = Math.floor(offset / limits.regionBytes); region <= last; region += 1) {
      if (!this.closed.has(region)) continue;
      const again = () => this.pass(offset, length, proceed);
      append(this.waiting, region, again);
      return this.onWait();
    }
    proceed();
  }
}
