// How busy guests keep their disks, as the mean number of their requests in flight.

import type { Clock } from '../../../ports/clock.ts';

const sampleMs = 20;
/** The mean follows a rise at once, and a fall with this time constant. */
const decayMs = 300;
/** A disk that has completed nothing for so long waits for a replica, and a repair takes nothing from it. */
const stuckMs = 5000;

/** The guest's requests to one disk. */
export class GuestLoad {
  private readonly clock: Clock;
  private inFlight = 0;
  private area = 0;
  private atMs = 0;
  private movedAtMs = 0;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  began(): void {
    this.tick();
    if (this.inFlight === 0) this.movedAtMs = this.atMs;
    this.inFlight += 1;
  }

  ended(): void {
    this.tick();
    this.movedAtMs = this.atMs;
    this.inFlight -= 1;
  }

  /** Requests in flight, summed up over the milliseconds since the last call. */
  take(): number {
    this.tick();
    const { area } = this;
    this.area = 0;
    return this.inFlight > 0 && this.atMs - this.movedAtMs > stuckMs ? 0 : area;
  }

  private tick(): void {
    const now = this.clock.now();
    this.area += this.inFlight * (now - this.atMs);
    this.atMs = now;
  }
}

/** The requests to all open disks of a thread. */
export class GuestLoads {
  readonly disks = new Set<GuestLoad>();
  private readonly clock: Clock;
  private sampledAtMs: number;
  private smoothed = 0;

  constructor(clock: Clock) {
    this.clock = clock;
    this.sampledAtMs = clock.now();
  }

  mean(): number {
    const elapsedMs = this.clock.now() - this.sampledAtMs;
    if (elapsedMs < sampleMs) return this.smoothed;
    let area = 0;
    for (const disk of this.disks) area += disk.take();
    this.sampledAtMs += elapsedMs;
    this.smoothed = Math.max(area / elapsedMs, this.smoothed * Math.exp(-elapsedMs / decayMs));
    return this.smoothed;
  }
}
