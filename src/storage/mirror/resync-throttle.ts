// Sets how fast a disk's data is copied in the background while guests use the disk. It is copied region by region.
// After each region comes a pause of n times the time that the copy took, where n is the mean number of guest requests
// in flight meanwhile (Little's law: a mean of n in flight is n requests served in the time of one).
//
// So the copying has one share among n + 1, whatever the devices are able to do. With an idle guest it never pauses,
// with a busy one it yields, and where it slows the guest down, more is in flight and it yields more. But it never gets
// less than a fifth, as in vSAN: as long as the copy is not there, the next failure may take the last one.

import type { Clock } from '../../ports/clock.ts';

/** The least part of the time that the copying gets, however busy the guests are. */
const minShare = 1 / 5;
/** A shorter pause is not worth a timer. */
const minPauseMs = 1;
/** A longer pause would mean that the copy and the guests have waited for a host that was away, which does not say how
 * busy a device is. */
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

/** Paces one piece of work, which makes one copy after the other. */
export class ResyncThrottle {
  private readonly clock: Clock;
  private readonly load: GuestLoad;
  private pauseMs = 0;

  constructor(clock: Clock, load: GuestLoad) {
    this.clock = clock;
    this.load = load;
  }

  /** Begins a copy when it is time to; `copied` is to be called when it is done. */
  next(begin: (copied: () => void) => void): void {
    if (this.pauseMs < minPauseMs) this.copy(begin);
    else this.clock.after(this.pauseMs, () => this.copy(begin));
  }

  private copy(begin: (copied: () => void) => void): void {
    const before = this.load.total();
    const beganAtMs = this.clock.now();
    begin(() => {
      const longestMs = (this.clock.now() - beganAtMs) * (1 / minShare - 1);
      // The growth of the total is the mean number in flight times the time that the copy took.
      this.pauseMs = Math.min(maxPauseMs, longestMs, this.load.total() - before);
    });
  }
}
