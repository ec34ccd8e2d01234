// One host's budget for the copies that restore or move replicas. It is a number of regions in flight, which all its
// disks share by weighted fair queueing: a disk weighs the more, the fewer in-sync replicas it has left.
//
// Guests come first. The budget shrinks with the mean number of their requests in flight, from 16 regions while they are
// idle to half a region beside one request. Less than one means that each copy is followed by a pause, so the share of
// time is the same however fast the devices are. It is never less than a fifth, as in vSAN: until the replica is in
// sync, the next failure may take the last one.

import { limits } from '../../../model/limits.ts';
import type { Clock, Timer } from '../../../ports/clock.ts';
import { GuestLoads } from './guest-load.ts';

const regions = { idle: 16, besideOneRequest: 1 / 2, least: 1 / 5 };
/** A copy of a few pieces counts as this part of a region. */
const minCost = 1 / 4;
/** A shorter pause is not worth a timer. */
const minPauseMs = 1;
/** A copy that takes longer waits for an unreachable host, probably. Other disks no longer wait for it. */
const overdueMs = 1000;

/** What one thread of the host asks of the budget. */
export interface RepairDemand {
  /** The total weight of its jobs. */
  readonly weight: number;
  readonly guestRequests: number;
}

const noDemand: RepairDemand = { weight: 0, guestRequests: 0 };

/** Calls `begin` when a copy of so many bytes may begin. A job asks for one turn at a time. */
export type Turn = (bytes: number, begin: (ended: () => void) => void) => void;

export interface JobOptions {
  /** Once this is false the job is over, whether or not its copies end. */
  readonly isWanted: () => boolean;
  readonly inSyncReplicas: () => number;
}

interface Job extends JobOptions {
  /** Virtual time of its next turn. */
  due: number;
  waiting: { readonly cost: number; readonly begin: Parameters<Turn>[1] } | null;
  /** The cost of its copies in flight, overdue ones too. */
  running: number;
}

/** Part of the budget, taken by a copy or the pause after it. */
interface Hold {
  readonly job: Job;
  readonly cost: number;
  untilMs: number;
}

export class RepairBudget {
  readonly guests: GuestLoads;
  /** The sum of the host's other threads. */
  others = noDemand;
  readonly #clock: Clock;
  #jobs: Job[] = [];
  #holds: Hold[] = [];
  #virtualTime = 0;
  #timer: Timer | null = null;
  #isGranting = false;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.guests = new GuestLoads(clock);
  }

  demand(): RepairDemand {
    this.#prune();
    const weight = this.#jobs.reduce((sum, job) => sum + weightOf(job), 0);
    return { weight, guestRequests: this.guests.mean() };
  }

  /** Whether guests are so busy that one region at a time is copied, at most. */
  get isYielding(): boolean {
    return regionsBeside(this.guests.mean() + this.others.guestRequests) < 2;
  }

  addJob(options: JobOptions): Turn {
    const job: Job = { ...options, due: 0, waiting: null, running: 0 };
    this.#prune();
    this.#jobs.push(job);
    return (bytes, begin) => {
      job.due = Math.max(job.due, this.#virtualTime);
      job.waiting = { cost: Math.max(minCost, bytes / limits.regionBytes), begin };
      this.#grant();
    };
  }

  /** This thread's part of the budget, in regions. */
  #share(): number {
    const { weight, guestRequests } = this.demand();
    const part = weight === 0 ? 1 : weight / (weight + this.others.weight);
    return part * regionsBeside(guestRequests + this.others.guestRequests);
  }

  /** A loop, because copies may end at once: thousands of them in a row would need too much stack. */
  #grant(): void {
    if (this.#isGranting) return;
    this.#isGranting = true;
    try {
      for (let job = this.#nextJob(); job !== null; job = this.#nextJob()) this.#begin(job);
    } finally {
      this.#isGranting = false;
    }
    this.#timer?.cancel();
    this.#timer = null;
    if (this.#holds.length === 0 || this.#jobs.every(({ waiting }) => waiting === null)) return;
    const atMs = Math.min(...this.#holds.map(({ untilMs }) => untilMs));
    const delayMs = Math.max(minPauseMs, atMs - this.#clock.now());
    this.#timer = this.#clock.after(delayMs, () => this.#grant());
  }

  #nextJob(): Job | null {
    const capacity = Math.max(1, this.#share());
    if (this.#holds.reduce((sum, { cost }) => sum + cost, 0) >= capacity) return null;
    let next: Job | null = null;
    for (const job of this.#jobs) {
      if (job.waiting === null || job.running >= capacity) continue;
      if (next === null || job.due < next.due) next = job;
    }
    return next;
  }

  #begin(job: Job): void {
    const { cost, begin } = job.waiting as NonNullable<Job['waiting']>;
    const beganMs = this.#clock.now();
    const hold: Hold = { job, cost, untilMs: beganMs + overdueMs };
    this.#virtualTime = job.due;
    job.due += cost / weightOf(job);
    job.waiting = null;
    job.running += cost;
    this.#holds.push(hold);
    begin(() => {
      const nowMs = this.#clock.now();
      const pauseMs = Math.min(overdueMs, nowMs - beganMs) * (1 / this.#share() - 1);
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
  const sum = (key: keyof RepairDemand) => all.reduce((total, one) => total + one[key], 0);
  return { weight: sum('weight'), guestRequests: sum('guestRequests') };
}

function regionsBeside(guestRequests: number): number {
  const { idle, besideOneRequest, least } = regions;
  return Math.max(least, idle / (1 + (idle / besideOneRequest - 1) * guestRequests));
}

/** The others still get a few turns, so that nothing takes their work for stalled. */
function weightOf(job: Job): number {
  return 16 ** Math.max(0, 3 - Math.max(1, job.inSyncReplicas()));
}
