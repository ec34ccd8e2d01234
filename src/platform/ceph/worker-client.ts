// Runs the Ceph worker, and calls it. Ceph's libraries can block for ever and abort on a failed assertion, so they never
// run in the daemon. A worker that has died is started again by the next call, and one that is stuck is killed.

import { type ChildProcess, fork } from 'node:child_process';
import { HoldfastError } from '../../model/errors.ts';
import type { Log } from '../../ports/log.ts';
import { entryPoint } from '../program-files.ts';
import {
  type CallName,
  type Calls,
  monotonicMs,
  type Reply,
  type Request,
  type Setup,
  timeoutCodeOf,
} from './calls.ts';

export interface WorkerOptions {
  /** The storage's name, for messages. */
  readonly storage: string;
  readonly setup: () => Setup;
  readonly log: Log;
  readonly prefix: readonly string[];
  /** False if the worker has state that a new one would lack. */
  readonly restarts: boolean;
}

interface Pending {
  readonly name: CallName;
  timer: NodeJS.Timeout;
  readonly resolve: (value: unknown) => void;
  readonly reject: (error: HoldfastError) => void;
}

/** A call that is this late has blocked one of the worker's threads permanently. */
const stuckAfterMs = 120_000;
/** A starved host may take this long to load the worker's program. */
const startTimeoutMs = 60_000;
/** Each call into the libraries blocks a thread. The worker limits its calls to fewer than these. */
const threads = 64;

export class WorkerClient {
  readonly #options: WorkerOptions;
  readonly #pending = new Map<number, Pending>();
  #child: ChildProcess | null = null;
  /** Null once the worker has loaded its program. */
  #starting: Promise<void> | null = null;
  #lastId = 0;
  #isClosed = false;

  constructor(options: WorkerOptions) {
    this.#options = options;
  }

  /** Resolves when the worker takes calls, has failed, or has had its time to start. */
  async started(): Promise<void> {
    if (this.#isClosed) return;
    this.#child ??= this.#start();
    await this.#starting;
  }

  call<Name extends CallName>(
    name: Name,
    args: Parameters<Calls[Name]>,
    timeoutMs: number,
  ): ReturnType<Calls[Name]> {
    const result = new Promise((resolve, reject) => {
      if (this.#isClosed) throw this.#closedError();
      const child = (this.#child ??= this.#start());
      const id = (this.#lastId += 1);
      const timeOut = (): void => {
        const what =
          this.#starting === null ? 'Ceph did not answer' : 'the Ceph worker did not start';
        const text = `Storage ${this.#options.storage}: ${what} within ${timeoutMs / 1000} s`;
        reject(new HoldfastError(timeoutCodeOf(name), text));
        pending.timer = setTimeout(() => this.#end(child, 'is stuck'), stuckAfterMs).unref();
      };
      const pending: Pending = { name, resolve, reject, timer: setTimeout(timeOut, timeoutMs) };
      this.#pending.set(id, pending);
      const request: Request = { id, name, args, deadlineMs: monotonicMs() + timeoutMs };
      if (child.connected) child.send(request);
    });
    return result as ReturnType<Calls[Name]>;
  }

  close(): void {
    this.#isClosed = true;
    if (this.#child !== null) this.#end(this.#child, null);
  }

  #start(): ChildProcess {
    const setup = this.#options.setup();
    const [execPath, ...execArgv] = [...this.#options.prefix, process.execPath];
    const child = fork(entryPoint('rbd-worker'), {
      execPath,
      execArgv,
      env: { ...process.env, UV_THREADPOOL_SIZE: String(threads) },
      serialization: 'advanced',
      stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
    });
    this.#starting = new Promise((resolve) => {
      const timer = setTimeout(resolve, startTimeoutMs);
      const done = (): void => {
        clearTimeout(timer);
        resolve();
      };
      child.once('message', done).once('error', done).once('exit', done);
    });
    child.on('message', (reply: Reply | 'started') => {
      if (reply !== 'started') this.#onReply(reply);
      else if (this.#child === child) this.#starting = null;
    });
    child.on('error', (error) => this.#end(child, `has failed (${error.message})`));
    child.on('exit', (code, signal) => this.#end(child, `has exited (${signal ?? code})`));
    // While a call is pending, its timer keeps this process alive.
    child.unref();
    child.channel?.unref();
    if (child.connected) child.send(setup);
    return child;
  }

  #onReply(reply: Reply): void {
    const pending = this.#pending.get(reply.id);
    if (pending === undefined) return;
    this.#pending.delete(reply.id);
    clearTimeout(pending.timer);
    if ('value' in reply) return pending.resolve(reply.value);
    const text = `Storage ${this.#options.storage}: ${reply.message}`;
    pending.reject(new HoldfastError(reply.code, text, { hint: '' }));
  }

  /** `what` is null if the worker is no longer needed. */
  #end(child: ChildProcess, what: string | null): void {
    if (this.#child !== child) return;
    const { storage, log, restarts } = this.#options;
    this.#child = null;
    this.#isClosed ||= !restarts;
    child.kill('SIGKILL');
    if (what !== null) log.warn(`the Ceph worker ${what}`, { storage });
    for (const { name, timer, reject } of this.#pending.values()) {
      clearTimeout(timer);
      const text = `Storage ${storage}: the Ceph worker ${what}`;
      reject(what === null ? this.#closedError() : new HoldfastError(timeoutCodeOf(name), text));
    }
    this.#pending.clear();
  }

  #closedError(): HoldfastError {
    return new HoldfastError(
      'stopped',
      `The connection to storage ${this.#options.storage} is closed`,
    );
  }
}
