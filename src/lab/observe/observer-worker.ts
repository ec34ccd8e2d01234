// The observer's thread: samples until it is stopped. It sleeps in `Atomics.wait` rather than on a timer, because
// nothing else runs here.

import { parentPort, workerData } from 'node:worker_threads';
import { Sampler, type Watched } from './sampler.ts';

const sampleEveryMs = 10;
/** The pause after each sample, as a multiple of the time that it took. With hundreds of processes a sample takes long,
 * and the watched processes need the CPUs. */
const restPerLook = 4;

export interface ObserverData {
  readonly watched: Watched;
  /** One integer; the thread stops when it is not zero. */
  readonly stop: SharedArrayBuffer;
}

const { watched, stop } = workerData as ObserverData;
const stopped = new Int32Array(stop);
const sampler = new Sampler(watched);
for (;;) {
  const begunMs = performance.now();
  const now = Date.now();
  const { changes, doubled } = sampler.sample(now);
  parentPort?.postMessage({ at: now, changes, doubled });
  const tookMs = performance.now() - begunMs;
  const restMs = Math.max(sampleEveryMs - tookMs, restPerLook * tookMs);
  if (Atomics.wait(stopped, 0, 0, restMs) !== 'timed-out') break;
}
parentPort?.postMessage(null);
