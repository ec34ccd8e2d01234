// Latencies of one measurement, and the figures made of them.

export interface Figures {
  readonly count: number;
  /** Includes the operations of the warm-up. */
  readonly issued?: number;
  readonly perSecond: number;
  readonly p50: number;
  readonly p99: number;
  /** For each operation, if the client is a part of the data path. */
  readonly clientCpuUs?: number;
  readonly leastShare?: number;
}

export class Samples {
  #values = new Float64Array(64);
  count = 0;

  add(ms: number): void {
    if (this.count === this.#values.length) {
      const larger = new Float64Array(this.count * 2);
      larger.set(this.#values);
      this.#values = larger;
    }
    this.#values[this.count] = ms;
    this.count += 1;
  }

  figures(elapsedMs: number): Figures {
    const sorted = this.#values.subarray(0, this.count).sort();
    const at = (part: number) =>
      sorted[Math.min(this.count - 1, Math.floor(this.count * part))] ?? NaN;
    return {
      count: this.count,
      perSecond: (this.count * 1000) / elapsedMs,
      p50: at(0.5),
      p99: at(0.99),
    };
  }
}

export const sum = (values: number[]) => values.reduce((total, one) => total + one, 0);

/** By nearest rank; NaN without values. */
export const percentile = (values: number[], share: number) =>
  values.toSorted((a, b) => a - b)[Math.ceil(share * values.length) - 1] ?? NaN;

export function median(values: number[]): number {
  const upper = values.toSorted((a, b) => a - b)[values.length >> 1] ?? NaN;
  return (percentile(values, 0.5) + upper) / 2;
}

export const round = (value: number) => value.toFixed(value >= 100 ? 0 : value >= 10 ? 1 : 2);

/** The median, with the lowest and highest in brackets. */
export const spread = (values: number[]) =>
  `${round(median(values))} (${round(Math.min(...values))}-${round(Math.max(...values))})`;
