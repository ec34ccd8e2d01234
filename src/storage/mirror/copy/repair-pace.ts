// How many regions a host copies at once beside its guests, and for which part of the time. Links and devices serve
// requests roughly in their order, so by Little's law each side gets their throughput in proportion to what it has in
// flight. The rules therefore need no measure of the hardware's speed.

import { limits } from '../../../model/limits.ts';

const polite = { idle: 16, besideOneRequest: 1 / 2, least: 1 / 5 };
/** The least keeps the source, the link and the target busy together. The most bounds the memory. */
export const reservedRegions = { least: 8, most: 64 } as const;
/** One each at the source, on the link and at the target. A guest's write waits behind all of them. */
const leastBesideGuests = 3;
/** What a guest's request costs beside its bytes, in regions. */
const requestCost = 1 / 16;

/** The means of what the guests of a host have in flight. */
export interface GuestDemand {
  readonly guestRequests: number;
  readonly guestBytes: number;
}

export interface Pace {
  readonly regions: number;
  /** The part of the time in which copies begin. */
  readonly duty: number;
}

/** For work that gives way to guests. Less than one region means that each copy is followed by a pause. */
export function politeRegions({ guestRequests }: GuestDemand): number {
  const { idle, besideOneRequest, least } = polite;
  return Math.max(least, idle / (1 + (idle / besideOneRequest - 1) * guestRequests));
}

/** For work that is to get `share` of the throughput. Beside a heavy load it has more in flight. Beside a light one even the
 * least would take nearly everything, so it leaves the guests a part of the time. */
export function reservedPace(share: number, guests: GuestDemand): Pace {
  const { least, most } = reservedRegions;
  const unused = politeRegions(guests);
  if (unused >= least / 2) return { regions: Math.max(least, unused), duty: 1 };
  const load = guests.guestBytes / limits.regionBytes + guests.guestRequests * requestCost;
  const regions = Math.min(most, Math.max(leastBesideGuests, (load * share) / (1 - share)));
  return { regions, duty: Math.min(1, Math.max(unused / least, share * (1 + load / regions))) };
}
