// Feeds the cluster's clock with the clocks of other hosts. A heartbeat cannot tell a wrong clock from its own delay. So
// when two in a row suggest the same new offset, that is measured with a round trip (Cristian's algorithm).

import type { HostId } from '../../model/ids.ts';
import type { TypedPeer } from '../../peer/typed-peer.ts';
import type { ClockReport, HaMessages } from '../messages.ts';
import { type ClusterClock, precisionMs } from './cluster-clock.ts';

/** Heartbeats that have waited in a queue arrive in a burst, and differ by their interval. */
const sameOffsetMs = 100;
const leastGapMs = 50;

export function clockExchange(peer: TypedPeer<HaMessages>, clock: ClusterClock) {
  const suggested = new Map<HostId, { readonly aheadMs: number; readonly atMs: number }>();
  const asked = new Set<HostId>();
  peer.on('ha.clock', (_from, _request, _payload, reply) => reply.ok(clock.report()));

  return (from: HostId, report: ClockReport, nowMs: number): void => {
    const aheadMs = clock.heard(from, report);
    if (aheadMs === null) return void suggested.delete(from);
    const last = suggested.get(from);
    suggested.set(from, { aheadMs, atMs: nowMs });
    if (last === undefined || nowMs - last.atMs < leastGapMs || asked.has(from)) return;
    if (Math.abs(aheadMs - last.aheadMs) > sameOffsetMs) return;
    asked.add(from);
    void peer
      .ask(from, 'ha.clock', null, precisionMs)
      .then((answer) => clock.measured(from, answer, clock.now() - nowMs))
      .catch(() => {}) // the next heartbeat leads to another attempt
      .finally(() => asked.delete(from));
  };
}
