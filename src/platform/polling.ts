// Keeps this thread's event loop from sleeping while an event is about to arrive. Waking a thread takes longer than a
// small cached read or write, so a guest that issues one request at a time would mostly wait for wake-ups. QEMU's I/O
// threads poll for the same reason.

/** The longest that one wait is polled, and so the most CPU time that it can waste. */
const maxPollMs = 0.05;

/** A wait that recurs. It is polled only if it was short the last time, so a slow device or guest costs no CPU time. */
export class PolledWait {
  #beganAtMs: number | null = null;
  #wasShort = false;
  #isScheduled = false;

  begin(): void {
    this.#beganAtMs = performance.now();
    if (this.#wasShort && !this.#isScheduled) this.#schedule();
  }

  /** Does nothing if no wait has begun. */
  end(): void {
    if (this.#beganAtMs === null) return;
    this.#wasShort = performance.now() - this.#beganAtMs < maxPollMs;
    this.#beganAtMs = null;
  }

  /** While an immediate is pending, the event loop checks its descriptors without blocking. */
  #schedule(): void {
    this.#isScheduled = true;
    setImmediate(this.#poll);
  }

  readonly #poll = (): void => {
    this.#isScheduled = false;
    if (this.#beganAtMs === null) return;
    if (performance.now() - this.#beganAtMs < maxPollMs) this.#schedule();
  };
}
