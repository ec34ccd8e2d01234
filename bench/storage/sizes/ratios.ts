// The figures of the parts at real sizes, and the table of ratios with which the benchmark ends.

import { heading } from '../../harness/report.ts';
import { spread } from '../../harness/statistics.ts';
import { type Goal, goalRow } from '../goals.ts';
import { ofOther } from '../systems.ts';

const rows: Parameters<typeof goalRow>[] = [];

/** One figure of each system in each repetition. */
export class Series {
  readonly #title: string;
  readonly #values = new Map<string, number[]>();

  constructor(title: string) {
    this.#title = title;
  }

  add(system: string, value: number): void {
    this.#values.set(system, [...this.of(system), value]);
    process.stderr.write('.');
  }

  of(system: string): number[] {
    return this.#values.get(system) ?? [];
  }

  print(): void {
    console.log(`\n${this.#title}`);
    for (const [system, values] of this.#values)
      console.log(`  ${system.padEnd(28)} ${spread(values)}`);
  }
}

/** Adds a row for `system`, and one for the other checkout's. */
export function addRatio(
  work: string,
  beside: string,
  system: string,
  ratiosOf: (system: string) => number[],
  goal?: Goal,
): void {
  rows.push([work, beside, ratiosOf(system), goal]);
  rows.push(['The same, in the other checkout', beside, ratiosOf(ofOther(system))]);
}

export function printRatios(): void {
  if (rows.length > 0) heading('workload', 'compared with', 'result', 'goal');
  for (const cells of rows) goalRow(...cells);
}
