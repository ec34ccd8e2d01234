// The backup worker: a child process of the daemon that does all I/O, hashing, compression and encryption of one call.

import { setPriority } from 'node:os';
import { setImmediate, setTimeout as sleep } from 'node:timers/promises';
import { attempt } from 'es-toolkit/util';
import { errorData, HoldfastError } from '../../model/errors.ts';
import type { Order, Progress, Reply, Request } from '../calls.ts';
import { carryOut } from './carry-out.ts';
import type { Job } from './job.ts';
import { ThreadPool } from './threads/thread-pool.ts';

const reportEveryMs = 100;
/** After each report. So a fill keeps a fifth of its time, however long guests wait. */
const maxPauseMs = 400;
const cleanUpMs = 5000;
/** Guests and the daemon come first. */
const niceness = 5;

let running: AbortController | null = null;
let pauseMs = 0;
/** Of the next call, or of the one that is running. */
let threads = new ThreadPool(1);
let onConfirmed = (): void => {};

function send(reply: Reply): void {
  if (process.connected) process.send?.(reply);
}

function newJob(signal: AbortSignal): Job {
  let progress: Progress = { doneBytes: 0, totalBytes: 0 };
  let reportedAtMs = performance.now();
  return {
    signal,
    threads,
    progress(doneBytes, totalBytes, live) {
      progress = { doneBytes, totalBytes, ...live };
    },
    confirm: () =>
      new Promise((resolve, reject) => {
        signal.throwIfAborted();
        signal.addEventListener('abort', () => reject(signal.reason as Error));
        onConfirmed = resolve;
        send({ wantsConfirmation: true });
      }),
    async step() {
      if (performance.now() - reportedAtMs >= reportEveryMs) {
        const owedMs = Math.min(pauseMs, maxPauseMs);
        pauseMs = 0;
        reportedAtMs = performance.now() + owedMs;
        send({ progress });
        await setImmediate();
      }
      const restMs = reportedAtMs - performance.now();
      if (restMs > 0) await sleep(restMs);
      signal.throwIfAborted();
    },
  };
}

const cancel = (): void =>
  running?.abort(new HoldfastError('stopped', 'The operation was cancelled'));
/** An ordinary exit would wait for the threads, which may be blocked. */
const die = (): void => void process.kill(process.pid, 'SIGKILL');

async function answer(request: Request): Promise<void> {
  running = new AbortController();
  send({ hasBegun: true });
  try {
    send({ value: await carryOut(request, newJob(running.signal)) });
  } catch (error) {
    send(errorData(error));
  }
  running = null;
  threads.close();
  threads = new ThreadPool(1);
  if (!process.connected) die();
}

process.on('message', (message: Request | Order) => {
  if (message === 'cancel') cancel();
  else if (message === 'confirmed') onConfirmed();
  else if ('pauseMs' in message) pauseMs += message.pauseMs;
  else if ('threads' in message) threads.limit = message.threads;
  else void answer(message);
});
process.on('disconnect', () => {
  cancel();
  setTimeout(die, running === null ? 0 : cleanUpMs);
});
process.on('error', cancel);
// Signals to the daemon's process group are for the daemon, which cancels the call.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => undefined);
attempt(() => setPriority(niceness)); // fails if it is lower already
