// Feeds the cluster's clock with the clocks of other hosts. A heartbeat cannot tell a wrong clock from its own delay. So
// when two in a row suggest the same new offset, that is measured with a round trip (Cristian's algorithm).

import type { HostId } from '../../model/ids.ts';
import type { TypedPeer } from '../../peer/typed-peer.ts';
import type { ClockReport, HaMessages } from '../messages.ts';
import { type ClusterClock, precisionMs } from './cluster-clock.ts';

/** Heartbeats that have waited in a queue arrive in a burst, and differ by their interval. */
const sameOffsetMs = 100;
const leastGapMs = 50;

export class ClockExchange {
  readonly #peer: TypedPeer<HaMessages>;
  readonly #clock: ClusterClock;
  readonly #suggested = new Map<HostId, { readonly aheadMs: number; readonly atMs: number }>();
  readonly #asked = new Set<HostId>();

  constructor(peer: TypedPeer<HaMessages>, clock: ClusterClock) {
    this.#peer = peer;
    this.#clock = clock;
    peer.on('ha.clock', (_from, _request, _payload, reply) => reply.ok(clock.report()));
  }

  receive(from: HostId, report: ClockReport, nowMs: number): void {
    const aheadMs = this.#clock.heard(from, report);
    if (aheadMs === null) return void this.#suggested.delete(from);
    const last = this.#suggested.get(from);
    this.#suggested.set(from, { aheadMs, atMs: nowMs });
    if (last === undefined || nowMs - last.atMs < leastGapMs || this.#asked.has(from)) return;
    if (Math.abs(aheadMs - last.aheadMs) > sameOffsetMs) return;
    this.#asked.add(from);
    void this.#peer
      .ask(from, 'ha.clock', null, precisionMs)
      .then((answer) => this.#clock.measured(from, answer, this.#clock.now() - nowMs))
      .catch(() => {}) // the next heartbeat leads to another attempt
      .finally(() => this.#asked.delete(from));
  }
}
