// A lab, by default of three hosts, for the length of a measurement, and its guests.

import { readFileSync, writeFileSync } from 'node:fs';
import { loadavg } from 'node:os';
import { join } from 'node:path';
import { startReaper } from '../../src/cli/shell/process/reaper.ts';
import { readConfig } from '../../src/daemon/config.ts';
import { type ClusterOptions, LabCluster } from '../../src/lab/cluster.ts';
import type { LabHost } from '../../src/lab/host.ts';
import { readOrNull } from '../../src/lab/infra/processes.ts';
import { registerLab, remove } from '../../src/lab/labs.ts';
import { holdfast as program, run } from '../../src/lab/program.ts';
import type { Log } from '../../src/ports/log.ts';
import { readScenario } from '../../src/scenario/read.ts';
import { root, waitFor } from './processes.ts';

export const silent: Log = { debug() {}, info() {}, warn() {}, error() {}, child: () => silent };

/** `hosts` is that key of a scenario's `cluster`, and `cluster` has further ones. If this process exits early, the reaper removes the lab. */
export async function inLab(
  {
    hosts = '3',
    cluster = '',
    ...options
  }: Partial<ClusterOptions> & { hosts?: string; cluster?: string },
  measure: (cluster: LabCluster) => Promise<void>,
): Promise<void> {
  const scenario = readScenario(
    `{name: Benchmark, duration: 1s, cluster: {hosts: ${hosts}, ${cluster}}, vms: []}`,
  );
  const lab = registerLab({
    kind: 'run',
    scenario: scenario.name,
    hosts: scenario.cluster.hosts.map(({ name }) => name),
  });
  const reaper = startReaper(program, ['lab', 'down', lab.id]);
  const over = new AbortController();
  const [loadBefore] = loadavg();
  try {
    const started = await LabCluster.start({
      lab,
      scenario,
      signal: over.signal,
      guestIntervalMs: null,
      say() {},
      onDaemonExit: (host, why) => over.signal.aborted || console.error(`${host}: ${why}`),
      ...options,
    });
    await measure(started);
    console.error(
      `Load average: ${loadBefore?.toFixed(1)} before, ${loadavg()[0]?.toFixed(1)} after`,
    );
  } finally {
    over.abort();
    await remove(lab, 60_000);
    await reaper.dismiss();
  }
}

/** Commands go to h3, because guests start on h1, which may be crashed. */
export function holdfast(cluster: LabCluster, ...args: string[]): Promise<string> {
  const host = cluster.host('h3');
  return run([process.execPath, host.program, '--socket', host.socket, ...args]);
}

export async function untilHealthy(cluster: LabCluster): Promise<void> {
  const { client } = cluster.host('h3');
  const isHealthy = async () =>
    (await client.hosts()).every(({ storage }) => storage === 'reachable') &&
    (await client.call('GET /v1/objects', { query: { problems: true } })).length === 0;
  await waitFor('the cluster is healthy', isHealthy, null, 100);
}

export async function builtInGuest(host: LabHost, name = 'counter') {
  const image = (await readConfig(host.configFile)).hypervisor.images[name];
  if (image?.initrd == null) throw new Error(`${host.name} lacks the built-in guest`);
  return { ...image, initrd: image.initrd };
}

/** Gives the hosts a boot image for each workload of load.c, with the built-in guest's kernel and drivers. */
export async function addLoadImages(cluster: LabCluster): Promise<void> {
  const [load, initrd] = [join(cluster.lab.folder, 'load'), join(cluster.lab.folder, 'initrd')];
  const counter = await builtInGuest(cluster.host('h1'));
  await run(['gcc', '-static', '-O2', '-o', load, join(import.meta.dirname, 'load.c')]);
  await run([process.execPath, join(root, 'guest/cpio.mjs'), initrd, `load=${load}`]);
  writeFileSync(initrd, Buffer.concat([readFileSync(counter.initrd), readFileSync(initrd)]));
  const images: Record<string, object> = { counter };
  for (const name of ['neighbour', 'greedy', 'busy', 'iops', 'steady', 'memory']) {
    images[name] = { ...counter, initrd, append: `${counter.append} rdinit=/load -- ${name}` };
  }
  for (const host of cluster.hosts) {
    host.configure({ hypervisor: { images } });
    await host.endDaemon();
    cluster.startDaemon(host);
  }
  await untilHealthy(cluster);
}

/** A VM for h1, with its data on h1 and h2. */
export async function createVm(cluster: LabCluster, name: string, ...options: string[]) {
  await holdfast(
    cluster,
    'vm',
    'create',
    name,
    '--memory=96MiB',
    '--storage-hosts=h1,h2,h3',
    ...options,
  );
  const { id } = await cluster.client.vm(name);
  const serialLog = (host = 'h1') => join(cluster.host(host).runDir, id, 'serial.log');
  /** What follows the prefix in the console's whole lines that report I/O. */
  const reports = (host = 'h1'): string[] =>
    readOrNull(serialLog(host))?.match(/(?<=^(holdfast: wrote|load:) ).*\d(?=\r?\n)/gm) ?? [];
  const untilReports = (more: number) => {
    const count = reports().length + more;
    return waitFor(`${name} does I/O`, () => reports().length >= count, null, 100);
  };
  const start = () => holdfast(cluster, 'vm', 'start', name, '--on=h1').then(() => untilReports(2));
  const stop = () => holdfast(cluster, 'vm', 'stop', name, '--force');
  return { name, serialLog, reports, untilReports, start, stop };
}
