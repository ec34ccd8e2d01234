// The load of one VM or host in a fixed size, as in a round-robin database: an hour of samples, and averages for a day
// and a month. A range stores only intervals that have ended. The open one is computed from the next finer range.

import {
  type LoadRange,
  loadRangeNames,
  loadRanges,
} from '../../../model/monitoring/load-ranges.ts';

/** `at` is the wall time of the last of its samples. A null value was not measured. */
export type Row = readonly [at: number, samples: number, ...values: (number | null)[]];

const finer = { day: 'hour', month: 'day' } as const;

const intervalOf = (range: LoadRange, at: number): number =>
  Math.floor(at / loadRanges[range].intervalMs);

export class Series {
  /** Oldest first. */
  readonly #rows: Record<LoadRange, Row[]> = { hour: [], day: [], month: [] };

  /** Rows that are not older are dropped: the clock has been set back. */
  add(range: LoadRange, row: Row): void {
    this.#dropFrom(range, row[0]);
    this.#rows[range].push(row);
  }

  rows(range: LoadRange): readonly Row[] {
    return range === 'hour' ? this.#rows.hour : [...this.#rows[range], ...this.#unstored(range)];
  }

  isEmpty(): boolean {
    return loadRangeNames.every((range) => this.#rows[range].length === 0);
  }

  /** Stores the averages of the intervals that have ended, reports them, and drops what has expired. */
  consolidate(now: number, onStored: (range: LoadRange, row: Row) => void, settled = now): void {
    for (const range of loadRangeNames) this.#dropFrom(range, now + 1);
    for (const range of ['day', 'month'] as const) {
      for (const row of this.#unstored(range)) {
        if (intervalOf(range, row[0]) === intervalOf(range, now)) break;
        this.add(range, row);
        onStored(range, row);
      }
    }
    for (const range of loadRangeNames)
      this.#rows[range] = rowsAfter(this.#rows[range], settled - loadRanges[range].spanMs);
  }

  #dropFrom(range: LoadRange, at: number): void {
    const rows = this.#rows[range];
    while ((rows.at(-1)?.[0] ?? -Infinity) >= at) rows.pop();
  }

  #unstored(range: keyof typeof finer): Row[] {
    const rows = rowsAfter(this.rows(finer[range]), this.#rows[range].at(-1)?.[0] ?? -1);
    const intervals = Map.groupBy(rows, (row) => intervalOf(range, row[0]));
    return [...intervals.values()].map(average);
  }
}

export function rowsAfter(rows: readonly Row[], at: number): Row[] {
  return rows.filter((row) => row[0] > at);
}

function average(rows: readonly Row[]): Row {
  const [at, , ...values] = rows.at(-1) as Row;
  const means = values.map((_value, index) => {
    let [sum, samples] = [0, 0];
    for (const row of rows) {
      const value = row[index + 2] ?? null;
      if (value === null) continue;
      sum += value * row[1];
      samples += row[1];
    }
    return samples === 0 ? null : Math.round((10 * sum) / samples) / 10;
  });
  return [at, rows.reduce((samples, row) => samples + row[1], 0), ...means];
}
