// One host's budget for the copies that restore or move replicas. It is a number of regions in flight, which all its
// disks share by weighted fair queueing: a disk weighs the more, the fewer in-sync replicas it has left.
//
// Copies that restore redundancy have a reserved share, as in vSAN and in Ceph's mClock: until the replica is in sync, the
// next failure may take the last one. All other work gives way to the guests. `repair-pace.ts` has the rules of both.

import { limits } from '../../../model/limits.ts';
import { sum } from '../../../model/primitives/totals.ts';
import { type RepairPriority, repairShares } from '../../../model/settings/repair-priority.ts';
import type { Clock, Timer } from '../../../ports/clock.ts';
import type { MayBeRepair } from '../../block/messages.ts';
import { GuestLoads } from './guest-load.ts';
import {
  type GuestDemand,
  type Pace,
  politeRegions,
  reservedPace,
  reservedRegions,
} from './repair-pace.ts';

/** Reserved copies pause at the end of each period. The threads of a host share a clock, and so pause together. */
const periodMs = 500;
/** A copy of a few pieces counts as this part of a region. */
const minCost = 1 / 4;
/** A shorter pause is not worth a timer. */
const minPauseMs = 1;
/** A copy that takes longer waits for an unreachable host, probably. Other disks no longer wait for it. */
const overdueMs = 1000;

/** What one thread of the host asks of the budget. */
export interface RepairDemand extends GuestDemand {
  /** The total weight of its jobs, and of those that restore redundancy. */
  readonly weight: number;
  readonly restoringWeight: number;
  readonly lastCopies: number;
}

/** Calls `begin` when a copy of so many bytes may begin. A job asks for one turn at a time. */
export type Turn = (bytes: number, begin: (ended: () => void) => void) => void;

export interface JobOptions {
  /** Once this is false the job is over, whether or not its copies end. */
  readonly isWanted: () => boolean;
  readonly inSyncReplicas: () => number;
  /** Whether the job restores lost redundancy now. Absent: it never does. */
  readonly isRestoring?: () => boolean;
}

interface Job extends JobOptions {
  lane: 'reserved' | 'polite';
  /** Virtual time of its next turn, which each lane counts by itself. */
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
  untilMs: number;
}

export class RepairBudget {
  readonly guests: GuestLoads;
  /** The sum of the host's other threads. */
  others = sumOfDemands([]);
  readonly #priority: () => RepairPriority;
  readonly #clock: Clock;
  #jobs: Job[] = [];
  #holds: Hold[] = [];
  readonly #virtualTime = { reserved: 0, polite: 0 };
  #timer: Timer | null = null;
  #isGranting = false;
  /** The reserved regions in flight at which copies would be overdue. A longer queue on a link could evict replicas. */
  #affordable = 0;

  constructor(clock: Clock, priority: () => RepairPriority = () => 'normal') {
    this.#priority = priority;
    this.#clock = clock;
    this.guests = new GuestLoads(clock);
  }

