// The regions that keep their write-intent bits on the device although the writer has cleared them, so that their next
// write needs no sync (DRBD's activity log). Once a region is written a second time within a short while, its extent of
// 16 MiB is held; regions that are written once, as by a copy, would gain nothing. After a crash each held region counts
// as written, so their number and their age are bounded.
//
// The log ages with the writer's messages that clear bits, which come about once a second while the disk is in use.

import { RegionSet } from '../../block/region-set.ts';

/** 16 GiB. */
const maxHeld = 16_384;
const regionsPerExtent = 16;
/** What a disk may keep when nothing is written to it: the journal of its file system, say. */
const maxHeldWhenIdle = 64;
const messagesPerPeriod = 30;

export class ActivityLog {
  readonly held = new RegionSet();
  /** The regions that were written in this period, and in the one before. */
  #current = new RegionSet();
  #previous = new RegionSet();
  #messages = 0;
  readonly #regions: number;

  /** `regions`: so many exist for certain. */
  constructor(regions: number) {
    this.#regions = regions;
  }

  /** `wasActive`: the region has been written since its bit was last cleared, or it was marked equal. */
  wrote(region: number, wasActive: boolean): void {
    const isAgain = !wasActive && (this.#current.has(region) || this.#previous.has(region));
    if (isAgain && !this.held.has(region) && this.held.size + regionsPerExtent <= maxHeld) {
      const first = region - (region % regionsPerExtent);
      this.held.addRange(first, Math.min(first + regionsPerExtent, this.#regions));
      this.held.add(region);
    }
    this.#current.add(region);
  }

  /** Call this for each of the writer's messages. Returns the regions that are no longer held. `isIdle`: hardly any
   * held region is active. */
  age(isIdle: boolean): RegionSet {
    if (isIdle && this.held.size > maxHeldWhenIdle) {
      const unused = this.held.without(this.#current).without(this.#previous);
      const isFew = this.held.size - unused.size <= maxHeldWhenIdle;
      return isFew ? this.held.deleteAll(unused) : this.releaseAll();
    }
    this.#messages += 1;
    if (this.#messages % messagesPerPeriod !== 0) return new RegionSet();
    this.#previous = this.#current;
    this.#current = new RegionSet();
    return this.held.deleteAll(this.held.without(this.#previous));
  }

  releaseAll(): RegionSet {
    return this.held.deleteAll(this.held);
  }
}
