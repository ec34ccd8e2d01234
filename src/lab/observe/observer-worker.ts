// The observer's thread: samples until it is stopped. It sleeps in `Atomics.wait` rather than on a timer, because
// nothing else runs here.

import { setPriority } from 'node:os';
import { parentPort, workerData } from 'node:worker_threads';
import { Sampler, type Watched } from './sampler.ts';

const sampleEveryMs = 10;
/** The pause after each sample, as a multiple of its cost. With hundreds of processes a sample takes long, and the
 * watched processes need the CPUs. */
const restPerSample = 4;
/** The cost is the shortest of this many recent samples: the others include time in which this thread was preempted. */
const costWindow = 16;

export interface ObserverData {
  readonly watched: Watched;
  /** One integer; the thread stops when it is not zero. */
  readonly stop: SharedArrayBuffer;
}

const { watched, stop } = workerData as ObserverData;
const stopped = new Int32Array(stop);
const sampler = new Sampler(watched);
try {
  setPriority(-10); // on Linux, of this thread alone
} catch {
  // Needs CAP_SYS_NICE. Without it a busy machine is sampled less often, which the result reports.
}
const recentMs: number[] = [];
for (;;) {
  const begunMs = performance.now();
  const now = Date.now();
  const { changes, doubled } = sampler.sample(now);
  parentPort?.postMessage({ at: now, changes, doubled });
  const tookMs = performance.now() - begunMs;
  if (recentMs.push(tookMs) > costWindow) recentMs.shift();
  const restMs = Math.max(sampleEveryMs - tookMs, restPerSample * Math.min(...recentMs));
  if (Atomics.wait(stopped, 0, 0, restMs) !== 'timed-out') break;
}
