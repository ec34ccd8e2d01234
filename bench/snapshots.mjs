// Measures what snapshots cost a QEMU guest in a lab: the pause when one is taken, at two disk sizes, and the 4 KiB IOPS and
// the failover time with none and with three. It judges nothing.
//
// Usage: make bench-snapshots ARGS="[pause] [iops] [failover] [--repetitions 3] [--seconds 10]"

import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { loadavg } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { parse, stringify } from 'yaml';
import { startReaper } from '../dist/cli/shell/process/reaper.js';
import { LabCluster } from '../dist/lab/cluster.js';
import { registerLab, remove } from '../dist/lab/labs.js';
import { holdfast as program, run } from '../dist/lab/program.js';
import { runFiles } from '../dist/qemu/run-files.js';
import { readScenario } from '../dist/scenario/read.js';
import { median } from './storage/samples.mjs';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    seconds: { type: 'string', default: '10' },
    repetitions: { type: 'string', default: '3' },
  },
});
const [seconds, repetitions] = [values.seconds, values.repetitions].map(Number);
const parts = { pause, iops, failover };
const chosen = positionals.length === 0 ? Object.keys(parts) : positionals;
if (!chosen.every((part) => part in parts)) {
  throw new Error(`The parts are ${Object.keys(parts).join(', ')}`);
}
/** Between two flushed writes of the built-in guest. */
const guestIntervalMs = 10;
const depths = [0, 3];

const scenario = readScenario('{name: Snapshots, duration: 1s, cluster: {hosts: 3}, vms: []}');
const lab = registerLab({ kind: 'run', scenario: scenario.name, hosts: ['h1', 'h2', 'h3'] });
const reaper = startReaper(program, ['lab', 'down', lab.id]);
/** The guests are started on the first, and the last takes the commands. */
let hosts = [];
let isEnding = false;

function onDaemonExit(name, why) {
  if (!isEnding) console.error(`${name}: ${why}`);
}

const holdfast = (...args) =>
  run([process.execPath, program, '--socket', hosts[2].socket, ...args]);

async function until(what, check, pollMs = 100) {
  for (const endMs = Date.now() + 120_000; Date.now() < endMs; await sleep(pollMs)) {
    if (await check()) return;
  }
  throw new Error(`Timed out waiting until ${what}`);
}

/** Gives the hosts the boot image `load`, and lets them overcommit. */
async function configure() {
  const [load, extra, initrd] = ['load', 'extra', 'initrd'].map((name) => join(lab.folder, name));
  execFileSync('gcc', [
    '-static',
    '-O2',
    '-o',
    load,
    join(import.meta.dirname, 'snapshots/load.c'),
  ]);
  const cpio = join(import.meta.dirname, '../guest/cpio.mjs');
  execFileSync(process.execPath, [cpio, extra, `load=${load}`]);
  for (const host of hosts) {
    const config = parse(readFileSync(host.configFile, 'utf8'));
    const { images } = config.hypervisor;
    const files = [images.counter.initrd, extra];
    writeFileSync(initrd, Buffer.concat(files.map((file) => readFileSync(file))));
    images.load = { ...images.counter, initrd, append: `${images.counter.append} rdinit=/load` };
    config.capacity = { ...config.capacity, overcommitRatio: 100_000 };
    writeFileSync(host.configFile, stringify(config));
    await host.endDaemon();
    host.startDaemon((why) => onDaemonExit(host.name, why));
  }
  await healthy();
}

async function healthy() {
  const { client } = hosts[2];
  const isHealthy = async () =>
    (await client.hosts()).every(({ storage }) => storage === 'reachable') &&
    (await client.objects({ problems: true })).length === 0;
  await until('the cluster is healthy', () => isHealthy().catch(() => false));
}

class Vm {
  static async create(name, ...options) {
    const common = ['--memory', '96MiB', '--storage-hosts', 'h1,h2,h3', '-o', 'json'];
    const { id } = JSON.parse(await holdfast('vm', 'create', name, ...common, ...options));
    return Object.assign(new Vm(), { name, id });
  }

  /** The console's lines that report I/O. */
  reports(host = hosts[0]) {
    const file = runFiles(host.runDir, this.id).serialLog;
    const text = existsSync(file) ? readFileSync(file, 'latin1') : '';
    return text.match(/^(holdfast: wrote|load:) .*\d(?=\r?\n)/gm) ?? [];
  }

  async works(reports) {
    const count = this.reports().length + reports;
    await until(`${this.name} does I/O`, () => this.reports().length >= count);
  }

  async start() {
    await holdfast('vm', 'start', this.name, '--on', hosts[0].name);
    await this.works(2);
  }

  /** Each layer gets some of the guest's writes. */
  async deepen(snapshots) {
    for (let taken = 0; taken < snapshots; taken += 1) {
      await holdfast('snapshot', 'create', this.name);
      await this.works(2);
    }
  }