  demand(): RepairDemand {
    this.#prune();
    const restoring = this.#jobs.filter(isRestoring);
    const { guestRequests, guestBytes } = this.guests.mean();
    return {
      guestRequests,
      guestBytes,
      weight: sum(this.#jobs.map(weightOf)),
      restoringWeight: sum(restoring.map(weightOf)),
      lastCopies: restoring.filter(isLastCopy).length,
    };
  }

  /** Whether guests are so busy that work without a reserved share copies one region at a time, at most. */
  get isYielding(): boolean {
    return politeRegions(sumOfDemands([this.demand(), this.others])) < 2;
  }

  /** What a job's requests tell the devices. A job that pauses needs more than its share in between. */
  flagsOf(job: JobOptions): MayBeRepair {
    if (!isRestoring(job)) return { isRepair: true };
    const sharePercent = Math.round(this.#percent(isLastCopy(job)) / this.#reservedPace().duty);
    return { isRepair: true, sharePercent };
  }

  addJob(options: JobOptions): Turn {
    const job: Job = { ...options, lane: 'polite', due: 0, waiting: null, running: 0 };
    this.#prune();
    this.#jobs.push(job);
    return (bytes, begin) => {
      const lane = isRestoring(job) ? 'reserved' : 'polite';
      job.due = Math.max(lane === job.lane ? job.due : 0, this.#virtualTime[lane]);
      job.lane = lane;
      job.waiting = { cost: Math.max(minCost, bytes / limits.regionBytes), begin };
      this.#grant();
    };
  }

  #percent(isLast: boolean): number {
    return repairShares[this.#priority()][isLast ? 'lastCopyPercent' : 'degradedPercent'];
  }

  /** This thread's part of the host's. */
  #politeRegions(): number {
    const own = this.demand();
    const all = sumOfDemands([own, this.others]);
    const weight = own.weight - own.restoringWeight;
    return (weight === 0 ? 1 : weight / all.weight) * politeRegions(all);
  }

  /** This thread's part of the host's. */
  #reservedPace(): Pace {
    const own = this.demand();
    const all = sumOfDemands([own, this.others]);
    const part = own.restoringWeight / Math.max(1, all.restoringWeight);
    const { regions, duty } = reservedPace(this.#percent(all.lastCopies > 0) / 100, all);
    const safe = part * Math.max(reservedRegions.least, politeRegions(all));
    return { regions: Math.min(part * regions, Math.max(safe, this.#affordable)), duty };
  }

  #held(isReserved: boolean): number {
    return sum(this.#holds.map((hold) => (hold.isReserved === isReserved ? hold.cost : 0)));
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

  /** The regions that a lane may have in flight; 0 if no copy may begin in it now. */
  #capacity(isReserved: boolean): number {
    const { regions, duty } = isReserved
      ? this.#reservedPace()
      : { regions: this.#politeRegions(), duty: 1 };
    const capacity = Math.max(1, regions);
    const isPaused = this.#clock.now() % periodMs >= duty * periodMs;
    return isPaused || this.#held(isReserved) >= capacity ? 0 : capacity;
  }

  #nextJob(): Job | null {
    this.#prune();
    let reserved: number | undefined;
    let polite: number | undefined;
    let next: Job | null = null;
    for (const job of this.#jobs) {
      if (job.waiting === null) continue;
      const capacity = isRestoring(job)
        ? (reserved ??= this.#capacity(true))
        : (polite ??= this.#capacity(false));
      if (job.running >= capacity) continue;
      if (next === null || job.due < next.due) next = job;
    }
    return next;
  }

  #begin(job: Job): void {
    const { cost, begin } = job.waiting as NonNullable<Job['waiting']>;
    const beganMs = this.#clock.now();
    const isReserved = isRestoring(job);
    const inFlight = this.#held(true) + cost;
    const hold: Hold = { job, cost, isReserved, untilMs: beganMs + overdueMs };
    this.#virtualTime[job.lane] = job.due;
    job.due += cost / weightOf(job);
    job.waiting = null;
    job.running += cost;
    this.#holds.push(hold);
    begin(() => {
      const nowMs = this.#clock.now();
      const tookMs = nowMs - beganMs;
      const pauseMs = isReserved
        ? 0
        : Math.min(overdueMs, tookMs) * (1 / this.#politeRegions() - 1);
      if (isReserved) this.#affordable = inFlight * Math.min(2, overdueMs / tookMs);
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

export function sumOfDemands(all: readonly RepairDemand[]): RepairDemand {
  const total = (key: keyof RepairDemand): number =>
    all.reduce((before, one) => before + one[key], 0);
  return {
    weight: total('weight'),
    restoringWeight: total('restoringWeight'),
    lastCopies: total('lastCopies'),
    guestRequests: total('guestRequests'),
    guestBytes: total('guestBytes'),
  };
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
