// The capacity of the targets as the failover machine counts it: what they report, less the starts that it has ordered
// there and that they do not list yet, and how many starts each target is working on.

import { footprintOf, take, totalBytes } from '../../model/ha/footprint.ts';
import { haLimits } from '../limits.ts';
import { fits, type Target } from '../placement/placement.ts';
import type { Entry } from './entry.ts';
import type { StartThrottle } from './start-throttle.ts';

/** How soon a host that did not reach a VM's objects is asked again for the first time. */
const firstUnreachedPollMs = 250;

export interface HostCapacity extends Target {
  usedCpus: number;
  /** How many more starts the throttle allows now. */
  freeStarts: number;
}

export function capacitiesOf(
  targets: readonly Target[],
  entries: readonly Entry[],
  throttle: Pick<StartThrottle, 'startsAtOnce'>,
): HostCapacity[] {
  const capacities = targets.map((it) => ({ ...it, freeStarts: throttle.startsAtOnce(it.host) }));
  for (const { stage } of entries) {
    if (stage.name !== 'starting') continue;
    const capacity = capacities.find(({ host }) => host === stage.target);
    if (capacity !== undefined) capacity.freeStarts -= 1;
  }
  for (const [entry, capacity] of unlistedStarts(entries, capacities))
    takeCapacity(entry, capacity);
  return capacities;
}

/** The VMs that were ordered to start and that their targets do not count yet, with these targets. */
function* unlistedStarts(
  entries: Iterable<Entry>,
  capacities: readonly HostCapacity[],
): Iterable<readonly [Entry, HostCapacity]> {
  for (const entry of entries) {
    const { target } = entry;
    if (target === null || !entry.presence.isMissing) continue;
    const capacity = capacities.find(({ host }) => host === target);
    // The target's list may be newer than the last comparison.
    if (capacity?.running.every(({ vm }) => vm !== entry.vm) === true) yield [entry, capacity];
  }
}

export function takeCapacity({ candidate }: Entry, capacity: HostCapacity): void {
  take(capacity, footprintOf([candidate], capacity.offer));
  capacity.usedCpus += candidate.cpus;
}

/** True if the host has refused the VM or did not reach its objects, and nothing has changed there since. */
export function isRuledOut({ placement }: Entry, capacity: HostCapacity): boolean {
  const { tried, unreached } = placement;
  if (tried.size + unreached.size === 0) return false;
  const { host, reachableHosts } = capacity;
  const triedWithBytes = tried.get(host) ?? Number.NEGATIVE_INFINITY;
  return totalBytes(capacity) <= triedWithBytes || unreached.get(host) === reachableHosts;
}

export function isWorthTrying(entry: Entry, capacity: HostCapacity): boolean {
  return fits(entry.candidate, capacity) && !isRuledOut(entry, capacity);
}

/** Uses up the VM's `reach` before it waits for capacity, and returns the interval at which to poll it. Hosts that have
 * the capacity and did not reach its objects are ruled out until then. A host that has just returned reaches them a
 * moment later, and no event reports that, so the interval begins short. */
export function recordUnreached(entry: Entry, capacities: readonly HostCapacity[]): number {
  const { placement, candidate } = entry;
  const { reach, unreached } = placement;
  placement.reach = null;
  for (const it of capacities) {
    const isUnreached = reach?.hosts.has(it.host) === false && fits(candidate, it);
    if (isUnreached) unreached.set(it.host, it.reachableHosts);
  }
  if (unreached.size === 0) return haLimits.slowPollMs;
  const hosts = [...unreached].join();
  const before = placement.unreachedPoll;
  const nextMs = before?.hosts === hosts ? 2 * before.intervalMs : firstUnreachedPollMs;
  const intervalMs = Math.min(haLimits.slowPollMs, nextMs);
  placement.unreachedPoll = { hosts, intervalMs };
  return intervalMs;
}
