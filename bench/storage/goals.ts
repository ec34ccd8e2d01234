// The rows of a table that compares ratios with their goals.

import { row } from '../harness/report.ts';
import { median, spread } from '../harness/statistics.ts';

export type Goal = [text: string, isMet: (value: number) => boolean];

export const atLeast = (goal: number): Goal => [String(goal), (value) => value >= goal];
export const atMost = (goal: number): Goal => [`at most ${goal}`, (value) => value <= goal];

export function goalRow(
  work: string,
  beside: string,
  values: number[],
  goal: Goal = ['', () => true],
) {
  if (values.length === 0) return;
  const [text, isMet] = goal;
  row(work, beside, spread(values), isMet(median(values)) ? text : `${text}: **missed**`);
}
