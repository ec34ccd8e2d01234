// How busy guests keep each device and link, as the mean number and size of their requests in flight.

import type { Clock } from '../../../ports/clock.ts';
import { type GuestDemand, noGuests } from './repair-pace.ts';
import { type Resource, type Uses, wholeHost } from './resources.ts';

const sampleMs = 20;
/** The mean follows a rise at once, and a fall with this time constant. */
const decayMs = 300;
/** A mean of fewer requests is forgotten. */
const leastRequests = 1e-6;
/** A disk that has completed nothing for so long waits for a replica, and a repair takes nothing from it. */
const stuckMs = 5000;

type Demands = Map<Resource, GuestDemand>;

/** What is in flight in one direction, and its sums over the milliseconds. */
class Gauge {
  requests = 0;
  private bytes = 0;
  private area = 0;
  private byteArea = 0;
  private atMs = 0;

  change(nowMs: number, requests: number, bytes: number): void {
    this.area += this.requests * (nowMs - this.atMs);
    this.byteArea += this.bytes * (nowMs - this.atMs);
    this.atMs = nowMs;
    this.requests += requests;
    this.bytes += bytes;
  }

  take(nowMs: number): GuestDemand {
    this.change(nowMs, 0, 0);
    if (this.area === 0) return noGuests;
    const sums = { guestRequests: this.area, guestBytes: this.byteArea };
    this.area = 0;
    this.byteArea = 0;
    return sums;
  }
}

/** The guest's requests to one disk. A flush counts as a write. */
export class GuestLoad {
  private readonly clock: Clock;
  private readonly stripes: () => readonly Uses[];
  private readonly reads = new Gauge();
  private readonly writes = new Gauge();
  private movedAtMs = 0;

  /** `stripes`: what the requests to each stripe use now. */
  constructor(clock: Clock, stripes: () => readonly Uses[] = () => []) {
    this.clock = clock;
    this.stripes = stripes;
  }

  began(bytes = 0, isRead = false): void {
    const nowMs = this.clock.now();
    if (this.isIdle) this.movedAtMs = nowMs;
    (isRead ? this.reads : this.writes).change(nowMs, 1, bytes);
  }

  ended(bytes = 0, isRead = false): void {
    this.movedAtMs = this.clock.now();
    (isRead ? this.reads : this.writes).change(this.movedAtMs, -1, -bytes);
  }

  /** Adds what was in flight, summed up over the milliseconds since the last call. Stripes count as equally busy. */
  addTo(sums: Demands, nowMs: number): void {
    const [reads, writes] = [this.reads.take(nowMs), this.writes.take(nowMs)];
    const isStuck = !this.isIdle && nowMs - this.movedAtMs > stuckMs;
    if (isStuck || (reads === noGuests && writes === noGuests)) return;
    for (const demand of [reads, writes]) add(sums, wholeHost, demand, 1);
    const stripes = this.stripes();
    for (const uses of stripes) {
      for (const resource of uses.reads) add(sums, resource, reads, 1 / stripes.length);
      for (const resource of uses.writes) add(sums, resource, writes, 1 / stripes.length);
    }
  }

  private get isIdle(): boolean {
    return this.reads.requests + this.writes.requests === 0;
  }
}

function add(sums: Demands, resource: Resource, demand: GuestDemand, part: number): void {
  const before = sums.get(resource) ?? noGuests;
  sums.set(resource, {
    guestRequests: before.guestRequests + part * demand.guestRequests,
    guestBytes: before.guestBytes + part * demand.guestBytes,
  });
}

/** The requests to all open disks of a thread. */
export class GuestLoads {
  readonly disks = new Set<GuestLoad>();
  private readonly clock: Clock;
  private sampledAtMs: number;
  private smoothed: Demands = new Map();

  constructor(clock: Clock) {
    this.clock = clock;
    this.sampledAtMs = clock.now();
  }

  /** Leaves out idle resources. */
  means(): ReadonlyMap<Resource, GuestDemand> {
    const nowMs = this.clock.now();
    const elapsedMs = nowMs - this.sampledAtMs;
    if (elapsedMs < sampleMs) return this.smoothed;
    const sums: Demands = new Map();
    for (const disk of this.disks) disk.addTo(sums, nowMs);
    const before = this.smoothed;
    const decay = Math.exp(-elapsedMs / decayMs);
    this.sampledAtMs = nowMs;
    this.smoothed = new Map();
    for (const resource of new Set([...before.keys(), ...sums.keys()])) {
      const meanOf = (key: keyof GuestDemand): number =>
        Math.max(
          (sums.get(resource)?.[key] ?? 0) / elapsedMs,
          (before.get(resource)?.[key] ?? 0) * decay,
        );
      const mean = { guestRequests: meanOf('guestRequests'), guestBytes: meanOf('guestBytes') };
      if (mean.guestRequests >= leastRequests) this.smoothed.set(resource, mean);
    }
    return this.smoothed;
  }
}
