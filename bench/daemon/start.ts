// One start of a daemon whose guests are paused and wait for it.

import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { readOrNull } from '../../src/lab/infra/processes.ts';
import { timings } from '../../src/model/limits.ts';
import { waitFor } from '../harness/processes.ts';
import type { Cluster, Launch } from './cluster.ts';

/** Since the start of the process: the CPU time of all threads and of the control thread, and the real time. */
export interface Times {
  readonly cpuMs: number;
  readonly controlMs: number;
  readonly ms: number;
}

export interface Start {
  readonly renewed: Times;
  readonly resumed: Times;
}

/** All guests must run on this host, and HA must be disarmed. */
export async function measureStart(cluster: Cluster, host: string, launch: Launch): Promise<Start> {
  const renewed = join(cluster.folder, host, 'extend.json');
  const resumed = join(cluster.folder, host, 'resume.json');
  await cluster.killService(host);
  for (const file of [renewed, resumed]) rmSync(file, { force: true });
  await delay(timings.leaseDurationMs);
  cluster.startService(host, {
    program: launch.program,
    nodeOptions: `--require "${import.meta.dirname}/record-start.cjs" ${launch.nodeOptions ?? ''}`,
    env: { BENCH_GUESTS: String(cluster.guests.length) },
  });
  await waitFor('all guests are resumed', () => Boolean(readOrNull(resumed)), null, 250);
  await cluster.untilHealthy();
  await cluster.untilGuestsRun();
  const read = (file: string): Times => JSON.parse(readFileSync(file, 'utf8'));
  return { renewed: read(renewed), resumed: read(resumed) };
}
