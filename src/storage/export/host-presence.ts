// Whether the writer of a disk should wait for another host, going by its heartbeats, and whether it is near.

import type { HostId } from '../../model/ids.ts';
import type { Timings } from '../../model/limits.ts';
import type { Clock } from '../../ports/clock.ts';
import type { DiskOptions } from '../disk/open-disk.ts';
import type { Topology } from '../link/topology.ts';
import type { Heartbeats } from '../lock/heartbeat.ts';

export type HostPresence = Pick<DiskOptions, 'isReachable' | 'mayReturn'> &
  Required<Pick<DiskOptions, 'isPresumedDown' | 'isAtOwnSite'>>;

export function hostPresence(
  heartbeats: Heartbeats,
  { isAtOwnSite }: Topology,
  clock: Clock,
  timings: Timings,
): HostPresence {
  const startedAtMs = clock.now();
  /** Right after this daemon's start, a missing heartbeat says nothing about the host. */
  const isNotSeenYet = (host: HostId) =>
    clock.now() - startedAtMs < timings.componentTimeoutMs && heartbeats.lastFrom(host) === null;
  return {
    isAtOwnSite,
    isReachable: (host) => heartbeats.isReachable(host) || isNotSeenYet(host),
    mayReturn(host) {
      const lastSeenMs = heartbeats.lastFrom(host)?.receivedAtMs ?? Number.NEGATIVE_INFINITY;
      return clock.now() - lastSeenMs < timings.componentTimeoutMs;
    },
    isPresumedDown(host) {
      const leaseMs = heartbeats.lastFrom(host)?.leaseMs ?? Number.POSITIVE_INFINITY;
      return leaseMs < timings.componentTimeoutMs && !heartbeats.isReachable(host);
    },
  };
}
