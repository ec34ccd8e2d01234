// What the lists of VMs cost, and what the daemons spend while nobody asks them.

import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { hostNames } from '../harness/daemons.ts';
import { cpuUs } from '../harness/processes.ts';
import { sum } from '../harness/statistics.ts';
import type { Cluster } from './cluster.ts';

/** Until each host has sampled its guests twice, and has measured its replicas. */
export const settleMs = 30_000;
const callsPerTurn = 10;

export interface Cost {
  readonly ms: number;
  /** Of the command and of all daemons. */
  readonly cpuMs: number;
}

const daemonsCpuMs = (cluster: Cluster): number =>
  sum(hostNames.map((host) => cpuUs(cluster.daemon(host)))) / 1000;

/** Of the children that have ended. */
function childrenCpuMs(): number {
  const fields = readFileSync('/proc/self/stat', 'utf8').split(') ')[1]?.split(' ') ?? [];
  return 10 * (Number(fields[13]) + Number(fields[14]));
}

/** The mean of several calls, after one that warms the daemons up. */
export function commandCost(cluster: Cluster, program: string, line: string): Cost {
  const env = {
    PATH: process.env['PATH'],
    HOLDFAST_CONTEXT: join(cluster.folder, 'h1/context.yaml'),
  };
  const call = () => execFileSync(program, line.split(' '), { env, maxBuffer: 2 ** 28 });
  call();
  const [beganMs, cpuMs] = [performance.now(), daemonsCpuMs(cluster) + childrenCpuMs()];
  for (let calls = 0; calls < callsPerTurn; calls += 1) call();
  return {
    ms: (performance.now() - beganMs) / callsPerTurn,
    cpuMs: (daemonsCpuMs(cluster) + childrenCpuMs() - cpuMs) / callsPerTurn,
  };
}

/** For each daemon, in percent of a core. */
export async function idlePercent(cluster: Cluster, seconds: number): Promise<number> {
  const beforeMs = daemonsCpuMs(cluster);
  await delay(seconds * 1000);
  return (daemonsCpuMs(cluster) - beforeMs) / hostNames.length / seconds / 10;
}
