// One host's budget for the copies that restore or move replicas. It is a number of regions in flight, which all its
// disks share by weighted fair queueing: a disk weighs the more, the fewer in-sync replicas it has left.
//
// Copies that restore redundancy have a reserved share, as in vSAN and in Ceph's mClock: until the replica is in sync, the
// next failure may take the last one. All other work gives way to the guests. `repair-pace.ts` has the rules of both.
//
// A job is paced by its *bottleneck*: of the devices and links that it uses, the one that guests keep busiest. The jobs of
// one bottleneck share its pace, and do not hold up those of another.

import { limits } from '../../../model/limits.ts';
import { sum } from '../../../model/primitives/totals.ts';
import { type RepairPriority, repairShares } from '../../../model/settings/repair-priority.ts';
import type { Clock, Timer } from '../../../ports/clock.ts';
import type { MayBeRepair } from '../../block/messages.ts';
import { GuestLoads } from './guest-load.ts';
import { added, type Demand, noDemand, type RepairDemand } from './repair-demand.ts';
import {
  asBystanders,
  type GuestDemand,
  loadOf,
  type Pace,
  polite,
  politeRegions,
  politeShares,
  reservedPace,
  reservedRegions,
  unusedRegions,
} from './repair-pace.ts';
import { type Resource, type Uses, wholeHost } from './resources.ts';

/** Reserved copies pause at the end of each period. The threads of a host share a clock, and so pause together. */
const periodMs = 500;
/** A copy of a few pieces counts as this part of a region. */
const minCost = 1 / 4;
/** A shorter pause is not worth a timer. */
const minPauseMs = 1;
/** A copy that takes longer waits for an unreachable host, probably. Other disks no longer wait for it. */
const overdueMs = 1000;
/** The bottleneck of the jobs that share no busy device or link with a guest. */
const spare: Resource = 'spare';

/** `idle`: no guest of the host is busy. `elsewhere`: none on what the job writes to. */
type Neighbours = 'idle' | 'elsewhere' | 'busy';

/** Calls `begin` when a copy of so many bytes may begin. A job asks for one turn at a time. */
export type Turn = (bytes: number, begin: (ended: () => void) => void) => void;

export interface JobOptions {
  /** Once this is false the job is over, whether or not its copies end. */
  readonly isWanted: () => boolean;
  readonly inSyncReplicas: () => number;
  /** Whether the job restores lost redundancy now. Absent: it never does. */
  readonly isRestoring?: () => boolean;
  /** The devices and links of its next copy. Absent: it gives way to all guests of the host. */
  readonly uses?: () => Uses;
}

interface Job extends JobOptions {
  lane: 'reserved' | 'polite';
  /** As of its last request for a turn. */
  bottleneck: Resource;
  /** Virtual time of its next turn, which each lane counts by itself for each bottleneck. */
  due: number;
  waiting: { readonly cost: number; readonly begin: Parameters<Turn>[1] } | null;
  /** The cost of its copies in flight, overdue ones too. */
  running: number;
}

/** Part of the budget, taken by a copy or the pause after it. */
interface Hold {
  readonly job: Job;
  readonly cost: number;
  readonly isReserved: boolean;
  readonly bottleneck: Resource;
  untilMs: number;
}

