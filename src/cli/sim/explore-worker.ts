// The worker thread of `sim explore`: runs seeds one at a time and shrinks those that fail. Each run gets its own turn
// of the event loop, outside any promise.

import { parentPort, workerData } from 'node:worker_threads';
import { inOwnTurn, settlePromises } from '../../platform/promises.ts';
import type { CopyHits } from '../../simulator/explore/fault-points/copies.ts';
import { type Coverage, coverageOf } from './explore-coverage.ts';
import {
  type Finding,
  findingOf,
  planFor,
  runSeed,
  type Seed,
  type ShrunkFinding,
  shrinkFound,
} from './explore-seed.ts';

export type WorkerTask =
  | (Seed & { readonly task: 'explore'; readonly skipsRecovery: boolean })
  | (Seed & { readonly task: 'shrink'; readonly maxRuns: number });

/** Messages from a thread; the first one says that it is ready. */
export type WorkerMessage = { readonly task: 'ready' } | WorkerReply;

export type WorkerReply =
  | {
      readonly task: 'explore';
      readonly seed: number;
      readonly simulatedMs: number;
      readonly events: number;
      readonly faults: number;
      readonly midCopy: CopyHits;
      readonly coverage: Coverage;
      readonly found: Finding | null;
    }
  | ({ readonly task: 'shrink'; readonly seed: number } & ShrunkFinding);

const post = (message: WorkerMessage) => parentPort?.postMessage(message);

/** Shows the pool that this thread makes progress; see explore-thread.ts. */
const steps = workerData as Int32Array;
const settleOnce = settlePromises();

function settle(): void {
  settleOnce();
  Atomics.add(steps, 0, 1);
}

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

async function explored(asked: Seed & { skipsRecovery: boolean }): Promise<WorkerReply> {
  const { seed, kind, skipsRecovery } = asked;
  const plan = planFor(asked);
  const run = await inOwnTurn(() => runSeed(kind, plan, settle, null, skipsRecovery));
  const { simulatedMs, events, done, midCopy } = run;
  return {
    task: 'explore',
    seed,
    simulatedMs,
    events,
    faults: done.length,
    midCopy,
    coverage: coverageOf(plan, run),
    found: findingOf(run),
  };
}

async function shrunk(asked: Seed & { maxRuns: number }): Promise<WorkerReply> {
  const { seed, maxRuns } = asked;
  const result = await inOwnTurn(() => shrinkFound(asked, settle, maxRuns));
  return { task: 'shrink', seed, ...result };
}

post({ task: 'ready' });
