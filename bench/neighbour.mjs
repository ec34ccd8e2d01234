// Measures what an I/O limit on a greedy guest does for its neighbour: the neighbour's latency alone, beside the greedy guest,
// and beside it under a limit. Both are QEMU guests on one host of a lab, with replicas on the same hosts. It judges nothing.
//
// Usage: make bench-neighbour ARGS="[--seconds 10] [--repetitions 3] [--bandwidth 5MiB]"

import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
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

const { values } = parseArgs({
  options: {
    seconds: { type: 'string', default: '10' },
    repetitions: { type: 'string', default: '3' },
    bandwidth: { type: 'string', default: '5MiB' },
  },
});
const [seconds, repetitions] = [values.seconds, values.repetitions].map(Number);
const greedyWriteMiB = 0.125;
/** For the queue of the previous phase to drain, and for a line that spans two phases. */
const settleMs = 2000;

const scenario = readScenario('{name: Neighbours, duration: 1s, cluster: {hosts: 3}, vms: []}');
const lab = registerLab({ kind: 'run', scenario: scenario.name, hosts: ['h1', 'h2', 'h3'] });
const reaper = startReaper(program, ['lab', 'down', lab.id]);

let isEnding = false;

function onDaemonExit(name, why) {
  if (!isEnding) console.error(`${name}: ${why}`);
}

async function until(what, check) {
  for (const endMs = Date.now() + 120_000; Date.now() < endMs; await sleep(200)) {
    if (await check().catch(() => false)) return;
  }
  throw new Error(`Timed out waiting until ${what}`);
}

/** Gives the host two more boot images: the built-in guest's kernel and drivers, with load.c as init. */
async function addImages(host) {
  const [load, extra, initrd] = ['load', 'extra', 'initrd'].map((name) => join(lab.folder, name));
  const source = join(import.meta.dirname, 'neighbour/load.c');
  execFileSync('gcc', ['-static', '-O2', '-o', load, source]);
  execFileSync(process.execPath, [
    join(import.meta.dirname, '../guest/cpio.mjs'),
    extra,
    `load=${load}`,
  ]);
  const config = parse(readFileSync(host.configFile, 'utf8'));
  const { images } = config.hypervisor;
  writeFileSync(
    initrd,
    Buffer.concat([images.counter.initrd, extra].map((file) => readFileSync(file))),
  );
  for (const name of ['neighbour', 'greedy']) {
    images[name] = {
      ...images.counter,
      initrd,
      append: `${images.counter.append} rdinit=/load -- ${name}`,
    };
  }
  writeFileSync(host.configFile, stringify(config));
  await host.endDaemon();
  host.startDaemon((why) => onDaemonExit(host.name, why));
}

async function measure() {
  const cluster = await LabCluster.start({
    lab,
    scenario,
    signal: new AbortController().signal,
    guestIntervalMs: null,
    say() {},
    onDaemonExit,
  });
  const [host] = cluster.hosts;
  const holdfast = (...args) => run([process.execPath, program, '--socket', host.socket, ...args]);
  await addImages(host);
  await until('the hosts are online', async () => {
    const hosts = JSON.parse(await holdfast('host', 'list', '-o', 'json'));
    return hosts.every(({ storage }) => storage === 'reachable');
  });
  const logs = {};
  for (const name of ['neighbour', 'greedy']) {
    const options = ['--memory', '96MiB', '--disk', '256MiB', '--storage-hosts', 'h1,h2,h3'];
    const { id } = JSON.parse(
      await holdfast('vm', 'create', name, '--boot', name, ...options, '-o', 'json'),
    );
    logs[name] = runFiles(join(host.folder, 'run'), id).serialLog;
  }
  /** The numbers of each whole line so far. */
  const lines = (name) =>
    [...readFileSync(logs[name], { encoding: 'latin1' }).matchAll(/^load: ([\d ]+)\r?\n/gm)].map(
      ([, numbers]) => numbers.split(' ').map(Number),
    );
  const count = async (name) => lines(name).length;
  const start = async (name) => {
    const before = await count(name).catch(() => 0);
    await holdfast('vm', 'start', name, '--on', host.name);
    await until(`${name} writes`, async () => (await count(name)) > before + 1);
  };

  const phases = { alone: [], 'no limit': [], [`limit of ${values.bandwidth}/s`]: [] };
  const [alone, unlimited, limited] = Object.values(phases);
  const record = async (phase) => {
    await sleep(settleMs);
    const [neighbour, greedy] = [await count('neighbour'), await count('greedy').catch(() => 0)];
    await sleep(seconds * 1000);
    const writes = phase === alone ? [] : lines('greedy').slice(greedy).flat();
    phase.push({ latencies: lines('neighbour').slice(neighbour).flat(), writes });
  };
  await start('neighbour');
  for (let round = 0; round < repetitions; round += 1) {
    await record(alone);
    await holdfast('disk', 'set', 'greedy/disk0', '--bandwidth', 'none');
    await start('greedy');
    await record(unlimited);
    await holdfast('disk', 'set', 'greedy/disk0', '--bandwidth', values.bandwidth);
    await record(limited);
    await holdfast('vm', 'stop', 'greedy', '--force');
  }
  report(phases);
}

function report(phases) {
  const percentileMs = (rounds, share) => {
    const sorted = rounds.flatMap(({ latencies }) => latencies).sort((a, b) => a - b);
    return sorted[Math.ceil(share * sorted.length) - 1] / 1000;
  };
  console.log(
    "The neighbour's flushed 4 KiB writes (goal: under a limit, p99 within twice that alone)",
  );
  for (const [name, rounds] of Object.entries(phases)) {
    const [median, p99] = [0.5, 0.99].map((share) => percentileMs(rounds, share));
    const ratio = p99 / percentileMs(phases.alone, 0.99);
    const total = (key) => rounds.reduce((sum, round) => sum + round[key].length, 0);
    const writes = rounds.flatMap((round) => round.writes).reduce((sum, one) => sum + one, 0);
    const speed = (writes * greedyWriteMiB) / (seconds * repetitions);
    console.log(
      `  ${name}: median ${median.toFixed(1)} ms, p99 ${p99.toFixed(1)} ms (${ratio.toFixed(2)} times), of ${total('latencies')}; the greedy guest wrote ${speed.toFixed(1)} MiB/s`,
    );
  }
  console.log(`Load average: ${loadBefore.toFixed(1)} before, ${loadavg()[0].toFixed(1)} after`);
}

const [loadBefore] = loadavg();
try {
  await measure();
} finally {
  isEnding = true;
  await remove(lab, 60_000);
  await reaper.dismiss();
}
