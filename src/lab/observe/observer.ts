// Runs the sampler in a thread of its own, so that nothing else that the program does can slow it down.

import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import { entryPoint } from '../../platform/program-files.ts';
import type { Change } from './instances.ts';
import type { ObserverData } from './observer-worker.ts';
import type { DoubleRun, Sample, Watched } from './sampler.ts';

export class Observer {
  readonly #stop = new SharedArrayBuffer(4);
  readonly #worker: Worker;
  readonly #exited: Promise<unknown>;
  #samples = 0;
  #firstAt = 0;
  #lastAt = 0;
  #longestGapMs = 0;

  constructor(
    watched: Watched,
    events: { change(change: Change): void; doubled(doubled: DoubleRun): void },
  ) {
    const data: ObserverData = { watched, stop: this.#stop };
    this.#worker = new Worker(entryPoint('observer-worker'), { workerData: data });
    this.#worker.on('message', (message: Sample & { readonly at: number }) => {
      if (this.#samples === 0) this.#firstAt = message.at;
      else this.#longestGapMs = Math.max(this.#longestGapMs, message.at - this.#lastAt);
      this.#lastAt = message.at;
      this.#samples += 1;
      for (const change of message.changes) events.change(change);
      for (const doubled of message.doubled) events.doubled(doubled);
    });
    this.#exited = once(this.#worker, 'exit');
    this.#exited.catch(() => undefined); // `finish` reports it
    this.#worker.unref();
  }

  get rateHz(): number {
    const durationMs = this.#lastAt - this.#firstAt;
    return durationMs <= 0 ? 0 : ((this.#samples - 1) * 1000) / durationMs;
  }

  get longestGapMs(): number {
    return this.#longestGapMs;
  }

  /** Ends the thread; resolves when all that it saw has been reported. Rejects if the thread has failed. */
  async finish(): Promise<void> {
    const flag = new Int32Array(this.#stop);
    this.#worker.ref();
    Atomics.store(flag, 0, 1);
    Atomics.notify(flag, 0);
    await this.#exited;
  }
}
