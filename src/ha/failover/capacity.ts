// The capacity of the targets as the failover machine counts it: their free memory, less the starts that it has ordered
// there and that are not reported yet, and how many starts each target is working on.

import type { HostId } from '../../model/ids.ts';
import { formatSize } from '../../model/quantities.ts';
import { unmetRequirement, unmetText } from '../../model/vm/capabilities.ts';
import { choose, fits, type Preferences, type Target } from '../placement/placement.ts';
import type { Candidate } from './candidate.ts';
import type { Entry } from './entry.ts';
import type { StartThrottle } from './start-throttle.ts';

export interface HostCapacity extends Target {
  freeMemoryBytes: number;
  startsInFlight: number;
  readonly startsAtOnce: number;
  /** The part of its free memory that VMs earlier in the restart order are about to need. */
  reservedBytes: number;
}

export function capacitiesOf(
  targets: readonly Target[],
  entries: Iterable<Entry>,
  throttle: Pick<StartThrottle, 'startsAtOnce'>,
): HostCapacity[] {
  const capacities = targets.map((target) => {
    const startsAtOnce = throttle.startsAtOnce(target.host);
    return { ...target, startsInFlight: 0, startsAtOnce, reservedBytes: 0 };
  });
  for (const { target, stage, presence, candidate } of entries) {
    if (target === null) continue;
    const capacity = capacities.find(({ host }) => host === target);
    if (capacity === undefined) continue;
    if (stage.name === 'starting') capacity.startsInFlight += 1;
    if (presence.isMissing) capacity.freeMemoryBytes -= candidate.memoryBytes; // otherwise the host counts it itself
  }
  return capacities;
}

/** True if the VM fits, and the host has more free memory than when it last could not take the VM. */
export function isWorthTrying(entry: Entry, capacity: HostCapacity): boolean {
  const triedWithBytes = entry.placement.tried.get(capacity.host);
  const hasMore = triedWithBytes === undefined || capacity.freeMemoryBytes > triedWithBytes;
  return fits(entry.candidate, capacity) && hasMore;
}

/** Reserves capacity for VMs that cannot be placed yet, against VMs that rank after them. Their targets are not known
 * yet, so the reservation is made on every host where they fit. VMs must be passed in restart order. After a large
 * failure there are thousands of them, so those with the same needs are counted together. */
export class CapacityReservations {
  readonly #capacities: readonly HostCapacity[];
  #rank = Number.NEGATIVE_INFINITY;
  readonly #needs = new Map<string, { readonly need: Candidate; bytes: number }>();

  constructor(capacities: readonly HostCapacity[]) {
    this.#capacities = capacities;
  }

  /** Begins this VM's turn. Capacity that was reserved for VMs of smaller ranks is not available to it. */
  advanceTo({ rank }: Entry): void {
    if (rank === this.#rank) return;
    this.#rank = rank;
    for (const { need, bytes } of this.#needs.values()) {
      for (const host of this.#capacities) if (fits(need, host)) host.reservedBytes += bytes;
    }
    this.#needs.clear();
  }

  reserve({ candidate }: Entry): void {
    const { memoryBytes, cpus, affinity, requires } = candidate;
    const hosts = affinity?.required === true ? affinity.hosts.join() : '';
    const key = `${memoryBytes} ${cpus} ${hosts} ${JSON.stringify(requires)}`;
    const same = this.#needs.get(key);
    if (same === undefined) this.#needs.set(key, { need: candidate, bytes: memoryBytes });
    else same.bytes += memoryBytes;
  }
}

/** True if the host is at its limit of concurrent starts, or its free memory is reserved for other VMs. */
export function isBusy(host: HostCapacity, { candidate }: Entry): boolean {
  const isAtLimit = host.startsInFlight >= host.startsAtOnce;
  return isAtLimit || candidate.memoryBytes > host.freeMemoryBytes - host.reservedBytes;
}

/** Takes capacity for the VM on the best of these hosts and returns that host; null if all are busy. */
export function takeCapacity(
  entry: Entry,
  able: readonly HostCapacity[],
  preferences: Omit<Preferences, 'prefer' | 'affinity'>,
): HostId | null {
  const free = able.filter((host) => !isBusy(host, entry));
  const { prefer, affinity, memoryBytes } = entry.candidate;
  const chosen = choose(free, { prefer, affinity, ...preferences });
  const capacity = free.find(({ host }) => host === chosen);
  if (capacity === undefined) return null;
  capacity.startsInFlight += 1;
  capacity.freeMemoryBytes -= memoryBytes;
  return capacity.host;
}

/** Records that the VM fits on none of these hosts now, and returns why. A host that lacks a requirement, such as a
 * bridge, is not recorded, so that it is tried as soon as it meets it. */
export function recordNoCapacity(entry: Entry, capacities: readonly HostCapacity[]): string {
  const { memoryBytes, cpus, affinity, requires } = entry.candidate;
  const isSuited = ({ offer }: HostCapacity): boolean => unmetRequirement(requires, offer) === null;
  for (const { host, freeMemoryBytes } of capacities.filter(isSuited)) {
    entry.placement.tried.set(host, freeMemoryBytes);
  }
  const only = affinity?.required === true ? affinity.hosts : null;
  const allowed = capacities.filter(({ host }) => only?.includes(host) ?? true);
  const unmet = unmetText(requires, allowed);
  if (unmet !== null && !allowed.some(isSuited)) return unmet;
  const need = `${formatSize(memoryBytes)} of free memory and ${cpus} ${cpus === 1 ? 'CPU' : 'CPUs'}`;
  if (unmet !== null) return `${unmet}, and no other host that reaches its objects has ${need}`;
  if (only === null) return `no host that reaches its objects has ${need}`;
  return `its affinity allows only ${only.join(', ')}, and none that reaches its objects has ${need}`;
}
