// The regions that keep their write-intent bits on the device although the writer has cleared them, so that their next
// write needs no sync (DRBD's activity log). Once a region is written a second time within a short while, its extent of
// 16 MiB is held; regions that are written once, as by a copy, would gain nothing. After a crash each held region counts
// as written, so their number and their age are bounded. A stream has the rest of its extent held.
//
// The log ages with the writer's messages that clear bits, which come about once a second while the disk is in use.

import { limits } from '../../../model/limits.ts';
import { RegionSet } from '../../block/region-set.ts';

/** 64 GiB. If a guest writes to more than that in a period, nearly every flush waits for a mark anyway, and 16 GiB of
 * data are held for its hot spots. */
const maxHeld = { usually: 65_536, whenOutgrown: 16_384 };
const regionsPerExtent = 16;
/** An extent stays held as a whole if so many of its regions are written in a period. */
const minUsedOfExtent = 4;
/** What a disk may keep when nothing is written to it: the journal of its file system, say. */
const maxHeldWhenIdle = 64;
/** Bounds what is held ahead of streams while the writer sends no messages. */
const maxAhead = 1024;
const messagesPerPeriod = 30;

export class ActivityLog {
  readonly held = new RegionSet();
  /** The regions that a stream is about to write. They are held until the writer's next message. */
  readonly ahead = new RegionSet();
  /** The regions that were written in this period, and in the one before. */
  #current = new RegionSet();
  #previous = new RegionSet();
  #messages = 0;
  readonly #regions: number;

  /** `regions`: so many exist for certain. */
  constructor(regions: number) {
    this.#regions = regions;
  }

  get isHolding(): boolean {
    return this.all.some(({ size }) => size > 0);
  }

  /** All that is held, for whatever reason. */
  get all(): RegionSet[] {
    return [this.held, this.ahead];
  }

  /** `wasActive`: the region has been written since its bit was last cleared, or it was marked equal. */
  wrote(region: number, wasActive: boolean, length: number): void {
    const { held } = this;
    const isAgain = !wasActive && (this.#current.has(region) || this.#previous.has(region));
    if (isAgain && !held.has(region) && held.size + regionsPerExtent <= this.#limit) {
      held.addRange(...this.#extentOf(region));
      held.add(region);
    }
    if (length > limits.regionBytes / 16) this.#holdAhead(region);
    this.#current.add(region);
  }

  /** The bits reach the device with that of this region, so a stream waits for one sync in each extent. */
  #holdAhead(region: number): void {
    const { ahead } = this;
    if (ahead.delete(region) || ahead.size >= maxAhead || !this.#current.has(region - 1)) return;
    const [, end] = this.#extentOf(region);
    if (region + 1 < end) ahead.addRange(region + 1, end);
  }

  /** Call this for each of the writer's messages. Returns the regions that are no longer held. */
  age(active: RegionSet): RegionSet {
    this.#messages += 1;
    const isEndOfPeriod = this.#messages % messagesPerPeriod === 0;
    const released = this.#ageHeld(active, isEndOfPeriod);
    released.addAll(this.ahead.deleteAll(this.ahead));
    return released;
  }

  releaseAll(): RegionSet {
    const released = this.held.deleteAll(this.held);
    released.addAll(this.ahead.deleteAll(this.ahead));
    return released;
  }

  get #limit(): number {
    const isOutgrown = Math.max(this.#current.size, this.#previous.size) > maxHeld.usually;
    return isOutgrown ? maxHeld.whenOutgrown : maxHeld.usually;
  }

  #ageHeld(active: RegionSet, isEndOfPeriod: boolean): RegionSet {
    const { held } = this;
    if (isEndOfPeriod) [this.#previous, this.#current] = [this.#current, new RegionSet()];
    // A few regions may stay active for good, because they are unsettled or a message was lost.
    if (held.size > maxHeldWhenIdle && held.without(active).size >= held.size * 0.99) {
      const unused = held.without(this.#current).without(this.#previous);
      return held.deleteAll(held.size - unused.size <= maxHeldWhenIdle ? unused : held);
    }
    if (held.size > this.#limit) return held.deleteAll(held);
    if (!isEndOfPeriod) return new RegionSet();
    const unused = held.without(this.#previous);
    for (const index of held.pages(regionsPerExtent)) {
      const extent = this.#extentOf(index * regionsPerExtent);
      if ([...this.#previous.within(...extent)].length >= minUsedOfExtent)
        unused.deleteRange(...extent);
    }
    return held.deleteAll(unused);
  }

  #extentOf(region: number): [first: number, end: number] {
    const first = region - (region % regionsPerExtent);
    return [first, Math.min(first + regionsPerExtent, this.#regions)];
  }
}
