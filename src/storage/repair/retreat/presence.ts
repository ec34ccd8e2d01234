// Tells which hosts can be counted on as voters. A host that has just left or returned is neither present nor away, and one
// that keeps coming and going is away. This is the opinion of one host, and safety does not depend on it.

import type { HostId } from '../../../model/ids.ts';
import type { Environment } from '../../../peer/environment.ts';
import type { Heartbeats } from '../../lock/heartbeat.ts';

/** A host is present again when it has answered without a gap for this share of `retreatDelay`. */
const steadyShare = 1 / 6;

type HostPresence = 'present' | 'unsettled' | 'away';

export interface PresenceOptions
  extends Pick<Environment, 'self' | 'clock' | 'timings' | 'members'> {
  readonly heartbeats: Pick<Heartbeats, 'lastFrom' | 'reachableSince' | 'isReachable'>;
  /** The host is in maintenance or is shutting down. */
  readonly isAboutToStop: (host: HostId) => boolean;
}

export class Presence {
  readonly #options: PresenceOptions;
  /** Since when each host has not been steady. */
  readonly #missedSinceMs = new Map<HostId, number>();
  #states: ReadonlyMap<HostId, HostPresence> = new Map();

  constructor(options: PresenceOptions) {
    this.#options = options;
  }

  /** As of the last `refresh`. A removed host is away. */
  of(host: HostId): HostPresence {
    return this.#states.get(host) ?? 'away';
  }

  /** For a host that cannot vote: the time until it is away. Negative if it has been away for so long. */
  awayInMs(host: HostId): number {
    const { clock, timings } = this.#options;
    return timings.retreatDelayMs - (clock.now() - (this.#missedSinceMs.get(host) ?? clock.now()));
  }

  /** The host is away only because it is about to stop. */
  isStillUp(host: HostId): boolean {
    return this.#states.get(host) === 'away' && !this.#missedSinceMs.has(host);
  }

  isAnyAway(): boolean {
    return [...this.#states.values()].includes('away');
  }

  /** To be called regularly. */
  refresh(): void {
    const { self, heartbeats, members } = this.#options;
    const hosts = members();
    // The silence of all others says nothing about any of them, and they will reappear one by one.
    if (hosts.every((host) => host === self || heartbeats.reachableSince(host) === null))
      this.#missedSinceMs.clear();
    this.#states = new Map(hosts.map((host) => [host, this.#look(host)]));
  }

  #look(host: HostId): HostPresence {
    const { self, clock, timings, heartbeats, isAboutToStop } = this.#options;
    const nowMs = clock.now();
    const heardForMs = nowMs - (heartbeats.reachableSince(host) ?? nowMs);
    const canVote = heartbeats.lastFrom(host)?.store.problem === null;
    if (canVote && (host === self || heardForMs >= timings.retreatDelayMs * steadyShare)) {
      this.#missedSinceMs.delete(host);
      return isAboutToStop(host) ? 'away' : 'present';
    }
    const sinceMs = this.#missedSinceMs.getOrInsert(host, nowMs);
    return isAboutToStop(host) || nowMs - sinceMs >= timings.retreatDelayMs ? 'away' : 'unsettled';
  }
}
