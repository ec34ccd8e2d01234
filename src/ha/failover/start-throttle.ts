// Limits how many starts a target works on at once, by additive increase and multiplicative decrease (Chiu and Jain,
// 1989). Each quick start raises the limit by one. A start that is slow, or fails because storage does not answer,
// halves it. The restarts after a host failure must not overload the storage of the remaining hosts, nor wait
// needlessly.

import type { ErrorCode } from '../../model/errors.ts';
import type { HostId } from '../../model/ids.ts';
import { haLimits } from '../limits.ts';
import { unknownOutcomes } from '../messages.ts';

interface Window {
  starts: number;
  /** When the limit was last halved. Starts that were ordered before say nothing about the lower limit. */
  halvedAtMs: number;
}

const overloadCodes: readonly ErrorCode[] = [...unknownOutcomes, 'inaccessible'];

export class StartThrottle {
  readonly #windows = new Map<HostId, Window>();
  readonly #failing = new Set<HostId>();
  #startsAtFirst: number = haLimits.startsAtFirst;

  /** Starts that wait for a far witness load no host meanwhile, so the first limit grows with the round trip. */
  allowFor(roundTripMs: number): void {
    const starts = Math.min(
      haLimits.startsAtMost,
      Math.ceil(roundTripMs / haLimits.roundTripPerStartMs),
    );
    this.#startsAtFirst = Math.max(this.#startsAtFirst, starts);
  }

  startsAtOnce(host: HostId): number {
    const window = this.#windows.get(host);
    if (window !== undefined && Number.isFinite(window.halvedAtMs)) return window.starts;
    return Math.max(window?.starts ?? 0, this.#startsAtFirst);
  }

  /** How many starts must be allowed before any is ordered. Starts that are ordered together share their messages to
   * the voters, the syncs of the journals, and the heartbeat that begins their leases. A batch does not wait for the
   * `slow` starts in flight, which may hang. */
  batchSize(host: HostId, slow = 0): number {
    const starts = this.startsAtOnce(host) - slow;
    return starts < haLimits.batchFrom ? 1 : Math.floor(starts / 2);
  }

  /** True if a start on the host has failed slowly or for lack of storage, and none has succeeded since. */
  isFailing(host: HostId): boolean {
    return this.#failing.has(host);
  }

  /** A start has ended. `code`: why it failed; null: it succeeded. */
  answered(host: HostId, orderedAtMs: number, nowMs: number, code: ErrorCode | null): void {
    const isSlow = nowMs - orderedAtMs > haLimits.slowStartMs;
    if (code !== null && !overloadCodes.includes(code) && !isSlow) return;
    if (code === null) this.#failing.delete(host);
    else this.#failing.add(host);
    const before = this.#windows.get(host);
    const starts = this.startsAtOnce(host);
    const halvedAtMs = before?.halvedAtMs ?? Number.NEGATIVE_INFINITY;
    if (code === null && !isSlow) {
      this.#windows.set(host, { starts: Math.min(haLimits.startsAtMost, starts + 1), halvedAtMs });
    } else if (orderedAtMs >= halvedAtMs) {
      const fewer = Math.max(haLimits.startsAtLeast, Math.floor(starts / 2));
      this.#windows.set(host, { starts: fewer, halvedAtMs: nowMs });
    }
  }
}
