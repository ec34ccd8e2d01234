// Measures what snapshots cost a QEMU guest in a lab: the time and the pause when one is taken, at two disk sizes, and the 4 KiB IOPS and
// the failover time with none and with three. It judges nothing.
//
// Usage: make bench-snapshots ARGS="[pause] [iops] [failover] [--repetitions 3] [--seconds 10] [--checkout DIR]"

import { randomBytes } from 'node:crypto';
import { statSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import type { LabCluster } from '../src/lab/cluster.ts';
import { addLoadImages, createVm, holdfast, inLab, untilHealthy } from './harness/lab.ts';
import { waitFor } from './harness/processes.ts';
import { heading, row, runParts } from './harness/report.ts';
import { median, spread } from './harness/statistics.ts';
import { taskMs } from './harness/tasks.ts';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    seconds: { type: 'string', default: '10' },
    repetitions: { type: 'string', default: '3' },
    checkout: { type: 'string' },
  },
});
const [seconds, repetitions] = [Number(values.seconds), Number(values.repetitions)];
const lab = { guestIntervalMs: 10, settings: { capacity: { overcommitRatio: 100_000 } } };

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

/** The clusters take turns, and only one of their guests runs at a time. */
async function pause(clusters: ReadonlyMap<string, LabCluster>) {
  heading('busy disk', 'program', 'task, ms', 'longest gap between flushes, ms', 'gap without it');
  for (const size of ['1TiB', '1GiB']) {
    const cases = [...clusters].map(([name, cluster]) => ({
      name,
      cluster,
      figures: [] as number[][],
    }));
    for (let round = 0; round < repetitions; round += 1) {
      for (const { cluster, figures } of round % 2 === 0 ? cases : cases.toReversed()) {
        const { client } = cluster.host('h1');
        const vm = await createVm(cluster, `pause-${size}-${round}`, '--boot=busy', '--disk', size);
        const request = { vm: vm.name, body: { name: 'one' } };
        await vm.start();
        await sleep(2000);
        const usualMs = await longestGapMs(vm.serialLog(), () => sleep(300));
        let tookMs = 0;
        const gapMs = await longestGapMs(vm.serialLog(), async () => {
          tookMs = await taskMs(client, client.call('POST /v1/vms/:vm/snapshots', request));
        });
        figures.push([tookMs, gapMs, usualMs]);
        await vm.stop();
        await holdfast(cluster, 'vm', 'remove', vm.name, '--purge');
      }
    }
    for (const { name, figures } of cases)
      row(size, name, ...[0, 1, 2].map((at) => spread(figures.map((one) => Number(one[at])))));
  }
}

async function pauseBesideCheckout(cluster: LabCluster) {
  const clusters = new Map([['this one', cluster]]);
  if (values.checkout === undefined) return pause(clusters);
  await inLab({ ...lab, program: resolve(values.checkout, 'bin/holdfast') }, async (other) => {
    await addLoadImages(other);
    await pause(clusters.set('the other checkout', other));
  });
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

await inLab(lab, async (cluster) => {
  await addLoadImages(cluster);
  await runParts(
    {
      pause: () => pauseBesideCheckout(cluster),
      iops: () => iops(cluster),
      failover: () => failover(cluster),
    },
    positionals,
  );
});
