// What a daemon, its keeper and the voters share: the pulse, the request to hold locks, and the account that bounds the
// grace. See docs/internals/protocols/keeper.md.

import type { Epoch, HostId, VmId } from '../ids.ts';

export const defaultGraceMs = 45_000;
export const maxGraceMs = 120_000;
/** The budget allows this many graces within `budgetWindowMs`. */
export const gracesInBudget = 3;
const budgetWindowMs = 600_000;

/** `renewed`: the voters have acknowledged a recent heartbeat. `valid`: they have not, but the deadline is still ahead. */
export type LeaseStanding = 'renewed' | 'valid' | 'lapsed';

/** From a daemon to its keeper, once per heartbeat interval. The keeper may be of another release. */
export interface Pulse {
  /** The locks of the guests that could go on after a fault of the daemon. */
  readonly locks: readonly (readonly [VmId, Epoch, LeaseStanding])[];
  readonly voters: readonly HostId[];
  readonly graceMs: number;
  /** The lease in force. */
  readonly leaseMs: number;
  readonly silentAfterMs: number;
  readonly hungAfterMs: number;
  /** How long a daemon that is back may take to regain a lease. */
  readonly regainMs: number;
}

/** From a keeper to a voter. It replaces the keeper's earlier requests. */
export interface HoldRequest {
  readonly locks: readonly (readonly [VmId, Epoch])[];
  readonly forMs: number;
}

/** The wait for a silent daemon, as users see it on its host and on each guest that is paused meanwhile. */
export interface Grace {
  readonly leftMs: number;
}

/** From a voter to all hosts, in its heartbeats. It is only shown to people. */
export interface GraceReport extends Grace {
  readonly host: HostId;
  /** The host's locks that are not held, such as that of a guest which has exited. */
  readonly except: readonly VmId[];
}

export function isHoldRequest(value: unknown): value is HoldRequest {
  const { locks, forMs } = (value ?? {}) as Partial<HoldRequest>;
  return Number.isFinite(forMs) && Array.isArray(locks) && locks.every(Array.isArray);
}

/** The time for which the locks of one host were held beyond their leases. */
export class GraceAccount {
  #charges: { readonly atMs: number; readonly ms: number }[] = [];
  #askedAtMs = Number.NEGATIVE_INFINITY;
  #heldForMs = 0;
  /** When the leases last sufficed. Only later charges count against the present grace. */
  #unneededAtMs = Number.NEGATIVE_INFINITY;

  /** Returns how long a hold from now on may last. `isNeeded`: the leases no longer protect the locks. */
  allow(nowMs: number, wantedMs: number, graceMs: number, isNeeded: boolean): number {
    const usedMs = Math.min(nowMs - this.#askedAtMs, this.#heldForMs);
    this.#charges = this.#charges.filter(({ atMs }) => nowMs - atMs < budgetWindowMs);
    if (!isNeeded) this.#unneededAtMs = nowMs;
    else if (usedMs > 0) this.#charges.push({ atMs: nowMs, ms: usedMs });
    this.#askedAtMs = nowMs;
    this.#heldForMs = Math.max(0, Math.min(wantedMs, this.leftMs(graceMs)));
    return this.#heldForMs;
  }

  /** What was left of the present grace at the last request. */
  leftMs(graceMs: number): number {
    let ofGraceMs = graceMs;
    let ofBudgetMs = gracesInBudget * graceMs;
    for (const { atMs, ms } of this.#charges) {
      ofBudgetMs -= ms;
      if (atMs > this.#unneededAtMs) ofGraceMs -= ms;
    }
    return Math.max(0, Math.floor(Math.min(ofGraceMs, ofBudgetMs)));
  }
}
