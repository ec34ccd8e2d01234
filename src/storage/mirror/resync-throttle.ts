// Throttles a resync in favour of guest I/O. After each region the resync pauses for n times as long as the region
// took, where n is the mean number of guest requests in flight meanwhile (Little's law: a mean of n in flight is n
// requests served in the time of one).
//
// So the resync gets one share in n + 1, however fast the devices are. It never pauses for an idle guest, yields to a
// busy one, and yields more where it slows the guest down. But it never gets less than a fifth, as in vSAN: until the
// replica is in sync, the next failure may take the last one.

import type { Clock } from '../../ports/clock.ts';

/** The minimum share of time for the resync, however busy the guest is. */
const minShare = 1 / 5;
/** A shorter pause is not worth a timer. */
const minPauseMs = 1;
/** A longer pause would mean that resync and guest both waited for an unreachable host, which says nothing about the
 * load of a device. */
const maxPauseMs = 5000;

/** The guests' requests to one disk. */
export class GuestLoad {
  private readonly clock: Clock;
  private inFlight = 0;
  private area = 0;
  private atMs = 0;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  began(): void {
    this.tick();
    this.inFlight += 1;
  }

  ended(): void {
    this.tick();
    this.inFlight -= 1;
  }

  /** Requests in flight, summed up over time in milliseconds. The mean of a time span is the growth of this total
   * divided by the length of the span. */
  total(): number {
    this.tick();
    return this.area;
  }

  private tick(): void {
    const now = this.clock.now();
    this.area += this.inFlight * (now - this.atMs);
    this.atMs = now;
  }
}

/** Throttles one resync, which copies one region after the other. */
export class ResyncThrottle {
  private readonly clock: Clock;
  private readonly load: GuestLoad;
  private pauseMs = 0;

  constructor(clock: Clock, load: GuestLoad) {
    this.clock = clock;
    this.load = load;
  }

  /** Calls `begin` when the next region is due. Call `copied` when the region is done. */
  next(begin: (copied: () => void) => void): void {
    if (this.pauseMs < minPauseMs) this.copy(begin);
    else this.clock.after(this.pauseMs, () => this.copy(begin));
  }

  private copy(begin: (copied: () => void) => void): void {
    const before = this.load.total();
    const beganAtMs = this.clock.now();
    begin(() => {
      const longestMs = (this.clock.now() - beganAtMs) * (1 / minShare - 1);
      // The growth of the total is the mean number in flight times the time that the region took.
      this.pauseMs = Math.min(maxPauseMs, longestMs, this.load.total() - before);
    });
  }
}
