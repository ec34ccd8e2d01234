// `make soak`: real daemons and process-guests under random faults, for hours.
//
// Usage: make soak [HOURS=2] [SEED=N] [ARGS="--keep DIR"]
//
// Each round is one scenario, run by `holdfast lab run`, which checks from outside that no VM runs twice and no
// acknowledged write is lost. The faults are drawn as in `sim explore`, limited to those that the lab supports. After
// each batch of faults everything is healed; within a minute every VM must run and be protected, under a single master.
// At the end all guests must be writing and all hosts connected. Each round takes the next seed, so
// `make soak SEED=... HOURS=0` repeats a round, though real timing may give another outcome.

import { type ChildProcess, spawn } from 'node:child_process';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { loadavg } from 'node:os';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { readScenario } from '../src/scenario/read.ts';
import type { Step } from '../src/scenario/scenario.ts';
import { writeScenario } from '../src/scenario/write.ts';
import { drawFaults } from '../src/simulator/explore/draw/faults/basic.ts';
import { SeededRandom } from '../src/simulator/world/random.ts';

const root = path.join(import.meta.dirname, '..');

const { values } = parseArgs({
  options: {
    hours: { type: 'string', default: '2' },
    seed: { type: 'string', default: String(Math.floor(Math.random() * 1e6)) },
    keep: { type: 'string', default: path.join(root, 'build/soak') },
  },
});
const firstSeed = Number(values.seed);

const batches = 2;
const faultsMs = 60_000;
/** The cluster must have recovered within this time. */
const calmMs = 60_000;
/** A batch with fewer faults is drawn again. */
const fewestFaults = 4;

/** How often a VM's guest may be killed in a round. Beyond that, HA would delay its restart. */
const mostEnds = 2;

const anytime = ['partition', 'isolate', 'block', 'heal', 'killGuest', 'hangGuest'];

type Stage = Parameters<typeof drawFaults>[1];

/** Adds to the count of `key`, and returns the new count. */
function add(counts: Map<string, number>, key: string, amount = 1): number {
  const count = (counts.get(key) ?? 0) + amount;
  counts.set(key, count);
  return count;
}

/** Keeps the steps that the lab can perform: a host without power has no daemon to stop, for example. */
function possible(steps: Step[], hosts: string[], endMs: number) {
  const off = new Set<string>();
  const stopped = new Set<string>();
  const full = new Set<string>();
  const slow = new Set<string>();
  const done: Step[] = [];
  for (const step of steps) {
    const { kind } = step;
    const host = 'host' in step ? (step.host ?? '') : '';
    const isUp = !off.has(host) && !stopped.has(host);
    if (kind === 'crash' && !off.has(host)) {
      off.add(host);
      stopped.delete(host);
    } else if (kind === 'boot' && off.has(host)) off.delete(host);
    else if (kind === 'stopDaemon' && isUp) stopped.add(host);
    else if (kind === 'startDaemon' && stopped.has(host)) stopped.delete(host);
    else if (kind === 'freeze' && isUp) {
      done.push({ ...step, forMs: Math.min(step.forMs, endMs - step.atMs) });
      continue;
    } else if (kind === 'fillDisk' && !off.has(host)) full.add(host);
    else if (kind === 'freeDisk' && !off.has(host) && full.has(host)) full.delete(host);
    else if (kind === 'slowDisk') slow.add(host);
    else if (kind === 'restartDaemon' ? !isUp : !anytime.includes(kind)) continue;
    done.push(step);
  }
  const mend: Step[] = [
    { atMs: endMs, kind: 'heal', network: 'both' },
    ...hosts
      .filter((host) => off.has(host))
      .map((host): Step => ({ atMs: endMs, kind: 'boot', host })),
    ...hosts
      .filter((host) => stopped.has(host))
      .map((host): Step => ({ atMs: endMs, kind: 'startDaemon', host })),
    ...[...full].map((host): Step => ({ atMs: endMs, kind: 'freeDisk', host })),
    ...[...slow].map((host): Step => ({ atMs: endMs, kind: 'slowDisk', host, byMs: 0 })),
  ];
  return { done, mend };
}

function drawBatch(random: SeededRandom, stage: Stage) {
  const names = stage.hosts.map(({ name }) => name);
  for (let attempt = 0; ; attempt += 1) {
    const steps = drawFaults(random.stream(`attempt ${attempt}`), stage);
    const drawn = possible(steps, names, stage.durationMs);
    // Each seed omits some kinds of fault, and some seeds draw mostly faults that the lab does not support.
    if (drawn.done.length >= fewestFaults) return drawn;
  }
}

