// Counts the seeds of `sim explore` that have reached each state during an outage, for its summary.

import type { Exploration } from '../../simulator/explore/explore-run.ts';
import { type Layout, layouts } from '../../simulator/explore/outages/layouts.ts';
import {
  type ListedSequence,
  listedSequences,
} from '../../simulator/explore/outages/listed-sequences.ts';
import { type OutageState, outageStates } from '../../simulator/explore/outages/states.ts';
import type { Plan } from '../../simulator/explore/plan.ts';
import type { PlanKind } from './explore-seed.ts';

export interface Coverage {
  readonly outageLayouts: Record<Layout['id'], number>;
  readonly whileAway: Record<OutageState, number>;
  readonly listedSequences: Record<ListedSequence, number>;
}

const layoutNames = Object.fromEntries(
  layouts.map(({ id }) => [id, id.replace('-', ' ')]),
) as Record<Layout['id'], string>;

function counted<Key extends string>(
  names: Readonly<Record<Key, string>>,
  seen: readonly Key[],
): Record<Key, number> {
  const counts = Object.keys(names).map((key) => [key, seen.some((one) => one === key) ? 1 : 0]);
  return Object.fromEntries(counts) as Record<Key, number>;
}

export function coverageOf(
  { outages }: Pick<Plan, 'outages'>,
  { reached, listed }: Pick<Exploration, 'reached' | 'listed'>,
): Coverage {
  return {
    outageLayouts: counted(layoutNames, outages ? [outages.layout] : []),
    whileAway: counted(outageStates, reached),
    listedSequences: counted(listedSequences, listed),
  };
}

export const noCoverage = (): Coverage => coverageOf({}, { reached: [], listed: [] });

export function addCoverage(sum: Coverage, more: Coverage): void {
  for (const part of Object.keys(sum) as (keyof Coverage)[]) {
    const counts: Record<string, number> = sum[part];
    for (const [key, count] of Object.entries(more[part])) counts[key] = (counts[key] ?? 0) + count;
  }
}

export function coverageLines(coverage: Coverage, kind: PlanKind): string[] {
  const line = (title: string, names: Record<string, string>, counts: Record<string, number>) =>
    `${title}: ${Object.entries(names)
      .map(([key, name]) => `${name} ${counts[key]}`)
      .join(', ')}`;
  const hasOutages = Object.values(coverage.outageLayouts).some((count) => count > 0);
  return [
    ...(hasOutages ? [line('seeds with outages', layoutNames, coverage.outageLayouts)] : []),
    line('seeds that reached, while a replica was away', outageStates, coverage.whileAway),
    ...(kind === 'differential'
      ? [line('seeds that are less available as listed', listedSequences, coverage.listedSequences)]
      : []),
  ];
}
