// The `WorkerThreads` port on Node's worker threads.

import { closeSync, readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { fileURLToPath } from 'node:url';
import { MessageChannel, Worker } from 'node:worker_threads';
import { endProcess, type LogLevel, logLevels } from '../../platform/log.ts';
import type { Log } from '../../ports/log.ts';
import type { StartedWorker, WorkerThreads } from '../../ports/workers.ts';
import { Calls } from '../../storage/workers/calls.ts';
import {
  channelOn,
  type MainProcedures,
  type ThreadData,
  type ThreadProcedures,
} from './thread-calls.ts';

export interface IoThreadsOptions extends Omit<MainProcedures, 'log'> {
  readonly count: number;
  readonly log: Log;
  readonly logLevel: LogLevel;
  readonly idleTimeoutMs: number;
}

/** Half of the CPUs, but at most 8. It is a power of two, so that a worker's objects belong to few workers of a host
 * with another number, and few connections are needed. */
export function defaultWorkerCount(cpus = availableParallelism()): number {
  return Math.min(8, 2 ** Math.floor(Math.log2(Math.max(1, cpus / 2))));
}

/** Reads the threads' program now. A thread may be started days later, when an upgrade has replaced the file. */
function readProgram(): string | URL {
  if (import.meta.url.endsWith('.ts')) return new URL('./io-thread.ts', import.meta.url);
  const file = fileURLToPath(new URL('../../program/io-thread.cjs', import.meta.url));
  const path = JSON.stringify(file);
  const module = `(function (require, __filename, exports) {${readFileSync(file, 'utf8')}\n})`;
  return `${module}(require('node:module').createRequire(${path}), ${path}, {});\n//# sourceURL=${file}`;
}

/** It outlasts a restart of the host within this process. */
let program: string | URL | undefined;

export class IoThreads implements WorkerThreads {
  readonly count: number;
  readonly #options: IoThreadsOptions;
  readonly #program = (program ??= readProgram());
  readonly #running = new Map<number, Calls<ThreadProcedures>>();

  constructor(options: IoThreadsOptions) {
    this.count = options.count;
    this.#options = options;
  }

  start(index: number): StartedWorker {
    const { count, log, logLevel, idleTimeoutMs, credentials, peer } = this.#options;
    const loggedLevels = logLevels.slice(logLevels.indexOf(logLevel));
    const { port1, port2: port } = new MessageChannel();
    const thread = new Worker(this.#program, {
      name: `io-${index}`,
      eval: typeof this.#program === 'string',
      workerData: { index, count, loggedLevels, idleTimeoutMs, port } satisfies ThreadData,
      transferList: [port],
      // It closes descriptors that this thread has opened.
      trackUnmanagedFds: false,
    });
    const calls = new Calls<ThreadProcedures>(channelOn(thread));
    calls.serve<MainProcedures>({
      ...{ credentials, peer },
      log: (level, rooms, message, fields) =>
        rooms.reduce((outer, room) => outer.child(room), log)[level](message, fields),
    });
    this.#running.set(index, calls);
    thread.on('error', (error: Error) => {
      this.#running.delete(index);
      this.abort(`I/O worker ${index} failed: ${error.stack}`);
    });
    thread.on('exit', () => {
      if (this.#running.has(index)) this.abort(`I/O worker ${index} has ended`);
    });
    return {
      channel: channelOn(port1),
      stop: () => {
        this.#running.delete(index);
        calls.notify('stop');
      },
    };
  }

  /** Passes a connection from the listener to its worker. Nobody who is not authenticated can start a worker. */
  accept(index: number, descriptor: number): void {
    const calls = this.#running.get(index);
    if (calls === undefined) closeSync(descriptor);
    else calls.notify('accept', descriptor);
  }

  sharedMemory(bytes: number): ArrayBufferLike {
    return new SharedArrayBuffer(bytes);
  }

  abort(reason: string): void {
    this.#options.log.error(`the daemon ends; guests keep running: ${reason}`);
    endProcess(1);
  }
}
