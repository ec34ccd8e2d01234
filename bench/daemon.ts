// What a fault of a daemon costs its guests, beside an earlier release in the same cluster: three real daemons on loopback.
//
//   make bench-daemon ARGS="[start] [faults] [death] [failover] [keeper] [--defined 2000] [--running 100] [--repetitions 5] [--alone]"
//
// start: the CPU time until a new daemon has renewed the leases. faults: the guests that each fault reboots. death: the time
// until a dead host's guests run. failover: the CPU time of that. keeper: the cost of an idle keeper.
// The earlier release forms the cluster, and runs its parts first, because the upgrade cannot be undone. --alone leaves it out.

import { cpus, loadavg } from 'node:os';
import { resolve } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { timings } from '../src/model/limits.ts';
import { maxPageEvents } from '../src/model/monitoring/history.ts';
import { buildRelease } from '../test/e2e/support/releases.ts';
import { Cluster, type Launch } from './daemon/cluster.ts';
import { type Failover, measureFailover } from './daemon/failover.ts';
import { faults, plantFaults, rebootsBy } from './daemon/faults.ts';
import { measureStart, type Start } from './daemon/start.ts';
import { hostNames } from './harness/daemons.ts';
import { cpuUs, makeFolder, memoryMiB, program } from './harness/processes.ts';
import { heading, row, runParts } from './harness/report.ts';
import { median, round, spread } from './harness/statistics.ts';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    release: { type: 'string', default: 'fb666b244' },
    checkout: { type: 'string' },
    alone: { type: 'boolean', default: false },
    defined: { type: 'string', default: '2000' },
    running: { type: 'string', default: '100' },
    repetitions: { type: 'string', default: '5' },
    busy: { type: 'string', default: '0,4' },
    seconds: { type: 'string', default: '60' },
    network: { type: 'string', default: '127.0.65' },
  },
});
const [defined, running] = [Number(values.defined), Number(values.running)];
const repetitions = Number(values.repetitions);
if (!(running >= 3 && defined >= running && repetitions >= 1))
  throw new Error('--running must be from 3 to --defined, and --repetitions at least 1');

const wanted = new Set<string>();
const parts = ['start', 'faults', 'death', 'failover', 'keeper'].map((name) => [
  name,
  async () => void wanted.add(name),
]);
await runParts(Object.fromEntries(parts), positionals, ['start', 'faults', 'death', 'keeper']);
if (wanted.has('failover') && wanted.size > 1) throw new Error('the part failover runs alone');

const builds = values.alone ? ['this checkout'] : [values.release, 'this checkout'];
const ofCheckout = builds.length - 1;
/** By what was measured: the result of each build. */
const results = new Map<string, string[]>();

function note(what: string, build: number, result: string): void {
  results.set(what, (results.get(what) ?? builds.map(() => '')).with(build, result));
  console.error(`${builds[build]}: ${what}: ${result}`);
}

/** `taken`: by build, then by repetition. */
function noteRatios<One>(taken: One[][], figures: Record<string, (one: One) => number>): void {
  for (const [what, figure] of Object.entries(figures)) {
    const [first = [], own] = taken.map((all) => all.map(figure));
    note(what, 0, spread(first));
    if (own) note(what, ofCheckout, `${spread(own)}; ${round(median(own) / median(first))} times`);
  }
}

/** The builds take turns on one host, with the same data. */
async function starts(cluster: Cluster, programs: readonly string[]): Promise<void> {
  await cluster.client().call('POST /v1/ha/disarm', { body: {} });
  await cluster.place(['h3']);
  const taken: Start[][] = programs.map(() => []);
  for (let turn = 0; turn < repetitions; turn += 1) {
    for (const [build, program] of programs.entries())
      taken[build]?.push(await measureStart(cluster, 'h3', { program }));
  }
  const figures = {
    'CPU time from the start until the leases are renewed, ms': (it: Start) => it.renewed.cpuMs,
    "the control thread's share of that, ms": (it: Start) => it.renewed.controlMs,
    'CPU time until the guests are resumed, ms': (it: Start) => it.resumed.cpuMs,
    'real time until the guests are resumed, ms': (it: Start) => it.resumed.ms,
  };
  noteRatios(taken, figures);
  await cluster.client().call('POST /v1/ha/arm');
}

/** A voter that has just started ends no lock for a lease, which would hide a reboot and delay a failover. */
async function restore(cluster: Cluster): Promise<void> {
  await cluster.untilHealthy();
  await cluster.place(hostNames);
  await cluster.untilInSync();
  await delay(timings.leaseDurationMs);
}