function draw(seed: number) {
  const random = new SeededRandom(`soak ${seed}`);
  const hosts = random.pick([5, 6]);
  const networks = random.pick(['separate', 'separate', 'separate', 'shared'] as const);
  const batchMs = faultsMs + calmMs;
  const checked = Array.from({ length: batches }, (_, index) => (index + 1) * (batchMs / 1000));
  const group = Array.from({ length: hosts }, (_, index) => `h${index + 1}`);
  const quiet = readScenario(`
name: Soak ${seed}
duration: ${(batches * batchMs) / 1000}s
cluster: {hosts: ${hosts}, networks: ${networks}, guest: process}
vms:
  - {name: v, count: 6, memory: 16MiB, disks: [4MiB]}
  - {name: wide, memory: 16MiB, disks: [4MiB, 2MiB], policy: {failuresToTolerate: 1, stripes: 2}}
  - {name: safe, memory: 16MiB, disks: [2MiB], policy: {failuresToTolerate: 2, stripes: 1}}
expect:
${checked
  .flatMap((at) => [
    `  - {at: ${at}s, vm: "*", state: running}`,
    `  - {at: ${at}s, protected: "*"}`,
    `  - {at: ${at}s, masters: [[${group.join()}]]}`,
  ])
  .join('\n')}
`);
  const stage = { ...quiet.cluster, vms: quiet.vms, durationMs: faultsMs, networks };
  const drawn = Array.from({ length: batches }, (_, index) =>
    drawBatch(random.stream(`batch ${index}`), stage),
  );
  const ends = new Map<string, number>();
  const counts = new Map<string, number>();
  const isBearable = (step: Step) =>
    (step.kind !== 'killGuest' && step.kind !== 'hangGuest') || add(ends, step.vm) <= mostEnds;
  const steps = drawn.flatMap(({ done, mend }, index) => {
    const faults = done.filter(isBearable);
    for (const { kind } of faults) add(counts, kind);
    return [...faults, ...mend].map((step) => ({ ...step, atMs: step.atMs + index * batchMs }));
  });
  return { text: writeScenario({ ...quiet, steps }), counts };
}

let lab: ChildProcess | null = null;
let isInterrupted = false;
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) {
  process.once(signal, () => {
    isInterrupted = true;
    // The lab cleans up after itself.
    lab?.kill('SIGINT');
  });
}

async function play(seed: number) {
  // A new folder, so that the findings of earlier runs are kept.
  const folder = path.join(values.keep, `${seed}-${new Date().toISOString().replace(/\W/g, '')}`);
  mkdirSync(folder, { recursive: true });
  const { text, counts } = draw(seed);
  const file = path.join(folder, 'scenario.yaml');
  writeFileSync(file, text);
  const args = ['lab', 'run', file, '--expect-healthy', '--logs', path.join(folder, 'logs')];
  const child = spawn(path.join(root, 'bin/holdfast'), args, { stdio: ['ignore', 'pipe', 'pipe'] });
  lab = child;
  let story = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.on('data', (bytes) => (story += bytes));
  }
  const status = await new Promise((resolve) => child.once('close', resolve));
  lab = null;
  writeFileSync(path.join(folder, 'story.log'), story);
  if (status === 0) rmSync(folder, { recursive: true });
  return { ok: status === 0, story, counts, folder };
}

const total = new Map<string, number>();
const endAtMs = Date.now() + Number(values.hours) * 3_600_000;
const found: number[] = [];
console.log(`seed ${firstSeed}`);
const isTime = (seed: number) => seed === firstSeed || Date.now() < endAtMs;
for (let seed = firstSeed; isTime(seed) && !isInterrupted; seed += 1) {
  const { ok, story, counts, folder } = await play(seed);
  if (isInterrupted && !story.includes('BROKEN:')) break;
  const restarts = story.match(/^restart: /gm)?.length ?? 0;
  const looks = /sampled (\d+) times/.exec(story)?.[1] ?? '?';
  const faults = [...counts].map(([kind, count]) => `${kind} ${count}`).join(', ');
  console.log(
    `${seed}: ${ok ? 'ok' : 'FOUND'}; ${faults}; ${restarts} restarts; ${looks} samples a second, load ${loadavg()[0]?.toFixed(1)}`,
  );
  add(total, 'rounds', 1);
  add(total, 'restarts', restarts);
  for (const [kind, count] of counts) add(total, kind, count);
  if (ok) continue;
  found.push(seed);
  for (const line of story.split('\n')) {
    if (/^broken:|^error:|FAILED|^failed|exited unexpectedly/.test(line))
      console.log(`    ${line}`);
  }
  console.log(`    kept in ${folder}`);
}
console.log(`\n${[...total].map(([what, count]) => `${what} ${count}`).join(', ')}`);
console.log(found.length === 0 ? 'nothing found' : `found with seeds ${found.join(', ')}`);
process.exitCode = isInterrupted ? 130 : found.length > 0 ? 1 : 0;
