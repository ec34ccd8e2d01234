// The CPU time that the surviving daemons spend on the failover of all guests. Each build has a cluster of its own, at its
// newest feature level, and the two take turns.

import { setTimeout as delay } from 'node:timers/promises';
import { timings } from '../../src/model/limits.ts';
import { hostNames } from '../harness/daemons.ts';
import { cpuUs, mainThreadCpuUs } from '../harness/processes.ts';
import { sum } from '../harness/statistics.ts';
import type { Cluster, Launch } from './cluster.ts';

export interface Failover {
  readonly cpuMs: number;
  readonly controlMs: number;
}

/** From the death of a host that is not the master, until all its guests run and are protected. */
export async function measureFailover(cluster: Cluster, launch: Launch): Promise<Failover> {
  const { master } = await cluster.client().cluster();
  const victim = master === 'h3' ? 'h2' : 'h3';
  await cluster.place([victim]);
  await cluster.untilInSync();
  // A voter that has just started ends no lock for a lease.
  await delay(timings.leaseDurationMs);
  const survivors = hostNames.filter((host) => host !== victim).map((it) => cluster.daemon(it));
  const spent = (): Failover => ({
    cpuMs: sum(survivors.map(cpuUs)) / 1000,
    controlMs: sum(survivors.map(mainThreadCpuUs)) / 1000,
  });
  cluster.cutPower(victim);
  const before = spent();
  await cluster.untilGuestsRun(victim);
  const after = spent();
  cluster.startService(victim, launch);
  await cluster.untilHealthy();
  await cluster.untilInSync();
  return { cpuMs: after.cpuMs - before.cpuMs, controlMs: after.controlMs - before.controlMs };
}
