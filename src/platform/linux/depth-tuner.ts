// Finds how many blocking calls a device should get at once, by hill climbing: while calls wait, it tries twice and half
// the depth in turn, and keeps what the device's throughput justifies. An SSD or a RAID gains from a deep queue; the page
// cache and a single spinning disk do not. Only completed calls raise the depth, so a hung device gets no more threads.

/** A measurement lasts at least this long, and for at least this many rounds of calls. */
const minSampleMs = 100;
const minRounds = 4;
/** Twice the depth must complete this much more to be worth its threads. */
const minGain = 1.15;
/** Measurements between a trial that failed and the next one. */
const restSamples = 10;

export class DepthTuner {
  depth: number;
  readonly #min: number;
  readonly #max: number;
  /** The measurement in progress. */
  #sample: { readonly sinceMs: number; calls: number } | null = null;
  /** The depth before the trial in progress, and its throughput. */
  #before: { readonly depth: number; readonly rate: number } | null = null;
  #factor = 2;
  #rest = 0;

  constructor(min: number, max: number) {
    this.depth = min;
    this.#min = min;
    this.#max = max;
  }

  /** A call has completed while others wait. */
  completed(nowMs: number): void {
    const sample = this.#sample;
    if (sample === null) {
      this.#sample = { sinceMs: nowMs, calls: 0 };
      return;
    }
    sample.calls += 1;
    const tookMs = nowMs - sample.sinceMs;
    if (tookMs < minSampleMs || sample.calls < minRounds * this.depth) return;
    this.#sample = null;
    this.#measured(sample.calls / tookMs);
  }

  /** No call waits, so the throughput says nothing about the device. */
  drained(): void {
    this.#sample = null;
  }

  #measured(rate: number): void {
    const before = this.#before;
    this.#before = null;
    if (before !== null) {
      const isDeeper = this.depth > before.depth;
      const doesDepthPay = (isDeeper ? rate / before.rate : before.rate / rate) >= minGain;
      if (doesDepthPay !== isDeeper) {
        this.depth = before.depth;
        return this.#turn();
      }
    }
    if (this.#rest > 0) {
      this.#rest -= 1;
      return;
    }
    const depth = Math.max(this.#min, Math.min(this.#max, Math.ceil(this.depth * this.#factor)));
    if (depth === this.depth) return this.#turn();
    this.#before = { depth: this.depth, rate };
    this.depth = depth;
  }

  #turn(): void {
    this.#factor = 1 / this.#factor;
    this.#rest = restSamples;
  }
}
