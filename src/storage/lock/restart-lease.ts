// A longer lease for a planned restart of the daemon. It is asked for in extra heartbeats, because a voter acknowledges
// no heartbeat whose lease is longer than it has made durable, and the regular renewals must not wait for that. The
// resulting deadline is only for the guards: a running daemon keeps to its usual one. Nothing renews the longer lease, so
// it ends by itself. See "Planned restarts" in docs/internals/protocols/lease.md.

import type { HostId, VmId } from '../../model/ids.ts';
import type { Timings } from '../../model/limits.ts';
import { type Clock, pause } from '../../ports/clock.ts';
import type { RestartLeaseRequest } from '../api/locks.ts';
import type { Heartbeats } from './heartbeat.ts';
import type { LeaseHolder } from './holder.ts';
import type { Ack } from './lease.ts';

/** The first heartbeat only makes a voter save the duration, so it takes at least two. */
const repeatMs = 100;
const timeoutMs = 5000;

/** The lease that lets guests run for `forMs`. The safety margin grows with it, to cover the same drift of clocks. */
function restartLeaseMs(forMs: number, timings: Timings): number {
  const { leaseDurationMs, safetyMarginMs } = timings;
  const scaledMs = Math.ceil((forMs * leaseDurationMs) / (leaseDurationMs - safetyMarginMs));
  return Math.max(leaseDurationMs, scaledMs);
}

/** See `StorageLocks.leaseForRestart`. */
export async function leaseForRestart(
  parts: {
    readonly clock: Clock;
    readonly timings: Timings;
    readonly holder: LeaseHolder;
    readonly heartbeats: Pick<Heartbeats, 'beatForRestart'>;
  },
  { vms, forMs, granted }: RestartLeaseRequest,
): Promise<number> {
  const { clock, timings, holder, heartbeats } = parts;
  const leaseMs = restartLeaseMs(forMs, timings);
  const acks = new Map<HostId, Ack>();
  const isPending = (vm: VmId) =>
    holder.deadline(vm) !== null && holder.promisedAtMs(vm, acks) === null;
  const untilMs = clock.now() + timeoutMs;
  while (vms.some(isPending) && clock.now() < untilMs) {
    heartbeats.beatForRestart(leaseMs, (voter, ack) => acks.set(voter, ack));
    await pause(clock, repeatMs);
  }
  for (const vm of vms) {
    const sentAtMs = holder.promisedAtMs(vm, acks);
    if (sentAtMs === null) continue;
    holder.guardedUntil(sentAtMs + forMs);
    granted(vm, sentAtMs + forMs);
  }
  return leaseMs;
}
