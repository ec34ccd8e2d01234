// The Ceph parts of `make bench-failover`: restarts on Ceph beside the built-in store, a QEMU guest's writes beside those
// of plain QEMU on the same image, and the CPU time of probes.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseReports } from '../../src/cli/demo/guest-reports.ts';
import type { LabCeph } from '../../src/lab/ceph/lab-ceph.ts';
import type { LabCluster } from '../../src/lab/cluster.ts';
import { besideHosts, inHost } from '../../src/lab/infra/namespaces.ts';
import { readOrNull } from '../../src/lab/infra/processes.ts';
import { vmId } from '../../src/model/ids.ts';
import { imageNameOf } from '../../src/model/vm/rbd-disk.ts';
import { Ceph } from '../../src/platform/ceph/provider.ts';
import { builtInGuest, inLab, silent } from '../harness/lab.ts';
import { type Child, childrenOf, cpuUs, start, waitFor } from '../harness/processes.ts';
import { row } from '../harness/report.ts';
import { median } from '../harness/statistics.ts';
import { play } from './play.ts';

const sampleMs = 15_000;
const probeIntervalMs = 2000;

/** Two VMs lose the same host at the same moment, each time in a new lab. */
export async function restartsOnCeph(failures: number) {
  const took = { ceph: [] as number[], object: [] as number[] };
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

async function writesPerSecond(serialLog: string, qemu: Child | null = null) {
  const wrote = () => parseReports(readOrNull(serialLog) ?? '').lastWrote ?? 0;
  await waitFor('the guest writes', () => wrote() > 0, qemu, 200);
  const before = wrote();
  await sleep(sampleMs);
  return (wrote() - before) / (sampleMs / 1000);
}

async function throughput(cluster: LabCluster, ceph: LabCeph) {
  const { client, lab } = cluster;
  const host = cluster.host('h1');
  const disks = [{ sizeBytes: 2 ** 26, storage: 'ceph' }];
  const { id } = await client.call('POST /v1/vms', {
    body: { name: 'v', memoryBytes: 96 * 2 ** 20, boot: 'counter', disks },
  });
  await client.call('POST /v1/vms/:vm/start', { vm: id, body: { on: host.name } });
  const ours = await writesPerSecond(join(host.runDir, id, 'serial.log'));
  await client.call('POST /v1/vms/:vm/stop', { vm: id, body: {} });

  const { kernel, initrd, append } = await builtInGuest(host);
  const [conf, log] = [join(lab.folder, 'plain.conf'), join(lab.folder, 'serial.log')];
  writeFileSync(conf, `${ceph.confText}keyring = ${ceph.keyring}\n`);
  const image = `rbd:${ceph.pool}/${imageNameOf(vmId(id), 'disk0')}:id=${ceph.user}:conf=${conf}`;
  const command = [
    ...inHost(lab.id, host.name),
    ...['qemu-system-x86_64', '-M', 'q35', '-accel', 'tcg', '-m', '96', '-nodefaults'],
    ...['-display', 'none', '-serial', `file:${log}`, '-device', 'virtio-serial-pci'],
    ...['-kernel', kernel, '-initrd', initrd, '-append', append],
    ...['-drive', `file=${image},format=raw,if=virtio,cache=none`],
  ];
  const qemu = start(command, join(lab.folder, 'plain.log'));
  const plain = await writesPerSecond(log, qemu);
  const measured = `${ours.toFixed(0)} a second; plain QEMU ${plain.toFixed(0)}`;
  row("a guest's flushed writes on Ceph", 'the same', measured);
}

async function probes({ lab }: LabCluster, ceph: LabCeph) {
  const others = childrenOf(process);
  const { confText: conf, pool, user } = ceph;
  const prefix = besideHosts(lab.id);
  const port = new Ceph({ log: silent, prefix });
  const provider = port.connect({ name: 'ceph', conf, pool, user, key: () => ceph.key });
  try {
    const images = Array.from({ length: 1000 }, (_, index) => `image-${index}`);
    for (let at = 0; at < images.length; at += 10) {
      await Promise.all(images.slice(at, at + 10).map((image) => provider.create(image, 2 ** 30)));
    }
    const pid = childrenOf(process).find((one) => !others.includes(one));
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

export const steadyStateOnCeph = () =>
  inLab({ cluster: 'backend: ceph', guestIntervalMs: 0, accelerator: 'tcg' }, async (cluster) => {
    await probes(cluster, cluster.ceph as LabCeph);
    await throughput(cluster, cluster.ceph as LabCeph);
  });
