// How busy guests keep their disks, as the mean number and size of their requests in flight.

import type { Clock } from '../../../ports/clock.ts';
import type { GuestDemand } from './repair-pace.ts';

const sampleMs = 20;
/** The mean follows a rise at once, and a fall with this time constant. */
const decayMs = 300;
/** A disk that has completed nothing for so long waits for a replica, and a repair takes nothing from it. */
const stuckMs = 5000;
const idle: GuestDemand = { guestRequests: 0, guestBytes: 0 };

/** The guest's requests to one disk. */
export class GuestLoad {
  private readonly clock: Clock;
  private inFlight = 0;
  private area = 0;
  private bytes = 0;
  private byteArea = 0;
  private atMs = 0;
  private movedAtMs = 0;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  began(bytes = 0): void {
    this.tick();
    if (this.inFlight === 0) this.movedAtMs = this.atMs;
    this.inFlight += 1;
    this.bytes += bytes;
  }

  ended(bytes = 0): void {
    this.tick();
    this.movedAtMs = this.atMs;
    this.inFlight -= 1;
    this.bytes -= bytes;
  }

  /** What is in flight, summed up over the milliseconds since the last call. */
  take(): GuestDemand {
    this.tick();
    const sums = { guestRequests: this.area, guestBytes: this.byteArea };
    this.area = 0;
    this.byteArea = 0;
    return this.inFlight > 0 && this.atMs - this.movedAtMs > stuckMs ? idle : sums;
  }

  private tick(): void {
    const now = this.clock.now();
    this.area += this.inFlight * (now - this.atMs);
    this.byteArea += this.bytes * (now - this.atMs);
    this.atMs = now;
  }
}

/** The requests to all open disks of a thread. */
export class GuestLoads {
  readonly disks = new Set<GuestLoad>();
  private readonly clock: Clock;
  private sampledAtMs: number;
  private smoothed = idle;

  constructor(clock: Clock) {
    this.clock = clock;
    this.sampledAtMs = clock.now();
  }

  mean(): GuestDemand {
    const elapsedMs = this.clock.now() - this.sampledAtMs;
    if (elapsedMs < sampleMs) return this.smoothed;
    const sums = [...this.disks].map((disk) => disk.take());
    const meanOf = (key: keyof GuestDemand): number =>
      Math.max(
        sums.reduce((total, one) => total + one[key], 0) / elapsedMs,
        this.smoothed[key] * Math.exp(-elapsedMs / decayMs),
      );
    this.sampledAtMs += elapsedMs;
    this.smoothed = { guestRequests: meanOf('guestRequests'), guestBytes: meanOf('guestBytes') };
    return this.smoothed;
  }
}