export class RepairBudget {
  readonly guests: GuestLoads;
  /** The sum of the host's other threads. */
  others: RepairDemand = {};
  readonly #priority: () => RepairPriority;
  readonly #clock: Clock;
  #jobs: Job[] = [];
  #holds: Hold[] = [];
  readonly #virtualTime = {
    reserved: new Map<Resource, number>(),
    polite: new Map<Resource, number>(),
  };
  #timer: Timer | null = null;
  #isGranting = false;
  /** By bottleneck: the reserved regions in flight at which copies would be overdue. A longer queue on a link could evict replicas. */
  readonly #affordable = new Map<Resource, number>();

  constructor(clock: Clock, priority: () => RepairPriority = () => 'normal') {
    this.#priority = priority;
    this.#clock = clock;
    this.guests = new GuestLoads(clock);
  }

  demand(): RepairDemand {
    this.#prune();
    const resources = [...this.guests.means().keys(), ...this.#jobs.map((job) => job.bottleneck)];
    return Object.fromEntries([...new Set(resources)].map((one) => [one, this.#ownDemand(one)]));
  }

  /** Who would wait while the job's targets sync. */
  neighboursOf({ uses }: JobOptions): Neighbours {
    const isBusy = (resource: Resource): boolean => unusedRegions(this.#guestsOf(resource)) < 2;
    if (!isBusy(wholeHost)) return 'idle';
    return uses === undefined || uses().writes.some(isBusy) ? 'busy' : 'elsewhere';
  }

  /** What a job's requests tell the devices. A job that pauses needs more than its share in between. */
  flagsOf(job: JobOptions): MayBeRepair {
    if (!isRestoring(job)) return { isRepair: true };
    const { duty } = this.#reservedPace(this.#bottleneckOf(job));
    return { isRepair: true, sharePercent: Math.round(this.#percent(isLastCopy(job)) / duty) };
  }

  addJob(options: JobOptions): Turn {
    const job: Job = {
      ...options,
      lane: 'polite',
      bottleneck: spare,
      due: 0,
      waiting: null,
      running: 0,
    };
    this.#prune();
    this.#jobs.push(job);
    return (bytes, begin) => {
      const lane = isRestoring(job) ? 'reserved' : 'polite';
      const bottleneck = this.#bottleneckOf(job);
      const isSame = lane === job.lane && bottleneck === job.bottleneck;
      job.due = Math.max(isSame ? job.due : 0, this.#virtualTime[lane].get(bottleneck) ?? 0);
      job.lane = lane;
      job.bottleneck = bottleneck;
      job.waiting = { cost: Math.max(minCost, bytes / limits.regionBytes), begin };
      this.#grant();
    };
  }

  #percent(isLast: boolean): number {
    return repairShares[this.#priority()][isLast ? 'lastCopyPercent' : 'degradedPercent'];
  }

  /** Of all threads. */
  #guestsOf(resource: Resource): GuestDemand {
    if (resource === spare) return asBystanders(this.#guestsOf(wholeHost));
    return added({ ...noDemand, ...this.guests.means().get(resource) }, this.others[resource]);
  }

  #bottleneckOf({ uses }: JobOptions): Resource {
    if (uses === undefined) return wholeHost;
    const { reads, writes } = uses();
    const bystanders = this.#guestsOf(spare).guestRequests;
    let [bottleneck, most] = [spare, 0];
    for (const resource of [...reads, ...writes]) {
      const guests = this.#guestsOf(resource);
      if (guests.guestRequests > bystanders && loadOf(guests) > most)
        [bottleneck, most] = [resource, loadOf(guests)];
    }
    return bottleneck;
  }

  #ownDemand(resource: Resource): Demand {
    const jobs = this.#jobs.filter(({ bottleneck }) => bottleneck === resource);
    const restoring = jobs.filter(isRestoring);
    return {
      ...noDemand,
      ...this.guests.means().get(resource),
      weight: sum(jobs.map(weightOf)),
      restoringWeight: sum(restoring.map(weightOf)),
      lastCopies: restoring.filter(isLastCopy).length,
    };
  }

  /** This thread's part of the host's. */
  #politeRegions(bottleneck: Resource): number {
    const own = this.#ownDemand(bottleneck);
    const weight = own.weight - own.restoringWeight;
    const part = weight === 0 ? 1 : weight / added(own, this.others[bottleneck]).weight;
    return part * politeRegions(politeShares[this.#priority()], this.#guestsOf(bottleneck));
  }

  /** This thread's part of the host's. */
  #reservedPace(bottleneck: Resource): Pace {
    const own = this.#ownDemand(bottleneck);
    const all = added(own, this.others[bottleneck]);
    const guests = this.#guestsOf(bottleneck);
    const part = own.restoringWeight / Math.max(1, all.restoringWeight);
    const { regions, duty } = reservedPace(this.#percent(all.lastCopies > 0) / 100, guests);
    const safe = part * Math.max(reservedRegions.least, unusedRegions(guests));
    const affordable = Math.max(safe, this.#affordable.get(bottleneck) ?? 0);
    return { regions: Math.min(part * regions, affordable), duty };
  }

  /** In a lane: of one bottleneck, or of all. */
  #held(isReserved: boolean, bottleneck?: Resource): number {
    const counts = (hold: Hold): boolean =>
      hold.isReserved === isReserved && (bottleneck ?? hold.bottleneck) === hold.bottleneck;
    return sum(this.#holds.map((hold) => (counts(hold) ? hold.cost : 0)));
  }

  /** A loop, because copies may end at once: thousands of them in a row would need too much stack. */
  #grant(): void {
    if (this.#isGranting) return;
    this.#isGranting = true;
    const startedAtMs = this.#clock.now();
    try {
      for (let job = this.#nextJob(); job !== null; job = this.#nextJob()) this.#begin(job);
    } finally {
      this.#isGranting = false;
    }
    this.#timer?.cancel();
    this.#timer = null;
    const waiting = this.#jobs.filter((job) => job.waiting !== null);
    const nowMs = this.#clock.now();
    const times = this.#holds.map(({ untilMs }) => untilMs);
    if (waiting.some(isRestoring)) times.push(startedAtMs - (startedAtMs % periodMs) + periodMs);
    if (waiting.length === 0 || times.length === 0) return;
    const delayMs = Math.max(minPauseMs, Math.min(...times) - nowMs);
    this.#timer = this.#clock.after(delayMs, () => this.#grant());
  }

  /** The regions that a lane may have in flight on a bottleneck; 0 if no copy may begin there now. */
  #capacity(isReserved: boolean, bottleneck: Resource): number {
    const { regions, duty } = isReserved
      ? this.#reservedPace(bottleneck)
      : { regions: this.#politeRegions(bottleneck), duty: 1 };
    const capacity = Math.max(1, regions);
    const isPaused = this.#clock.now() % periodMs >= duty * periodMs;
    const isFull = this.#held(isReserved) >= (isReserved ? reservedRegions.most : polite.idle);
    return isPaused || isFull || this.#held(isReserved, bottleneck) >= capacity ? 0 : capacity;
  }

  /** Among bottlenecks, the one with the least in flight comes first. */
  #nextJob(): Job | null {
    this.#prune();
    const queues = new Map<string, { capacity: number; held: number; first: Job | null }>();
    for (const job of this.#jobs) {
      if (job.waiting === null) continue;
      const [isReserved, bottleneck] = [isRestoring(job), job.bottleneck];
      const key = `${isReserved} ${bottleneck}`;
      const queue = queues.get(key) ?? {
        capacity: this.#capacity(isReserved, bottleneck),
        held: this.#held(isReserved, bottleneck),
        first: null,
      };
      queues.set(key, queue);
      if (job.running < queue.capacity && job.due < (queue.first?.due ?? Infinity))
        queue.first = job;
    }
    const ready = [...queues.values()].filter(({ first }) => first !== null);
    return ready.sort((a, b) => a.held - b.held)[0]?.first ?? null;
  }

  #begin(job: Job): void {
    const { cost, begin } = job.waiting as NonNullable<Job['waiting']>;
    const beganMs = this.#clock.now();
    const isReserved = isRestoring(job);
    const { bottleneck } = job;
    const inFlight = this.#held(true, bottleneck) + cost;
    const hold: Hold = { job, cost, isReserved, bottleneck, untilMs: beganMs + overdueMs };
    this.#virtualTime[job.lane].set(bottleneck, job.due);
    job.due += cost / weightOf(job);
    job.waiting = null;
    job.running += cost;
    this.#holds.push(hold);
    begin(() => {
      const nowMs = this.#clock.now();
      const tookMs = nowMs - beganMs;
      const pauseMs = isReserved
        ? 0
        : Math.min(overdueMs, tookMs) * (1 / this.#politeRegions(bottleneck) - 1);
      if (isReserved) this.#affordable.set(bottleneck, inFlight * Math.min(2, overdueMs / tookMs));
      job.running -= cost;
      hold.untilMs = pauseMs < minPauseMs ? nowMs : nowMs + Math.min(pauseMs, 4 * overdueMs);
      if (!this.#holds.includes(hold)) this.#holds.push(hold);
      this.#grant();
    });
  }

  #prune(): void {
    const nowMs = this.#clock.now();
    this.#jobs = this.#jobs.filter((job) => job.isWanted());
    this.#holds = this.#holds.filter(({ job, untilMs }) => untilMs > nowMs && job.isWanted());
  }
}

function isRestoring(job: JobOptions): boolean {
  return job.isRestoring?.() === true;
}

function isLastCopy(job: JobOptions): boolean {
  return job.inSyncReplicas() <= 1;
}

/** The others still get a few turns, so that nothing takes their work for stalled. */
function weightOf(job: Job): number {
  return 16 ** Math.max(0, 3 - Math.max(1, job.inSyncReplicas()));
}
