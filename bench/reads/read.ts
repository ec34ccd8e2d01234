// Something that a user calls, and what a call costs.

import { setTimeout as delay } from 'node:timers/promises';
import { familyCpuUs } from '../harness/processes.ts';

export interface Read {
  readonly kind: 'command' | 'route' | 'page';
  readonly name: string;
  /** Rejects with the reason if the call is refused, or cannot be made. */
  call(): Promise<unknown>;
}

export interface Cost {
  readonly ms: number;
  /** Of the client, the daemons and all that they have started, less what those spend when idle. */
  readonly cpuMs: number;
}

/** The kernel reports CPU time in steps of 10 ms, so a quick call is repeated until this much is used. */
const leastCpuMs = 300;
const idleMs = 10_000;

const cpuMs = (): number => familyCpuUs(process) / 1000;

/** The cores that all processes use while nobody calls, once that has stopped falling. */
export async function idleCores(): Promise<number> {
  for (let former = Infinity; ;) {
    const beforeMs = cpuMs();
    await delay(idleMs);
    const cores = (cpuMs() - beforeMs) / idleMs;
    if (cores > 0.85 * former) return Math.min(cores, former);
    former = cores;
  }
}

/** The mean of the calls after a first one, which loads and compiles code. */
export async function costOf(read: Read, idle: number, leastCalls: number): Promise<Cost> {
  await read.call();
  const [cpuBeforeMs, beganMs] = [cpuMs(), performance.now()];
  let [calls, ms, usedMs] = [0, 0, 0];
  for (let batch = leastCalls; usedMs < leastCpuMs; batch = calls) {
    const batchBeganMs = performance.now();
    for (let left = batch; left > 0; left -= 1) await read.call();
    ms += performance.now() - batchBeganMs;
    calls += batch;
    usedMs = cpuMs() - cpuBeforeMs;
  }
  const restMs = idle * (performance.now() - beganMs);
  return { ms: ms / calls, cpuMs: Math.max(0, usedMs - restMs) / calls };
}
