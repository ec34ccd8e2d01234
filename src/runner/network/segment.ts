// The verdict on one VLAN of one bridge. A lost round trip has two ends, so it counts against this host only if the other
// end has been in contact with somebody as recently as this one.

import type { HostId } from '../../model/ids.ts';

/** A probe that another host has taken part in. */
export interface RoundTrip {
  readonly host: HostId;
  readonly hasPassed: boolean;
  /** When that host last had a round trip of its own, on this host's clock; null if never. */
  readonly contactAtMs: number | null;
}

/** Lost rounds in a row: from which frames are broadcast, for a verdict, and after which nobody seems to be there. */
const losses = { broadcast: 2, verdict: 4, resigned: 12 };
/** In periods: how far apart the last contacts of two hosts can be after one fault, how long a verdict stands without
 * new evidence, the pause between the probes of a host that seems to be alone, and the period of large frames. */
const periods = { sameFault: 5, standing: 15, resigned: 5, large: 3 };

export class Segment {
  /** The host of the last round trip, while that works. */
  partner: HostId | null = null;
  contactAtMs: number | null = null;
  readonly #periodMs: number;
  readonly #isLarge: boolean;
  readonly #isConnected: boolean;
  #losses = 0;
  #lostAtMs = Number.NEGATIVE_INFINITY;
  /** Lasts until the next contact, so that it outlives the restart of the host that gave it. */
  #hasEvidence = false;
  #firstLostAtMs = 0;
  #isSingledOut = false;

  /** `isLarge`: it is about large frames, on a VLAN where small ones pass, which shows that the hosts are connected.
   * `isConnected`: they are meant to be, so frames need not have passed before. */
  constructor(periodMs: number, isLarge = false, isConnected = false) {
    this.#periodMs = periodMs * (isLarge ? periods.large : 1);
    this.#isLarge = isLarge;
    this.#isConnected = isLarge || isConnected;
  }

  /** The next round should follow at once. */
  get isInDoubt(): boolean {
    return this.#losses > 0 && this.#losses < losses.verdict;
  }

  /** A guest can draw away the frames for an address by sending from it, but it cannot stop a broadcast. */
  get needsBroadcast(): boolean {
    return this.#losses >= losses.broadcast;
  }

  /** One lost round may be the partner's fault. */
  get works(): boolean {
    return this.contactAtMs !== null && !this.needsBroadcast;
  }

  /** A host that this one does not reach has reached a third since. */
  get isSingledOut(): boolean {
    return this.#isSingledOut;
  }

  isDue(nowMs: number): boolean {
    if (this.#isLarge && this.partner !== null)
      return nowMs - (this.contactAtMs ?? 0) >= this.#periodMs - this.#periodMs / periods.large;
    const isAlone = this.#losses >= losses.resigned && !this.#hasEvidence;
    return !isAlone || nowMs - this.#lostAtMs >= periods.resigned * this.#periodMs;
  }

  isUnheard(nowMs: number): boolean {
    return this.#hasEvidence && this.#losses >= losses.verdict && !this.#isStale(nowMs);
  }

  /** Takes the outcome of one round. An empty one proves nothing. */
  record(trips: readonly RoundTrip[], nowMs: number): void {
    this.partner = trips.find(({ hasPassed }) => hasPassed)?.host ?? null;
    if (this.partner !== null) {
      this.contactAtMs = nowMs;
      this.#losses = 0;
      this.#hasEvidence = false;
      this.#isSingledOut = false;
      return;
    }
    if (this.#isStale(nowMs)) this.#losses = 0;
    if (trips.length === 0) return;
    if (this.#losses === 0) this.#firstLostAtMs = nowMs;
    this.#losses += 1;
    this.#lostAtMs = nowMs;
    const sinceMs = (this.contactAtMs ?? -Infinity) - periods.sameFault * this.#periodMs;
    const lastMs = Math.max(...trips.map(({ contactAtMs }) => contactAtMs ?? -Infinity));
    this.#hasEvidence ||= lastMs > sinceMs || (this.#isConnected && this.contactAtMs === null);
    this.#isSingledOut ||= lastMs > this.#firstLostAtMs + this.#periodMs;
  }

  #isStale(nowMs: number): boolean {
    return nowMs - this.#lostAtMs > periods.standing * this.#periodMs;
  }
}
