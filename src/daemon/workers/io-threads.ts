// The `WorkerThreads` port on Node's worker threads.

import { closeSync, readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { MessageChannel, Worker, type WorkerOptions } from 'node:worker_threads';
import { crash, type Ending, endingBy } from '../../platform/crash-exit.ts';
import { type LogLevel, logLevels } from '../../platform/log.ts';
import { maxConnections } from '../../platform/net/tls-transport.ts';
import { builtFile, isBundled } from '../../platform/program-files.ts';
import type { Log } from '../../ports/log.ts';
import type { StartedWorker, WorkerThreads } from '../../ports/workers.ts';
import { Calls } from '../../storage/workers/calls.ts';
import {
  channelOn,
  type MainProcedures,
  type ThreadData,
  type ThreadPorts,
  type ThreadProcedures,
} from './thread-calls.ts';

export interface IoThreadsOptions extends Omit<MainProcedures, 'log'> {
  readonly count: number;
  readonly cacheBytes?: number;
  readonly log: Log;
  readonly logLevel: LogLevel;
  readonly idleTimeoutMs: number;
  /** Replaced in tests. */
  readonly createThread?: typeof newThread;
}

const retryMs = 250;

const newThread = (program: string | URL, options: WorkerOptions) => new Worker(program, options);

/** About half of the CPUs. The numbers have large common divisors, so that a worker's objects belong to few workers of a
 * host with another number, and few connections are needed. */
export function defaultWorkerCount(cpus = availableParallelism()): number {
  return [16, 12, 8, 6, 4, 3, 2].find((count) => count <= cpus / 2) ?? 1;
}

/** Reads a thread's program now. The thread may be started days later, when an upgrade has replaced the file. */
export function readProgram(name: 'io-thread' | 'transfer-thread'): string | URL {
  if (!isBundled) return new URL(`./${name}.ts`, import.meta.url);
  const file = builtFile(`${name}.cjs`);
  const path = JSON.stringify(file);
  const module = `(function (require, __filename, exports) {${readFileSync(file, 'utf8')}\n})`;
  return `${module}(require('node:module').createRequire(${path}), ${path}, {});\n//# sourceURL=${file}`;
}

/** It outlasts a restart of the host within this process. */
let program: string | URL | undefined;

export class IoThreads implements WorkerThreads {
  readonly count: number;
  readonly cacheBytes: number | undefined;
  readonly #options: IoThreadsOptions;
  readonly #program = (program ??= readProgram('io-thread'));
  readonly #running = new Map<number, Calls<ThreadProcedures>>();
  /** Accepted connections that are with the workers, where the listener no longer counts them. */
  #connections = 0;

  constructor(options: IoThreadsOptions) {
    this.count = options.count;
    this.cacheBytes = options.cacheBytes;
    this.#options = options;
  }

  start(index: number): StartedWorker {
    const { log, credentials, peer } = this.#options;
    const [core, platform] = [new MessageChannel(), new MessageChannel()];
    const calls = new Calls<ThreadProcedures>(channelOn(platform.port1));
    calls.serve<MainProcedures>({
      credentials,
      peer,
      log: (level, rooms, message, fields) =>
        rooms.reduce((outer, room) => outer.child(room), log)[level](message, fields),
    });
    this.#running.set(index, calls);
    this.#launch(index, { core: core.port2, platform: platform.port2 }, 1);
    return {
      channel: channelOn(core.port1),
      stop: () => {
        this.#running.delete(index);
        calls.notify('stop');
      },
    };
  }

  /** Starts a thread, and another if that fails before it has its ports: the process may be short of threads, descriptors
   * or memory for a moment. Such a thread has touched no disk. The watchdog limits how long this goes on. */
  #launch(index: number, ports: ThreadPorts, attempt: number): void {
    const { count, log, logLevel, idleTimeoutMs, createThread = newThread } = this.#options;
    const loggedLevels = logLevels.slice(logLevels.indexOf(logLevel));
    const retry = (reason: string) => {
      log[attempt === 1 ? 'error' : 'debug'](
        `cannot start I/O worker ${index}; retrying: ${reason}`,
      );
      setTimeout(() => {
        if (this.#running.has(index)) return this.#launch(index, ports, attempt + 1);
        ports.core.close();
        ports.platform.close();
      }, retryMs);
    };
    let thread: Worker;
    try {
      thread = createThread(this.#program, {
        name: `io-${index}`,
        eval: typeof this.#program === 'string',
        workerData: { index, count, loggedLevels, idleTimeoutMs } satisfies ThreadData,
        // It closes descriptors that this thread has opened.
        trackUnmanagedFds: false,
        // A small young generation frees the buffers of disk requests sooner, which halves the time of reads.
        // holdfast.service sets the same for the control thread: a semi-space is a third of it.
        resourceLimits: { maxYoungGenerationSizeMb: 24 },
      });
    } catch (error) {
      return retry(String(error));
    }
    let state: 'loading' | 'running' | 'ended' = 'loading';
    const ended = (reason: string, isFatal: boolean, ending?: Ending) => {
      const before = state;
      state = 'ended';
      if (before === 'loading') retry(reason);
      else if (before === 'running' && isFatal) this.abort(`I/O worker ${index} ${reason}`, ending);
    };
    thread.once('message', () => {
      if (state !== 'loading') return;
      state = 'running';
      thread.postMessage(ports, [ports.core, ports.platform]);
    });
    thread.on('error', (error: Error) => ended(`failed: ${error.stack}`, true, endingBy(error)));
    thread.on('exit', () => ended('has ended', this.#running.has(index)));
  }

  /** Passes a connection from the listener to its worker. Nobody who is not authenticated can start a worker. */
  accept(index: number, descriptor: number): void {
    const calls = this.#running.get(index);
    if (calls === undefined || this.#connections >= maxConnections) return closeSync(descriptor);
    this.#connections += 1;
    const ended = () => (this.#connections -= 1);
    calls.call('accept', descriptor).then(ended, ended);
  }

  closeRevoked(): void {
    for (const calls of this.#running.values()) calls.notify('closeRevoked');
  }

  sharedMemory(bytes: number): ArrayBufferLike {
    return new SharedArrayBuffer(bytes);
  }

  abort(reason: string, ending: Ending = { cause: 'error', message: reason }): void {
    this.#options.log.error(`the daemon ends; guests keep running: ${reason}`);
    crash(ending);
  }
}
