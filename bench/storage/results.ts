// The results of all repetitions, and their medians and ratios.

import { cpuUs, mainThreadCpuUs, type Process } from '../harness/processes.ts';
import { type Figures, median, round, spread, sum } from '../harness/statistics.ts';

type Result = Figures & { cpuUs: number; costs: number[]; mainShare: number };
export type Figure = Exclude<keyof Result, 'costs'>;

/** Of each measurement, per system, one result per repetition. */
const results = new Map<string, Map<string, Result[]>>();

/** Measures one system once. The processor time of `children` is told per operation, including the warm-up's. */
export async function measure(
  what: string,
  system: string,
  children: Process[],
  work: () => Promise<Figures>,
) {
  const before = children.map(cpuUs);
  const mainBefore = mainThreadCpuUs(children[0] as Process);
  const figures = await work();
  const spent = children.map((child, index) => cpuUs(child) - Number(before[index]));
  const mainShare = (mainThreadCpuUs(children[0] as Process) - mainBefore) / Number(spent[0]);
  const costs = spent.map((cost) => cost / (figures.issued ?? figures.count));
  const systems = results.get(what) ?? new Map<string, Result[]>();
  results.set(what, systems);
  const result = { ...figures, cpuUs: sum(costs) + (figures.clientCpuUs ?? 0), costs, mainShare };
  systems.set(system, [...(systems.get(system) ?? []), result]);
  process.stderr.write('.');
}

/** Prints the figures of each system, and how many times as fast `ours` is. */
export function print(what: string, ours: string) {
  const systems = results.get(what);
  if (systems === undefined) return;
  console.log(`\n${what}`);
  for (const [system, all] of systems) {
    const of = (key: Figure) => round(median(figuresOf(what, system, key)));
    const [{ costs, cpuUs: total }] = all as [Result];
    const each = costs.map((_, index) => round(median(all.map((one) => Number(one.costs[index])))));
    const parts = each.length > 1 ? ` (${each.join(' + ')})` : '';
    const cpu = total > 0 ? `, CPU ${of('cpuUs')} us each${parts}` : '';
    console.log(
      `  ${system.padEnd(22)} ${of('perSecond').padStart(7)}/s, median ${of('p50')} ms, 99% within ${of('p99')} ms${cpu}`,
    );
  }
  for (const theirs of systems.keys()) {
    if (theirs === ours || !systems.has(ours)) continue;
    const ratios = divided(figuresOf(what, ours), figuresOf(what, theirs));
    console.log(`  = ${ours} : ${theirs} = ${spread(ratios)}`);
  }
}

/** One figure of each repetition; none if the system was not measured. */
export const figuresOf = (what: string, system: string, key: Figure = 'perSecond') =>
  (results.get(what)?.get(system) ?? []).map((one) => one[key] ?? NaN);

/** The ratios of figures from the same repetition. */
export const divided = (ours: number[], theirs: number[]) =>
  theirs.length === 0 ? [] : ours.map((one, index) => one / Number(theirs[index]));
