// Decides what is permanently gone: a host that has been unreachable for `repairDelay`, is back with other devices, or
// is no longer a member; and a single device that its host takes for dead, or that has been failed for `repairDelay`.
// This is the opinion of one host. It guides repair, and safety does not depend on it.

import type { HostId, StoreId } from '../../model/ids.ts';
import { fullnessOf } from '../devices/fullness.ts';
import { devicesOf, deviceWith } from '../devices/report.ts';
import type { DirectoryParts } from '../directory/parts.ts';
import type { Heartbeats } from '../lock/heartbeat.ts';

/** A host in maintenance is given this many times `repairDelay`. It is expected back, but may die all the same. */
const maintenanceDelayFactor = 6;

export interface Absence {
  /** The host does not come back, as far as this host knows. */
  isHostGone(host: HostId): boolean;
  /** The host does not come back with this device, as far as this host knows. */
  isGone(host: HostId, store: StoreId): boolean;
  /** For a device that is out of reach: the time until it counts as gone. */
  goneInMs(host: HostId, store: StoreId): number;
  /** The voter does not come back, as far as this host knows. This is also true if the host has another main device now,
   * because a host keeps its votes there. */
  isVoterGone(host: HostId, store: StoreId): boolean;
  /** The host answers, with another main device. */
  isReplaced(host: HostId, store: StoreId): boolean;
  /** The device works, but has been full for `repairDelay`: a replica there will not get what it lacks. */
  isFull(host: HostId, store: StoreId): boolean;
  /** Whether any of this is true of a host or store that some record names. Must be called regularly, because it also
   * keeps track of the time without other hosts. */
  isAnythingGone(): boolean;
}

interface AbsenceOptions extends Pick<DirectoryParts, 'clock' | 'timings' | 'members' | 'usage'> {
  readonly heartbeats: Pick<Heartbeats, 'lastFrom' | 'isReachable'>;
  /** The host is in maintenance and keeps its data. */
  readonly isExpectedBack?: (host: HostId) => boolean;
}

export function createAbsence(options: AbsenceOptions): Absence {
  const { clock, timings, heartbeats } = options;
  /** This host has received no heartbeat before this time. */
  const startedAtMs = clock.now();
  let polledAtMs = startedAtMs;
  /** Since when this host has been isolated; null: it receives heartbeats. */
  let aloneSinceMs: number | null = null;
  /** How much of each host's silence fell into times when this host was isolated. That time is not counted once it is
   * over: it says nothing about the silent host, and when a network recovers, its hosts reappear one by one. */
  const aloneMs = new Map<HostId, number>();
  /** Since when a device of a host that answers has not worked, or may be one that cannot be identified. */
  const failedSince = new Map<StoreId, number>();
  const fullSince = new Map<StoreId, number>();

  function isHostGone(host: HostId): boolean {
    if (!options.members().includes(host)) return true;
    return !heartbeats.isReachable(host) && delayLeftMs(host) <= 0;
  }

  function delayLeftMs(host: HostId): number {
    const silentMs = clock.now() - (heartbeats.lastFrom(host)?.receivedAtMs ?? startedAtMs);
    const factor = options.isExpectedBack?.(host) === true ? maintenanceDelayFactor : 1;
    return timings.repairDelayMs * factor - (silentMs - (aloneMs.get(host) ?? 0));
  }

  function goneInMs(host: HostId, store: StoreId): number {
    if (isGone(host, store)) return 0;
    if (!heartbeats.isReachable(host)) return delayLeftMs(host);
    const failedForMs = clock.now() - (failedSince.get(store) ?? clock.now());
    return Math.min(timings.repairDelayMs - failedForMs, deadInMs(options, host, store));
  }

  function isGone(host: HostId, store: StoreId): boolean {
    if (isHostGone(host)) return true;
    const heard = heartbeats.lastFrom(host);
    if (heard === null || !heartbeats.isReachable(host)) return false;
    const device = deviceWith(heard.store, store);
    if (device?.problem === null) {
      failedSince.delete(store);
      return false;
    }
    // If all devices can be identified and none is this one, the host has other devices by now.
    if (device === null && devicesOf(heard.store).every(({ id }) => id !== null)) return true;
    const sinceMs = failedSince.getOrInsert(store, clock.now());
    return clock.now() - sinceMs >= timings.repairDelayMs || deadInMs(options, host, store) <= 0;
  }

  function isReplaced(host: HostId, store: StoreId): boolean {
    const main = heartbeats.isReachable(host) ? heartbeats.lastFrom(host)?.store.id : null;
    return main != null && main !== store;
  }

  const isVoterGone = (host: HostId, store: StoreId): boolean =>
    isGone(host, store) || isReplaced(host, store);

  function isFull(host: HostId, store: StoreId): boolean {
    const heard = heartbeats.isReachable(host) ? heartbeats.lastFrom(host) : null;
    const device = heard === null ? null : deviceWith(heard.store, store);
    if (device?.problem !== null || fullnessOf(device, heard?.store.thresholds) !== 'full') {
      fullSince.delete(store);
      return false;
    }
    const sinceMs = fullSince.getOrInsert(store, clock.now());
    return clock.now() - sinceMs >= timings.repairDelayMs;
  }

  function trackIsolation(): void {
    const nowMs = clock.now();
    const hosts = options.members();
    const silent = hosts.filter((host) => !heartbeats.isReachable(host));
    for (const host of hosts) if (!silent.includes(host)) aloneMs.delete(host);
    if (hosts.length - silent.length < 2) {
      aloneSinceMs ??= polledAtMs;
    } else if (aloneSinceMs !== null) {
      const forMs = nowMs - aloneSinceMs;
      for (const host of silent) aloneMs.set(host, (aloneMs.get(host) ?? 0) + forMs);
      aloneSinceMs = null;
    }
    polledAtMs = nowMs;
  }

  return {
    isHostGone,
    isGone,
    goneInMs,
    isVoterGone,
    isReplaced,
    isFull,
    isAnythingGone() {
      trackIsolation();
      return [...options.usage.places()].some(
        ([store, host]) =>
          isFull(host, store) ||
          (options.usage.of(store).votes > 0 ? isVoterGone(host, store) : isGone(host, store)),
      );
    },
  };
}

/** By the report of a host that answers. On a host in maintenance, somebody may be working on the drives. */
function deadInMs(options: AbsenceOptions, host: HostId, store: StoreId): number {
  const heard = options.heartbeats.lastFrom(host);
  const isBelieved = heard !== null && options.isExpectedBack?.(host) !== true;
  return (isBelieved ? deviceWith(heard.store, store)?.deadInMs : null) ?? Infinity;
}
