// How many regions a host copies at once beside its guests, and for which part of the time. Links and devices serve
// requests roughly in their order, so by Little's law each side gets their throughput in proportion to what it has in
// flight. The rules therefore need no measure of the hardware's speed.

import { limits } from '../../../model/limits.ts';
import type { RepairPriority } from '../../../model/settings/repair-priority.ts';

/** Regions in flight. `besideOthers`: beside guests that share only the processors with the copy. */
export const polite = {
  idle: 16,
  besideOneRequest: 1 / 2,
  besideOthers: 4,
  mostAsFloor: 8,
} as const;
/** The least that work which gives way gets of a busy device or link. */
export const politeShares = { low: 0.1, normal: 0.25, high: 0.4 } as const satisfies Record<
  RepairPriority,
  number
>;
/** The least keeps the source, the link and the target busy together. The most bounds the memory. */
export const reservedRegions = { least: 8, most: 64 } as const;
/** One each at the source, on the link and at the target. A guest's write waits behind all of them. */
const leastBesideGuests = 3;
/** What a guest's request costs beside its bytes, in regions. */
const requestCost = 1 / 16;

/** The means of what the guests of a host have in flight on a device or link. */
export interface GuestDemand {
  readonly guestRequests: number;
  readonly guestBytes: number;
}

export const noGuests: GuestDemand = { guestRequests: 0, guestBytes: 0 };

export interface Pace {
  readonly regions: number;
  /** The part of the time in which copies begin. */
  readonly duty: number;
}

/** How much a request weighs beside the first: one request leaves `besideOneRequest` regions. */
const steepness = polite.idle / polite.besideOneRequest - 1;

/** The regions in flight that the guests hardly notice. */
export function unusedRegions({ guestRequests }: GuestDemand): number {
  return polite.idle / (1 + steepness * guestRequests);
}

/** What all guests of the host count as for a copy that shares no busy device or link with them. */
export function asBystanders({ guestRequests }: GuestDemand): GuestDemand {
  const most = (polite.idle / polite.besideOthers - 1) / steepness;
  return { guestRequests: Math.min(guestRequests, most), guestBytes: 0 };
}

/** What the guests have in flight, in regions. */
export function loadOf({ guestRequests, guestBytes }: GuestDemand): number {
  return guestBytes / limits.regionBytes + guestRequests * requestCost;
}

/** For work that gives way to guests, down to `share` of the throughput. Less than one region means that each copy is
 * followed by a pause. A single copy keeps no device busy all the time, so it gets at least twice its share of the time. */
export function politeRegions(share: number, guests: GuestDemand): number {
  const load = loadOf(guests);
  const duty = share * Math.max(2, 1 + load);
  const floor = duty < 1 ? duty : (load * share) / (1 - share);
  return Math.max(unusedRegions(guests), Math.min(polite.mostAsFloor, floor));
}

/** For work that is to get `share` of the throughput. Beside a heavy load it has more in flight. Beside a light one even the
 * least would take nearly everything, so it leaves the guests a part of the time. */
export function reservedPace(share: number, guests: GuestDemand): Pace {
  const { least, most } = reservedRegions;
  const unused = unusedRegions(guests);
  if (Math.round(unused) >= least / 2) return { regions: Math.max(least, unused), duty: 1 };
  const load = loadOf(guests);
  const regions = Math.min(most, Math.max(leastBesideGuests, (load * share) / (1 - share)));
  return { regions, duty: Math.min(1, Math.max(unused / least, share * (1 + load / regions))) };
}
