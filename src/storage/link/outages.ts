// Detects outages of this host's own storage link. An outage is a time without contact to a majority of the members
// that is long enough for leases to lapse. It is this host's own if another host kept its majority throughout; if the
// whole network was down, no host did.

import { majority } from '../../model/record.ts';
import type { FailoverTimings } from '../../model/settings/timing-profile.ts';
import type { Environment } from '../../peer/environment.ts';
import { noPayload } from '../../peer/frame.ts';
import { type TypedPeer, typedPeer } from '../../peer/typed-peer.ts';
import type { Heartbeats } from '../lock/heartbeat.ts';
import type { LinkMessages } from './messages.ts';

export interface OutagesOptions extends Pick<Environment, 'peer' | 'clock' | 'members'> {
  readonly inForce: () => FailoverTimings;
  readonly heartbeats: Pick<Heartbeats, 'lastFrom' | 'reachableSince'>;
}

export class Outages {
  readonly #options: OutagesOptions;
  readonly #peer: TypedPeer<LinkMessages>;
  readonly #onOwnOutage: () => void;
  /** The last heartbeat of a majority, as of the last poll that had one; null: there was none, or this host stalled. */
  #contactAtMs: number | null = null;
  #polledAtMs = Number.NEGATIVE_INFINITY;

  /** `onOwnOutage` is called once for each outage, after it has ended. */
  constructor(options: OutagesOptions, onOwnOutage: () => void) {
    this.#options = options;
    this.#onOwnOutage = onOwnOutage;
    this.#peer = typedPeer<LinkMessages>(options.peer);
    this.#peer.on('link.steady', (_from, _body, _payload, reply) =>
      reply.ok({ forMs: Math.max(0, options.clock.now() - this.#majoritySinceMs()) }),
    );
  }

  /** The present outage, if there is one, does not count. */
  excuse(): void {
    this.#contactAtMs = null;
  }

  /** Call it once per heartbeat interval. */
  poll(nowMs: number): void {
    const { inForce, heartbeats, members } = this.#options;
    const timings = inForce();
    // A stalled daemon hears nobody, whatever the state of its link.
    if (nowMs - this.#polledAtMs > timings.suspectAfterMs) this.#contactAtMs = null;
    this.#polledAtMs = nowMs;
    const sinceMs = this.#majoritySinceMs();
    if (sinceMs > nowMs) return;
    const beforeMs = this.#contactAtMs;
    const heard = members().map((host) => heartbeats.lastFrom(host)?.receivedAtMs ?? 0);
    this.#contactAtMs = heard.sort((a, b) => b - a)[majority(heard.length) - 1] ?? null;
    // The second bound makes sure that the others have noticed the outage too, if it was theirs as well.
    const shortestMs = Math.max(
      timings.leaseDurationMs - timings.safetyMarginMs,
      timings.suspectAfterMs + 2 * timings.heartbeatIntervalMs,
    );
    if (beforeMs !== null && sinceMs - beforeMs >= shortestMs) this.#askOthers(beforeMs);
  }

  /** Since when this host has reached a majority without a break; infinite if it reaches none now. */
  #majoritySinceMs(): number {
    const { heartbeats, members } = this.#options;
    const since = members().flatMap((host) => heartbeats.reachableSince(host) ?? []);
    return since.sort((a, b) => a - b)[majority(members().length) - 1] ?? Number.POSITIVE_INFINITY;
  }

  #askOthers(beganAtMs: number): void {
    const { clock, inForce, members } = this.#options;
    const peer = this.#peer;
    let isCounted = false;
    for (const host of members()) {
      if (host === peer.self || !peer.isConnected(host)) continue;
      peer.request(
        host,
        'link.steady',
        null,
        noPayload,
        inForce().suspectAfterMs,
        (error, steady) => {
          if (error !== null || isCounted || steady.forMs < clock.now() - beganAtMs) return;
          isCounted = true;
          this.#onOwnOutage();
        },
      );
    }
  }
}
