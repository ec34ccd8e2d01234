// The worker thread of `sim explore`: runs seeds one at a time and shrinks those that fail. Each run gets its own turn
// of the event loop, outside any promise.

import { parentPort } from 'node:worker_threads';
import { inOwnTurn, settlePromises } from '../../platform/promises.ts';
import { planOf } from '../../simulator/explore/draw/plan-of-seed.ts';
import {
  type Finding,
  findingOf,
  runSeed,
  type ShrunkFinding,
  shrinkFound,
} from './explore-seed.ts';

export type WorkerTask =
  | { readonly task: 'explore'; readonly seed: number; readonly skipsRecovery: boolean }
  | { readonly task: 'shrink'; readonly seed: number; readonly maxRuns: number };

/** Messages from a thread; the first one says that it is ready. */
export type WorkerMessage = { readonly task: 'ready' } | WorkerReply;

export type WorkerReply =
  | {
      readonly task: 'explore';
      readonly seed: number;
      readonly simulatedMs: number;
      readonly events: number;
      readonly faults: number;
      readonly found: Finding | null;
    }
  | ({ readonly task: 'shrink'; readonly seed: number } & ShrunkFinding);

const post = (message: WorkerMessage) => parentPort?.postMessage(message);

const settle = settlePromises();

// Stack traces cost time, and nobody reads them: most errors are answers of one host to another. A replay of the seed
// does not run in this thread, and has them.
Error.stackTraceLimit = 0;

parentPort?.on('message', (message: WorkerTask) => {
  const work = message.task === 'explore' ? explored(message) : shrunk(message);
  work.then(post, (error: unknown) => {
    // A run that throws is a bug of the simulator, so it ends the thread.
    setImmediate(() => {
      throw error;
    });
  });
});

async function explored(asked: { seed: number; skipsRecovery: boolean }): Promise<WorkerReply> {
  const { seed, skipsRecovery } = asked;
  const run = await inOwnTurn(() => runSeed(planOf(seed), settle, null, skipsRecovery));
  const { simulatedMs, events, done } = run;
  return { task: 'explore', seed, simulatedMs, events, faults: done.length, found: findingOf(run) };
}

async function shrunk({ seed, maxRuns }: { seed: number; maxRuns: number }): Promise<WorkerReply> {
  const result = await inOwnTurn(() => shrinkFound(planOf(seed), settle, maxRuns));
  return { task: 'shrink', seed, ...result };
}

post({ task: 'ready' });
