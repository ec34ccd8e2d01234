// One worker thread of `sim explore`, as the pool sees it. An endless loop in the product blocks the thread, so the
// thread counts its simulated events in shared memory, where the pool sees whether it makes progress.

import { setFlagsFromString } from 'node:v8';
import { Worker } from 'node:worker_threads';
import { entryPoint } from '../../platform/program-files.ts';
import { simulationFlags } from '../../platform/simulation-flags.ts';
import type { WorkerMessage, WorkerReply, WorkerTask } from './explore-worker.ts';

const checkEachMs = 1000;

export class ExploreThread {
  readonly #steps = new Int32Array(new SharedArrayBuffer(4));
  readonly #worker: Worker;

  private constructor() {
    for (const flag of simulationFlags) setFlagsFromString(flag);
    this.#worker = new Worker(entryPoint('explore-worker'), { workerData: this.#steps });
  }

  /** Only one thread may start at a time, because a thread that starts uses a switch of the whole process. */
  static async start(): Promise<ExploreThread> {
    const thread = new ExploreThread();
    await thread.#heard('ready');
    return thread;
  }

  /** Resolves with null if no simulated event has ended for so many seconds. The thread is of no more use then. */
  async run(task: WorkerTask, stuckAfterSeconds: number): Promise<WorkerReply | null> {
    let timer: NodeJS.Timeout | undefined;
    const stuck = new Promise<null>((resolve) => {
      // Checks are counted instead of time, which also passes while the process is suspended.
      let [known, idleChecks] = [Atomics.load(this.#steps, 0), 0];
      timer = setInterval(() => {
        const steps = Atomics.load(this.#steps, 0);
        [known, idleChecks] = [steps, steps === known ? idleChecks + 1 : 0];
        if (idleChecks >= stuckAfterSeconds) resolve(null);
      }, checkEachMs);
    });
    this.#worker.postMessage(task);
    try {
      return await Promise.race([this.#heard(task.task), stuck]);
    } catch (cause) {
      throw new Error(`seed ${task.seed}: ${String(cause)}`, { cause });
    } finally {
      clearInterval(timer);
    }
  }

  async end(): Promise<void> {
    await this.#worker.terminate();
  }

  /** The next message of the thread, which must be of that kind; rejects if the thread ends first. */
  #heard<Kind extends WorkerMessage['task']>(
    kind: Kind,
  ): Promise<Extract<WorkerMessage, { readonly task: Kind }>> {
    const worker = this.#worker;
    return new Promise((resolve, reject) => {
      const exited = () => reject(new Error('an explore worker exited'));
      worker.once('error', reject);
      worker.once('exit', exited);
      worker.once('message', (message: WorkerMessage) => {
        worker.off('error', reject);
        worker.off('exit', exited);
        if (message.task === kind) {
          resolve(message as Extract<WorkerMessage, { readonly task: Kind }>);
        } else
          reject(new Error(`an explore worker replied with ${message.task} instead of ${kind}`));
      });
    });
  }
}
