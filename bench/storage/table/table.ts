// The part `table`: the standard workloads and those with goals, beside Ceph and the limit. In each row the systems take turns,
// and only figures of the same repetition are divided.

import { heading, row as printRow } from '../../harness/report.ts';
import { median, round, spread } from '../../harness/statistics.ts';
import { atLeast, type Goal } from '../goals.ts';
import { isChosen, options, otherProgram, repetitions } from '../options.ts';
import { profiled } from '../profile.ts';
import { divided } from '../results.ts';
import { type Line, ownDisks, type Row, rows, type Series } from './rows.ts';
import {
  ceph,
  diskBytes,
  limit,
  other,
  ours,
  removeSystems,
  type System,
  startSystems,
} from './systems.ts';

interface Result extends Line {
  readonly figures: Series;
}

const isCount = ({ unit }: Line): boolean => unit === 'flushes' || unit === 'KiB';
const linesOf = (row: Row): Line[] => [row, ...(row.also ?? [])];
const titlesOf = (row: Row): string[] =>
  linesOf(row).flatMap((line) => (isCount(line) ? [] : line.title));

export const tableTitles = [...new Set(rows.flatMap(titlesOf))];

export async function benchTable(): Promise<void> {
  const chosen = rows.filter((row) => titlesOf(row).some(isChosen));
  const systems = await startSystems(chosen.map(({ disk }) => disk));
  const results: Result[] = [];
  try {
    for (const row of chosen) results.push(...(await measure(row, systems)));
  } finally {
    print(results);
  }
  await removeSystems(systems);
}

async function measure(row: Row, systems: readonly System[]): Promise<Result[]> {
  process.stderr.write(`${row.title} `);
  const entrants = systems
    .filter(({ kinds }) => kinds.includes(row.disk))
    .map((system) => ({ name: system.name, system, kind: row.disk }));
  for (const [name, kind] of ownDisks)
    if (linesOf(row).some(({ goal }) => goal?.[0] === name))
      entrants.push({ name, system: systems[0] as System, kind });
  for (const { system, kind } of entrants) {
    const disk = await system.disk(kind);
    await row.prepare?.(disk, system);
  }
  const turns = new Map(entrants.map(({ name }) => [name, [] as number[][]]));
  const count = Math.max(repetitions, row.minRepetitions ?? 1);
  for (let repetition = 0; repetition < count; repetition += 1) {
    // The first to run pays for what the last turn has left behind, so the order alternates.
    for (const { name, system, kind } of repetition % 2 === 0 ? entrants : entrants.toReversed()) {
      const turn = async () => row.turn(await system.disk(kind), system, kind);
      turns.get(name)?.push(await profiled(`${row.title} ${name}`, system, turn));
      process.stderr.write('.');
    }
  }
  const seriesOf = (figure = 0): Series =>
    new Map([...turns].map(([name, all]) => [name, all.map((one) => Number(one[figure]))]));
  const medians = [...seriesOf()].map(([name, all]) => `${name} ${round(median(all))}`);
  process.stderr.write(` ${medians.join(', ')} ${row.unit}\n`);
  return linesOf(row).map((line) => {
    const series = seriesOf(line.figure);
    return { ...line, figures: line.pick?.(series) ?? series };
  });
}

const ratios = ({ figures }: Result, theirs: string): number[] =>
  divided(figures.get(ours) ?? [], figures.get(theirs) ?? []);

const shown = (values: number[]): string => (values.length === 0 ? '-' : spread(values));

function verdict([text, isMet]: Goal, value: number): string {
  if (Number.isNaN(value)) return `${text}: not measured`;
  return isMet(value) ? text : `${text}: **missed**`;
}

function medianOf({ figures }: Result, name: string): string {
  const value = median(figures.get(name) ?? []);
  return Number.isNaN(value) ? '-' : round(value);
}

function print(all: readonly Result[]): void {
  const results = all.filter((result) => !isCount(result));
  const others = [ceph, limit, ...(otherProgram ? [other] : [])];
  const titles = ['work', 'unit', ours, ...others, ...others.map((name) => `ratio to ${name}`)];
  const cellsOf = (result: Result): string[] => [
    result.title,
    result.unit,
    ...[ours, ...others].map((name) => medianOf(result, name)),
    ...others.map((name) => shown(ratios(result, name))),
  ];
  const sizes = `The small disk has ${diskBytes.main / 2 ** 20} MiB, and the large one ${diskBytes.large / 2 ** 30} GiB.`;
  console.log(`\n${sizes}${options.quick ? ' The figures of a quick run mean nothing.' : ''}`);
  const standard = results.filter(({ goal }) => goal === undefined);
  if (standard.length > 0) heading(...titles);
  for (const result of standard) printRow(...cellsOf(result));
  if (standard.length < results.length) heading(...titles, 'compared with', 'result', 'goal');
  for (const result of results) {
    if (result.goal === undefined) continue;
    const [theirs, goal] = result.goal;
    const values = ratios(result, theirs);
    printRow(...cellsOf(result), theirs, shown(values), verdict(goal, median(values)));
  }
  const counts = all.filter((result) => isCount(result) && medianOf(result, ours) !== '-');
  const compared = [...ownDisks.keys()].filter((it) => counts.some((one) => one.figures.has(it)));
  const names = [ours, ...compared, ...others];
  if (counts.length > 0) heading("the drive's work", 'unit', ...names);
  for (const one of counts) printRow(one.title, one.unit, ...names.map((it) => medianOf(one, it)));
  printRange(results, ceph);
  printRange(results, other, atLeast(0.95));
}

/** In a row that is no rate, half the figure counts as twice the speed. */
function printRange(results: readonly Result[], theirs: string, goal?: Goal): void {
  const speeds = results
    .map((result) => {
      const ratio = median(ratios(result, theirs));
      return { title: result.title, speed: result.unit.endsWith('/s') ? ratio : 1 / ratio };
    })
    .filter(({ speed }) => !Number.isNaN(speed))
    .sort((a, b) => a.speed - b.speed);
  const [worst, best] = [speeds[0], speeds.at(-1)];
  if (worst === undefined || best === undefined) return;
  const range = `${round(worst.speed)} to ${round(best.speed)} times the speed of ${theirs}`;
  const outcome = goal === undefined ? '' : ` Goal: ${verdict(goal, worst.speed)}.`;
  console.log(`\nAll rows: ${range}. The worst is "${worst.title}".${outcome}`);
}
