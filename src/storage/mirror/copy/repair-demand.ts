// What the threads of a host tell each other about their guests and their copies, so that they can share one budget.

import { type GuestDemand, noGuests } from './repair-pace.ts';
import type { Resource } from './resources.ts';

/** The guests of one resource, and the jobs whose bottleneck it is. */
export interface Demand extends GuestDemand {
  /** The total weight of the jobs, and of those that restore redundancy. */
  readonly weight: number;
  readonly restoringWeight: number;
  readonly lastCopies: number;
}

/** Leaves out the resources that nobody uses. */
export type RepairDemand = Readonly<Record<Resource, Demand>>;

export const noDemand: Demand = { ...noGuests, weight: 0, restoringWeight: 0, lastCopies: 0 };

export function added(one: Demand, other: Demand = noDemand): Demand {
  return {
    guestRequests: one.guestRequests + other.guestRequests,
    guestBytes: one.guestBytes + other.guestBytes,
    weight: one.weight + other.weight,
    restoringWeight: one.restoringWeight + other.restoringWeight,
    lastCopies: one.lastCopies + other.lastCopies,
  };
}

export function sumOfDemands(threads: readonly RepairDemand[]): RepairDemand {
  const total: Record<Resource, Demand> = {};
  for (const thread of threads)
    for (const [resource, demand] of Object.entries(thread))
      total[resource] = added(demand, total[resource]);
  return total;
}
