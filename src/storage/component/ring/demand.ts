// Whether a component's small writes gain enough from the ring to be written twice. A write is *slow* if it would wait for a mark
// or for a page of the table, or would fill a hole. docs/internals/protocols/ring.md, "When it is used".

/** The count of slow writes fades within about a second, and within about so many writes. */
const memory = { ms: 1000, writes: 64 };
const counts = { begin: 16, end: 2 };

export class RingDemand {
  #slowWrites = 0;
  #countedAtMs = 0;
  #isHigh = false;

  isHigh(nowMs: number): boolean {
    this.#slowWrites *= Math.exp((this.#countedAtMs - nowMs) / memory.ms);
    this.#countedAtMs = nowMs;
    this.#isHigh = this.#slowWrites > (this.#isHigh ? counts.end : counts.begin);
    return this.#isHigh;
  }

  /** Call `isHigh` first. */
  wrote(isSlow: boolean): void {
    this.#slowWrites = this.#slowWrites * (1 - 1 / memory.writes) + Number(isSlow);
  }
}