/** The hosts take turns, because each has a budget of grace. */
async function reboots(cluster: Cluster, build: number): Promise<void> {
  const cases = values.busy
    .split(',')
    .map(Number)
    .flatMap((busy) => Object.entries(faults).map(([name, fault]) => ({ name, fault, busy })));
  let turn = 0;
  for (const { name, fault, busy } of cases) {
    const counts: number[] = [];
    while (counts.length < repetitions) {
      await restore(cluster);
      counts.push(await rebootsBy(fault, cluster, hostNames[turn++ % 3] as string, busy));
    }
    note(
      `guests rebooted by ${name}${busy === 0 ? '' : `, beside ${busy} busy loops for each core`}`,
      build,
      counts.join(', '),
    );
  }
}

/** The dead host is never the master. */
async function deaths(cluster: Cluster, build: number, launch: Launch): Promise<void> {
  const [first, last]: [number[], number[]] = [[], []];
  while (last.length < repetitions) {
    await restore(cluster);
    const { master } = await cluster.client().cluster();
    const victim = master === 'h3' ? 'h2' : 'h3';
    await delay(Math.random() * timings.heartbeatIntervalMs);
    const since = cluster.cutPower(victim);
    await cluster.untilGuestsRun(victim);
    const query = { since, type: 'vm.started', limit: maxPageEvents };
    const { events } = await cluster.client().call('GET /v1/history', { query });
    const seconds = events.map(({ at }) => (at - since) / 1000);
    first.push(Math.min(...seconds));
    last.push(Math.max(...seconds));
    cluster.startService(victim, launch);
  }
  note("a host's death until its first guest runs, s", build, spread(first));
  note("a host's death until its last guest runs, s", build, spread(last));
}

async function failovers(programs: readonly string[]): Promise<void> {
  const clusters: Cluster[] = [];
  for (const [build, program] of programs.entries()) {
    const network = values.network.replace(/\d+$/, (last) => String(Number(last) + build));
    const cluster = await Cluster.form(makeFolder()(), { program, network, defined, running });
    await cluster.install({ program });
    clusters.push(cluster);
  }
  const taken: Failover[][] = programs.map(() => []);
  for (let turn = 0; turn < repetitions; turn += 1) {
    for (const [build, program] of programs.entries())
      taken[build]?.push(await measureFailover(clusters[build] as Cluster, { program }));
  }
  noteRatios(taken, {
    "CPU time of the surviving daemons until the dead host's guests run, ms": (it) => it.cpuMs,
    "the control threads' share of that, ms": (it) => it.controlMs,
  });
}

async function idleKeepers(cluster: Cluster): Promise<void> {
  await restore(cluster);
  const keepers = cluster.processes('', /\/keeper\.cjs$/).map((pid) => ({ pid }));
  if (keepers.length !== hostNames.length) throw new Error(`${keepers.length} keepers run`);
  const seconds = Number(values.seconds);
  const beforeUs = keepers.map(cpuUs);
  await delay(seconds * 1000);
  const percents = keepers.map((one, at) => (cpuUs(one) - (beforeUs[at] ?? 0)) / seconds / 1e4);
  note('an idle keeper, % of a core', ofCheckout, spread(percents));
  note('its memory, MiB', ofCheckout, spread(keepers.map((one) => memoryMiB(one, 'VmRSS'))));
}

async function inOneCluster(programs: readonly string[]): Promise<void> {
  const options = { program: programs[0] as string, network: values.network };
  const cluster = await Cluster.form(makeFolder()(), { ...options, defined, running });
  if (wanted.has('start')) await starts(cluster, programs);
  for (const [build, program] of programs.entries()) {
    const hasKeepers = build === ofCheckout && wanted.has('keeper');
    if (!wanted.has('faults') && !wanted.has('death') && !hasKeepers) continue;
    const launch = { program, nodeOptions: plantFaults };
    await cluster.install(launch);
    if (build > 0) await cluster.finishUpgrade();
    if (hasKeepers) await idleKeepers(cluster);
    if (wanted.has('death')) await deaths(cluster, build, launch);
    if (wanted.has('faults')) await reboots(cluster, build);
  }
}

const release = async (): Promise<string> =>
  values.checkout ? resolve(values.checkout, 'bin/holdfast') : buildRelease(values.release);
const programs = values.alone ? [program] : [await release(), program];
await (wanted.has('failover') ? failovers : inOneCluster)(programs);
const load = loadavg()[2]?.toFixed(1);
console.log(`${cpus().length} processors, Node ${process.version}, load average ${load}`);
heading(`${defined} VMs defined, ${running} running`, ...builds);
for (const [what, cells] of results) row(what, ...cells);
process.exit(0);
