// The results of all repetitions, and their medians and ratios.

import { cpuUs, mainThreadCpuUs } from './processes.mjs';
import { median } from './samples.mjs';

/** Of each measurement, per system, one result per repetition. */
const results = new Map();

/** Measures one system once. The processor time of `children` is told per operation, including the warm-up's. */
export async function measure(what, system, children, work) {
  const before = children.map(cpuUs);
  const mainBefore = mainThreadCpuUs(children[0]);
  const figures = await work();
  const spent = children.map((child, index) => cpuUs(child) - before[index]);
  const mainShare = (mainThreadCpuUs(children[0]) - mainBefore) / spent[0];
  const costs = spent.map((cost) => cost / (figures.issued ?? figures.count));
  const systems = results.get(what) ?? new Map();
  results.set(what, systems);
  const all = systems.get(system) ?? [];
  systems.set(system, all);
  const sum = costs.reduce((total, one) => total + one, figures.clientCpuUs ?? 0);
  all.push({ ...figures, cpuUs: sum, costs, mainShare });
  process.stderr.write('.');
}

export const round = (value) =>
  value >= 100 ? value.toFixed(0) : value >= 10 ? value.toFixed(1) : value.toFixed(2);

export function print(what) {
  const systems = results.get(what);
  if (systems === undefined) return;
  console.log(`\n${what}`);
  for (const [system, all] of systems) {
    const of = (key) => round(median(all.map((one) => one[key])));
    const parts =
      (all[0].costs ?? []).length > 1
        ? ` (${all[0].costs.map((_, index) => round(median(all.map((one) => one.costs[index])))).join(' + ')})`
        : '';
    const cpu = all[0].cpuUs > 0 ? `, CPU ${of('cpuUs')} us each${parts}` : '';
    console.log(
      `  ${system.padEnd(22)} ${of('perSecond').padStart(7)}/s, median ${of('p50')} ms, 99% within ${of('p99')} ms${cpu}`,
    );
  }
}

/** One figure of each repetition; none if the system was not measured. */
export const figuresOf = (what, system, key = 'perSecond') =>
  (results.get(what)?.get(system) ?? []).map((one) => one[key]);

/** The ratios of figures from the same repetition. */
export const divided = (ours, theirs) =>
  theirs.length === 0 ? [] : ours.map((one, index) => one / theirs[index]);

/** The median, with the lowest and highest in brackets. */
export const spread = (values) =>
  `${round(median(values))} (${round(Math.min(...values))}-${round(Math.max(...values))})`;

/** Prints how many times as fast `ours` is. */
export function compare(what, ours, theirs) {
  const ratios = divided(figuresOf(what, ours), figuresOf(what, theirs));
  if (ratios.length > 0) console.log(`  = ${ours} : ${theirs} = ${spread(ratios)}`);
}
