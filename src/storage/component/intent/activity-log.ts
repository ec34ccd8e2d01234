// The regions that keep their write-intent bits on the device although the writer has cleared them, so that their next
// write needs no sync (DRBD's activity log). A region is held once it is written a second time within a short while;
// regions that are written once, as by a copy, would gain nothing. After a crash each held region counts as written, so
// their number and their age are bounded.
//
// The log ages with the writer's messages that clear bits, which come about once a second while the disk is in use.

import { RegionSet } from '../../block/region-set.ts';

/** 16 GiB. */
const maxHeld = 16_384;
/** What a disk may keep when nothing is written to it: the journal of its file system, say. */
const maxHeldWhenIdle = 64;
const messagesPerPeriod = 30;

export class ActivityLog {
  readonly held = new RegionSet();
  /** The regions that were written in this period, and in the one before. */
  #current = new RegionSet();
  #previous = new RegionSet();
  #messages = 0;

  /** `wasActive`: the region has been written since its bit was last cleared, or it was marked equal. */
  wrote(region: number, wasActive: boolean): void {
    const isAgain = !wasActive && (this.#current.has(region) || this.#previous.has(region));
    if (isAgain && this.held.size < maxHeld) this.held.add(region);
    this.#current.add(region);
  }

  /** Call this for each of the writer's messages. Returns the regions that are no longer held. `isIdle`: no held
   * region is active. */
  age(isIdle: boolean): RegionSet {
    if (isIdle && this.held.size > maxHeldWhenIdle) return this.releaseAll();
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
