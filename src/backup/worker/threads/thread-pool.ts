// The threads that hash, compress and encrypt for one call of a worker. They inherit its low priority, and start only when
// there is enough to do. A task that no thread can take runs on the caller's, so a failed thread costs only time.
//
// The pool of libuv would need three calls and their copies for each chunk, all made by the thread that moves the data.

import { Worker } from 'node:worker_threads';
import { version } from '../../../model/version.ts';
import { entryPoint } from '../../../platform/program-files.ts';
import type { Task } from './tasks.ts';

/** The start of the threads costs about as much as the work on so many bytes. */
const defaultInlineBytes = 32 * 2 ** 20;

interface Thread {
  readonly worker: Worker;
  /** In the order of their answers. */
  readonly waiting: { readonly resolve: (result: never) => void; readonly redo: () => void }[];
}

export class ThreadPool {
  /** It may change at any time. With 1, the caller's thread does the work. */
  limit: number;
  #threads: Thread[] = [];
  #inlineBytes: number;

  constructor(limit: number, inlineBytes = defaultInlineBytes) {
    this.limit = limit;
    this.#inlineBytes = inlineBytes;
  }

  /** How many threads take tasks now. */
  get size(): number {
    return this.limit < 2 ? 0 : Math.min(this.limit, this.#threads.length);
  }

  /** `key` is the repository's master key in hex. `inline` performs the task on this thread. */
  async run<Result>(key: string | null, task: Task, inline: () => Result): Promise<Result> {
    this.#inlineBytes -= task.run.length;
    const thread = this.#inlineBytes < 0 && this.limit > 1 ? this.#leastBusy() : undefined;
    if (thread === undefined) return inline();
    return new Promise((resolve) => {
      thread.worker.postMessage([key, task]);
      thread.waiting.push({ resolve, redo: () => resolve(Promise.resolve().then(inline)) });
    });
  }

  close(): void {
    this.#inlineBytes = Number.POSITIVE_INFINITY;
    for (const { worker } of this.#threads) void worker.terminate();
  }

  #leastBusy(): Thread | undefined {
    const usable = this.#threads.slice(0, this.limit);
    const [least] = usable.sort((a, b) => a.waiting.length - b.waiting.length);
    if (least?.waiting.length === 0 || usable.length === this.limit) return least;
    try {
      return this.#start();
    } catch (error) {
      this.#giveUp(error);
      return undefined;
    }
  }

  #start(): Thread {
    const program = entryPoint('codec-worker');
    const thread: Thread = { worker: new Worker(program, { workerData: version }), waiting: [] };
    thread.worker
      .on('message', (result: unknown) => thread.waiting.shift()?.resolve(result as never))
      .on('error', (error) => this.#giveUp(error))
      .on('exit', () => {
        this.#threads = this.#threads.filter((one) => one !== thread);
        for (const { redo } of thread.waiting.splice(0)) redo();
      });
    this.#threads.push(thread);
    return thread;
  }

  #giveUp(error: unknown): void {
    process.stderr.write(`A thread has failed, so the work goes on with one: ${String(error)}\n`);
    this.close();
  }
}