  stop() {
    return holdfast('vm', 'stop', this.name, '--force');
  }
}

/** The guest's clock stops with its processors, so the gaps between its reports are timed here. */
async function longestGapMs(vm, work) {
  const file = runFiles(hosts[0].runDir, vm.id).serialLog;
  let [bytes, sinceMs, longestMs] = [0, performance.now(), 0];
  const timer = setInterval(() => {
    const { size } = statSync(file);
    if (size === bytes) return;
    longestMs = Math.max(longestMs, performance.now() - sinceMs);
    [bytes, sinceMs] = [size, performance.now()];
  }, 1);
  await work()
    .then(() => sleep(300))
    .finally(() => clearInterval(timer));
  return longestMs;
}

async function pause() {
  console.log(`Longest gap between flushed writes, ${guestIntervalMs} ms apart (goal: 200 ms)`);
  for (const size of ['1GiB', '1TiB']) {
    const vm = await Vm.create(`pause-${size}`, '--disk', size);
    await vm.start();
    const [gaps, idle] = [[], []];
    while (gaps.length < repetitions) {
      idle.push(await longestGapMs(vm, () => holdfast('snapshot', 'list', vm.name)));
      gaps.push(await longestGapMs(vm, () => holdfast('snapshot', 'create', vm.name, 'one')));
      await holdfast('snapshot', 'remove', vm.name, 'one');
    }
    const [middle, most, without] = [median(gaps), Math.max(...gaps), median(idle)].map(Math.round);
    console.log(
      `  ${size}: median ${middle} ms, at most ${most} ms; ${without} ms without a snapshot`,
    );
    await vm.stop();
  }
}

async function iops() {
  const image = join(lab.folder, 'full.raw');
  writeFileSync(image, randomBytes(128 * 2 ** 20));
  const cases = [];
  for (const depth of depths) {
    const vm = await Vm.create(`iops-${depth}`, '--boot', 'load', '--disk', `from=${image}`);
    await vm.start();
    await vm.deepen(depth);
    await vm.stop();
    cases.push({ vm, reports: [] });
  }
  for (let round = 0; round < repetitions; round += 1) {
    for (const { vm, reports } of cases) {
      await vm.start();
      await vm.works(seconds);
      reports.push(...vm.reports().slice(-seconds));
      await vm.stop();
    }
  }
  console.log(
    'Random 4 KiB requests at depth 8, without flushes (goal: 3 snapshots cost under 20%)',
  );
  for (const kind of ['read', 'write']) {
    const [flat, deep] = cases.map(({ reports }) =>
      median(
        reports.filter((line) => line.includes(kind)).map((line) => Number(line.split(' ')[2])),
      ),
    );
    const cost = Math.round(100 * (1 - deep / flat));
    console.log(
      `  ${kind}: ${Math.round(flat)} IOPS without snapshots, ${Math.round(deep)} with 3; they cost ${cost}%`,
    );
  }
}

async function failover() {
  const [victim, ...others] = hosts;
  const cases = [];
  for (const depth of depths) {
    const vm = await Vm.create(`failover-${depth}`, '--disk', '1GiB');
    await vm.start();
    await vm.deepen(depth);
    await vm.stop();
    cases.push({ vm, times: [] });
  }
  for (let round = 0; round < repetitions; round += 1) {
    for (const { vm, times } of cases) {
      await vm.start();
      const status = async () => (await hosts[2].client.vm(vm.name)).protection.status;
      await until(`${vm.name} is protected`, async () => (await status()) === 'protected');
      // Hosts send their heartbeats at fixed intervals.
      await sleep(2000 + 1000 * Math.random());
      const count = () => others.reduce((sum, host) => sum + vm.reports(host).length, 0);
      const [before, crashedAtMs] = [count(), performance.now()];
      await victim.crash();
      await until(`${vm.name} writes again`, () => count() > before, 10);
      times.push((performance.now() - crashedAtMs) / 1000);
      await vm.stop();
      await victim.powerOn();
      victim.startDaemon((why) => onDaemonExit(victim.name, why));
      await healthy();
    }
  }
  const [flat, deep] = cases.map(({ times }) => median(times));
  console.log("From a host's crash to the guest's next write (goal: 3 snapshots cost under 0.5 s)");
  const text = [flat, deep, deep - flat].map((time) => time.toFixed(2));
  console.log(`  ${text[0]} s without snapshots, ${text[1]} s with 3; they cost ${text[2]} s`);
}

const [loadBefore] = loadavg();
try {
  ({ hosts } = await LabCluster.start({
    lab,
    scenario,
    signal: new AbortController().signal,
    guestIntervalMs,
    say() {},
    onDaemonExit,
  }));
  await configure();
  for (const part of chosen) await parts[part]();
  console.log(`Load average: ${loadBefore.toFixed(1)} before, ${loadavg()[0].toFixed(1)} after`);
} finally {
  isEnding = true;
  await remove(lab, 60_000);
  await reaper.dismiss();
}
