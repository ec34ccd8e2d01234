// Measures what snapshots cost a QEMU guest in a lab: the pause when one is taken, at two disk sizes, and the 4 KiB IOPS and
// the failover time with none and with three. It judges nothing.
//
// Usage: make bench-snapshots ARGS="[pause] [iops] [failover] [--repetitions 3] [--seconds 10]"

import { randomBytes } from 'node:crypto';
import { statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import type { LabCluster } from '../src/lab/cluster.ts';
import { addLoadImages, createVm, holdfast, inLab, untilHealthy } from './harness/lab.ts';
import { waitFor } from './harness/processes.ts';
import { runParts } from './harness/report.ts';
import { median } from './harness/statistics.ts';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    seconds: { type: 'string', default: '10' },
    repetitions: { type: 'string', default: '3' },
  },
});
const [seconds, repetitions] = [Number(values.seconds), Number(values.repetitions)];
/** Between two flushed writes of the built-in guest. */
const guestIntervalMs = 10;

/** A stopped VM with that many snapshots. Each layer has some of the guest's writes. */
async function layeredVm(cluster: LabCluster, part: string, snapshots: number, options: string[]) {
  const vm = await createVm(cluster, `${part}-${snapshots}`, ...options);
  await vm.start();
  for (let taken = 0; taken < snapshots; taken += 1) {
    await holdfast(cluster, 'snapshot', 'create', vm.name);
    await vm.untilReports(2);
  }
  await vm.stop();
  return vm;
}

/** The guest's clock stops with its processors, so the gaps between its reports are timed here. */
async function longestGapMs(file: string, work: () => Promise<unknown>) {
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

async function pause(cluster: LabCluster) {
  console.log(`Longest gap between flushed writes, ${guestIntervalMs} ms apart (goal: 200 ms)`);
  for (const size of ['1GiB', '1TiB']) {
    const vm = await createVm(cluster, `pause-${size}`, '--disk', size);
    await vm.start();
    const gaps: number[] = [];
    const idle: number[] = [];
    while (gaps.length < repetitions) {
      idle.push(
        await longestGapMs(vm.serialLog(), () => holdfast(cluster, 'snapshot', 'list', vm.name)),
      );
      gaps.push(
        await longestGapMs(vm.serialLog(), () =>
          holdfast(cluster, 'snapshot', 'create', vm.name, 'one'),
        ),
      );
      await holdfast(cluster, 'snapshot', 'remove', vm.name, 'one');
    }
    const [middle, most, without] = [median(gaps), Math.max(...gaps), median(idle)].map(Math.round);
    console.log(
      `  ${size}: median ${middle} ms, at most ${most} ms; ${without} ms without a snapshot`,
    );
    await vm.stop();
  }
}

async function iops(cluster: LabCluster) {
  const image = join(cluster.lab.folder, 'full.raw');
  writeFileSync(image, randomBytes(128 * 2 ** 20));
  const cases = [];
  for (const depth of [0, 3]) {
    const vm = await layeredVm(cluster, 'iops', depth, ['--boot=iops', `--disk=from=${image}`]);
    cases.push({ vm, reports: [] as string[] });
  }
  for (let round = 0; round < repetitions; round += 1) {
    for (const { vm, reports } of cases) {
      await vm.start();
      await vm.untilReports(seconds);
      reports.push(...vm.reports().slice(-seconds));
      await vm.stop();
    }
  }
  console.log(
    'Random 4 KiB requests at depth 8, without flushes (goal: 3 snapshots cost under 20%)',
  );
  for (const kind of ['read', 'write']) {
    const [flat = NaN, deep = NaN] = cases.map(({ reports }) =>
      median(
        reports.filter((line) => line.includes(kind)).map((line) => Number(line.split(' ')[1])),
      ),
    );
    const cost = Math.round(100 * (1 - deep / flat));
    console.log(
      `  ${kind}: ${Math.round(flat)} IOPS without snapshots, ${Math.round(deep)} with 3; they cost ${cost}%`,
    );
  }
}

async function failover(cluster: LabCluster) {
  const victim = cluster.host('h1');
  const cases = [];
  for (const depth of [0, 3]) {
    const vm = await layeredVm(cluster, 'failover', depth, ['--disk=1GiB']);
    cases.push({ vm, times: [] as number[] });
  }
  for (let round = 0; round < repetitions; round += 1) {
    for (const { vm, times } of cases) {
      await vm.start();
      const status = async () => (await cluster.client.vm(vm.name)).protection.status;
      await waitFor(`${vm.name} is protected`, async () => (await status()) === 'protected');
      // Hosts send their heartbeats at fixed intervals.
      await sleep(2000 + 1000 * Math.random());
      const count = () => vm.reports('h2').length + vm.reports('h3').length;
      const [before, crashedAtMs] = [count(), performance.now()];
      await victim.crash();
      await waitFor(`${vm.name} writes again`, () => count() > before, null, 10);
      times.push((performance.now() - crashedAtMs) / 1000);
      await vm.stop();
      await victim.powerOn();
      cluster.startDaemon(victim);
      await untilHealthy(cluster);
    }
  }
  const [flat = NaN, deep = NaN] = cases.map(({ times }) => median(times));
  console.log("From a host's crash to the guest's next write (goal: 3 snapshots cost under 0.5 s)");
  const text = [flat, deep, deep - flat].map((time) => time.toFixed(2));
  console.log(`  ${text[0]} s without snapshots, ${text[1]} s with 3; they cost ${text[2]} s`);
}

const settings = { capacity: { overcommitRatio: 100_000 } };
await inLab({ guestIntervalMs, settings }, async (cluster) => {
  await addLoadImages(cluster);
  await runParts(
    { pause: () => pause(cluster), iops: () => iops(cluster), failover: () => failover(cluster) },
    positionals,
  );
});
