// Detects that this daemon itself has stalled (frozen, swapped out or starved of CPU), from the gap between two turns of
// the HA module. After a stall, the silence of other hosts is no evidence against them, and the messages that waited in
// the sockets are stale.

import type { FailoverTimings } from '../../model/settings/timing-profile.ts';

export class StallDetector {
  readonly #inForce: () => FailoverTimings;
  /** Those of the last turn, which has scheduled the next one by them. */
  #timings: FailoverTimings;
  #lastTurnMs = 0;
  /** When the last stall ended. */
  #resumedAtMs = Number.NEGATIVE_INFINITY;

  constructor(inForce: () => FailoverTimings) {
    this.#inForce = inForce;
    this.#timings = inForce();
  }

  start(nowMs: number): void {
    this.#lastTurnMs = nowMs;
  }

  /** Call at the beginning of each turn. Returns the length of the stall that has just ended; null if there was none. */
  turn(nowMs: number): number | null {
    const gapMs = nowMs - this.#lastTurnMs;
    this.#lastTurnMs = nowMs;
    const { suspectAfterMs } = this.#timings;
    this.#timings = this.#inForce();
    if (gapMs <= suspectAfterMs) return null;
    this.#resumedAtMs = nowMs;
    return gapMs;
  }

  /** Whether a stall has just ended, so that incoming messages may be stale. They can arrive before the next turn. */
  isRecovering(nowMs: number): boolean {
    const { heartbeatIntervalMs, suspectAfterMs } = this.#timings;
    return (
      nowMs < this.#resumedAtMs + heartbeatIntervalMs / 2 ||
      nowMs - this.#lastTurnMs > suspectAfterMs
    );
  }

  hasStalledSince(atMs: number, nowMs: number): boolean {
    return this.isRecovering(nowMs) || this.#resumedAtMs > atMs;
  }
}
