// Times every reading command and route, and each page of the web UI, on three real daemons with estates of several sizes.
//
//   make bench-reads ARGS="[--vms 20,200,2000] [--only PATTERN] [--calls N] [--keep DIR]"

import { cpus, loadavg } from 'node:os';
import { join, resolve } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { run } from '../src/lab/program.ts';
import { launchBrowser } from '../test/e2e/support/browser.ts';
import { hostNames } from './harness/daemons.ts';
import { endWithBenchmark, makeFolder } from './harness/processes.ts';
import { heading, row } from './harness/report.ts';
import { median, round } from './harness/statistics.ts';
import { readingCommands } from './reads/commands.ts';
import { openEstate } from './reads/estate.ts';
import { readingPages } from './reads/pages.ts';
import { type Cost, costOf, idleCores, type Read } from './reads/read.ts';
import { readingRoutes } from './reads/routes.ts';

const { values } = parseArgs({
  options: {
    vms: { type: 'string', default: '20,200,2000' },
    only: { type: 'string', default: '' },
    calls: { type: 'string', default: '2' },
    keep: { type: 'string' },
  },
});
const sizes = values.vms.split(',').map(Number);
const [only, calls] = [new RegExp(values.only), Number(values.calls)];
if (!sizes.every((size, at) => size >= 20 && size > (sizes[at - 1] ?? 0)) || !(calls >= 1))
  throw new Error('--vms must ascend from at least 20, and --calls must be at least 1');
/** Until each host has sampled its guests twice, and has measured its replicas. */
const settleMs = 20_000;

/** By kind and name. `costs` is by size, and lacks those at which the call was refused. */
const results = new Map<string, { read: Read; costs: Map<number, Cost>; refusal?: string }>();
const idlePercents: string[] = [];

async function measure(size: number, folder: string): Promise<void> {
  console.error(`Starting the estate of ${size} VMs`);
  const estate = await openEstate(folder, size);
  await delay(settleMs);
  const idle = await idleCores();
  idlePercents.push(`${round(100 * idle)}% of a core with ${size} VMs`);
  async function measureAll(reads: Iterable<Read> | AsyncIterable<Read>): Promise<void> {
    for await (const read of reads) {
      const key = `${read.kind} ${read.name}`;
      if (!only.test(key)) continue;
      const result = results.getOrInsert(key, { read, costs: new Map() });
      try {
        const cost = await costOf(read, idle, calls);
        result.costs.set(size, cost);
        console.error(`${size} VMs: ${key}: ${round(cost.ms)} ms, CPU ${round(cost.cpuMs)} ms`);
      } catch (error) {
        result.refusal = (error as Error).message.trim().split('\n')[0]?.slice(0, 160) ?? '';
      }
    }
  }
  await measureAll(readingRoutes(estate));
  await measureAll(await readingCommands(estate));
  const browser = await launchBrowser();
  await measureAll(readingPages(browser, estate));
  await browser.close();
  for (const host of hostNames) estate.cluster.cutPower(host);
}

/** Whether each further VM costs over twice as much in the last step as in the one before. A difference of less than a
 * tenth, or than 1 ms, is noise. */
function growsFaster(costs: ReadonlyMap<number, Cost>): boolean {
  const [small, middle, large] = [...costs].slice(-3).map(([vms, { cpuMs }]) => ({ vms, cpuMs }));
  if (!small || !middle || !large) return false;
  const firstMs = Math.max(middle.cpuMs - small.cpuMs, small.cpuMs / 10, 1);
  const lastMs = large.cpuMs - middle.cpuMs;
  return lastMs / (large.vms - middle.vms) > (2 * firstMs) / (middle.vms - small.vms);
}

function report(kind: Read['kind']): void {
  const own = [...results.values()].filter(({ read, costs }) => read.kind === kind && costs.size);
  if (own.length === 0) return;
  const lastMs = ({ costs }: (typeof own)[number]) => [...costs.values()].at(-1)?.cpuMs ?? 0;
  const cell = (cost?: Cost) => (cost ? `${round(cost.ms)} / ${round(cost.cpuMs)}` : 'refused');
  heading(kind, ...sizes.map((size) => `${size} VMs: real / CPU, ms`), 'grows');
  const middles = sizes.map((size) => {
    const all = own.flatMap(({ costs }) => costs.get(size) ?? []);
    return { ms: median(all.map(({ ms }) => ms)), cpuMs: median(all.map(({ cpuMs }) => cpuMs)) };
  });
  row(`the median of ${own.length}`, ...middles.map(cell), '');
  for (const { read, costs } of own.sort((a, b) => lastMs(b) - lastMs(a))) {
    const mark = growsFaster(costs) ? 'faster than the VMs' : '';
    row(read.name, ...sizes.map((size) => cell(costs.get(size))), mark);
  }
}

const folder = values.keep === undefined ? makeFolder()() : resolve(values.keep);
await run(['ip', 'link', 'add', 'br0', 'up', 'type', 'bridge']);
for (const size of sizes) {
  const own = join(folder, `${size}-vms`);
  endWithBenchmark(own);
  await measure(size, own);
}

for (const kind of ['command', 'route', 'page'] as const) report(kind);
heading('not measured', 'why');
for (const [key, { refusal }] of results) if (refusal !== undefined) row(key, refusal);
console.log(`\nIdle, the three daemons and their guests use ${idlePercents.join(', ')}.`);
const load = loadavg()[2]?.toFixed(1);
console.log(`${cpus().length} processors, Node ${process.version}, load average ${load}`);
process.exit(0);
