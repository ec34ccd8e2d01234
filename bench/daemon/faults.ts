// Faults of daemons, and how many guests each of them reboots.

import { writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { timings } from '../../src/model/limits.ts';
import { hostNames } from '../harness/daemons.ts';
import { end, root, start, waitFor } from '../harness/processes.ts';
import type { Cluster } from './cluster.ts';

/** For the daemons' NODE_OPTIONS. The small heap keeps a full one from taking gigabytes of the machine. */
export const plantFaults = `--require "${root}/test/e2e/support/planted-fault.cjs" --max-old-space-size=512`;

const stallMs = 15_000;
/** A release without a keeper never ends a hung daemon, so the benchmark does, after this time. */
const hungForMs = 40_000;

const plant = (cluster: Cluster, host: string, fault: string) =>
  writeFileSync(join(cluster.folder, host, 'fault'), fault);

/** Resolves when the daemon has ended. */
async function endBy(cluster: Cluster, host: string, fault: string | null): Promise<void> {
  const daemon = cluster.daemon(host);
  const timer = setTimeout(() => daemon.kill('SIGKILL'), fault === null ? 0 : hungForMs);
  if (fault !== null) plant(cluster, host, fault);
  await waitFor('the daemon has ended', () => daemon.exited.aborted, null, 100);
  clearTimeout(timer);
}

type Fault = (cluster: Cluster, host: string) => Promise<unknown>;

export const faults: Readonly<Record<string, Fault>> = {
  'a kill': (cluster, host) => endBy(cluster, host, null),
  'a stall of 15 s'(cluster, host) {
    plant(cluster, host, String(stallMs));
    return delay(stallMs);
  },
  'an endless loop': (cluster, host) => endBy(cluster, host, 'loop'),
  'a full heap': (cluster, host) => endBy(cluster, host, 'heap'),
  'a kill of all daemons': (cluster) =>
    Promise.all(hostNames.map((host) => endBy(cluster, host, null))),
};

/** Counts the guests of all hosts whose process has been replaced. So many busy loops compete for each core meanwhile. */
export async function rebootsBy(
  fault: Fault,
  cluster: Cluster,
  host: string,
  busyPerCore: number,
): Promise<number> {
  const guestProcesses = () => cluster.processes('', /\/process-guest$/);
  const before = guestProcesses();
  const busy = Array.from({ length: busyPerCore * availableParallelism() }, () =>
    start(['sh', '-c', 'while :; do :; done'], '/dev/null'),
  );
  await fault(cluster, host);
  await cluster.untilHealthy();
  await Promise.all(busy.map(end));
  await cluster.untilGuestsRun();
  // A guest whose VM has restarted elsewhere is killed only when its own host has learnt of that.
  await delay(timings.leaseDurationMs);
  await cluster.untilGuestsRun();
  await waitFor(
    'each VM has one guest',
    () => guestProcesses().length === before.length,
    null,
    500,
  );
  for (const name of hostNames) cluster.forgetCrashes(name);
  return guestProcesses().filter((pid) => !before.includes(pid)).length;
}
