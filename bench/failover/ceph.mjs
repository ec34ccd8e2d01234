// The Ceph parts of `make bench-failover`: restarts on Ceph beside the built-in store, a QEMU guest's writes beside those
// of plain QEMU on the same image, and the CPU time of probes.

import { spawn } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parse } from 'yaml';
import { parseReports } from '../../dist/cli/demo/guest-reports.js';
import { startReaper } from '../../dist/cli/shell/process/reaper.js';
import { LabCluster } from '../../dist/lab/cluster.js';
import { besideHosts, inHost } from '../../dist/lab/infra/namespaces.js';
import { listPids, readOrNull, readStat } from '../../dist/lab/infra/processes.js';
import { registerLab, remove } from '../../dist/lab/labs.js';
import { holdfast } from '../../dist/lab/program.js';
import { imageNameOf } from '../../dist/model/vm/rbd-disk.js';
import { Ceph } from '../../dist/platform/ceph/provider.js';
import { readScenario } from '../../dist/scenario/read.js';
import { cpuUs, waitFor } from '../storage/processes.mjs';
import { median } from '../storage/samples.mjs';

const sampleMs = 15_000;
const probeIntervalMs = 2000;
const silent = { debug() {}, info() {}, warn() {}, error() {}, child: () => silent };

/** Two VMs lose the same host at the same moment, each time in a new lab. */
export async function restarts(play, row, failures) {
  const took = { ceph: [], object: [] };
  for (let count = 0; count < failures; count++) {
    const { recoveries } = await play('A host with a VM on each storage loses power', [
      'duration: 14s',
      'cluster: {hosts: 3, guest: process, backend: ceph}',
      'vms:',
      ...Object.keys(took).map((it) => `  - {name: ${it}, on: h2, storage: ${it}, disks: [16MiB]}`),
      'steps: [{at: 2s, crash: h2}]',
    ]);
    for (const [vm, times] of Object.entries(took)) {
      const one = recoveries.find((it) => it.vm === vm);
      times.push(one?.startedAtMs == null ? Infinity : (one.startedAtMs - one.failedAtMs) / 1000);
    }
  }
  const [ceph, builtIn] = [took.ceph, took.object].map((times) => median(times).toFixed(2));
  const measured = `median ${ceph} s; built-in store ${builtIn} s, of ${failures}`;
  row('restart on Ceph after a loss of power', 'at most 1.5 s more', measured);
}

async function writesPerSecond(serialLog) {
  const wrote = () => parseReports(readOrNull(serialLog) ?? '').lastWrote ?? 0;
  await waitFor('the guest writes', () => wrote() > 0, null, 120_000, 200);
  const before = wrote();
  await sleep(sampleMs);
  return (wrote() - before) / (sampleMs / 1000);
}

async function throughput({ client, ceph, lab, hosts: [host] }, row) {
  const disks = [{ sizeBytes: 2 ** 26, storage: 'ceph' }];
  const { id } = await client.createVm({
    name: 'v',
    memoryBytes: 96 * 2 ** 20,
    boot: 'counter',
    disks,
  });
  await client.startVm(id, { on: host.name });
  const ours = await writesPerSecond(join(host.runDir, id, 'serial.log'));
  await client.stopVm(id);

  const { kernel, initrd, append } = parse(readFileSync(host.configFile, 'utf8')).hypervisor.images
    .counter;
  const [conf, log] = ['plain.conf', 'plain.log'].map((name) => join(lab.folder, name));
  writeFileSync(conf, `${ceph.confText}keyring = ${ceph.keyring}\n`);
  const image = `rbd:${ceph.pool}/${imageNameOf(id, 'disk0')}:id=${ceph.user}:conf=${conf}`;
  const [program, ...args] = [
    ...[
      ...inHost(lab.id, host.name),
      'qemu-system-x86_64',
      '-M',
      'q35',
      '-accel',
      'tcg',
      '-m',
      '96',
    ],
    ...[
      '-nodefaults',
      '-display',
      'none',
      '-serial',
      `file:${log}`,
      '-device',
      'virtio-serial-pci',
    ],
    ...['-kernel', kernel, '-initrd', initrd, '-append', append],
    ...['-drive', `file=${image},format=raw,if=virtio,cache=none`],
  ];
  const qemu = spawn(program, args, { stdio: ['ignore', 'ignore', 'inherit'] });
  const plain = await writesPerSecond(log).finally(() => qemu.kill('SIGKILL'));
  const measured = `${ours.toFixed(0)} a second; plain QEMU ${plain.toFixed(0)}`;
  row("a guest's flushed writes on Ceph", 'the same', measured);
}

async function probes({ ceph, lab }, row) {
  const children = () => listPids().filter((pid) => readStat(pid)?.parent === process.pid);
  const others = children();
  const { confText: conf, pool, user } = ceph;
  const port = new Ceph({ log: silent, prefix: besideHosts(lab.id) });
  const provider = port.connect({ name: 'ceph', conf, pool, user, key: () => ceph.key });
  try {
    const images = Array.from({ length: 1000 }, (_, index) => `image-${index}`);
    for (let at = 0; at < images.length; at += 10) {
      await Promise.all(images.slice(at, at + 10).map((image) => provider.create(image, 2 ** 30)));
    }
    const pid = children().find((one) => !others.includes(one));
    const usedUs = () => cpuUs({ pid }) + process.cpuUsage().user + process.cpuUsage().system;
    const [beganAt, before] = [performance.now(), usedUs()];
    while (performance.now() - beganAt < 2 * sampleMs) {
      const { problem } = await provider.probe(images, 3000);
      if (problem !== null) throw new Error(problem.detail);
      await sleep(probeIntervalMs);
    }
    const percent = (usedUs() - before) / 10 / (performance.now() - beganAt);
    row('probing 1,000 images', 'under 5% of a core', `${percent.toFixed(1)}%`);
  } finally {
    await port.close();
  }
}

export async function steadyState(row, signal) {
  const scenario = readScenario(
    '{name: Ceph, duration: 1s, cluster: {hosts: 3, backend: ceph}, vms: []}',
  );
  const hosts = scenario.cluster.hosts.map(({ name }) => name);
  const lab = registerLab({ kind: 'run', scenario: scenario.name, hosts });
  const reaper = startReaper(holdfast, ['lab', 'down', lab.id]);
  try {
    const cluster = await LabCluster.start({
      lab,
      scenario,
      signal,
      guestIntervalMs: 0,
      accelerator: 'tcg',
      say: () => undefined,
      onDaemonExit: () => undefined,
    });
    await probes(cluster, row);
    await throughput(cluster, row);
  } finally {
    await remove(lab, 60_000);
    await reaper.dismiss();
  }
}
