// The worker pool of `sim explore`. Hands seeds to threads until the seeds or the time run out, or enough failures are
// found. Then shrinks the failures, one per thread.

import { setFlagsFromString } from 'node:v8';
import { Worker } from 'node:worker_threads';
import { simulationFlags } from '../../platform/simulation-flags.ts';
import {
  type CopyHits,
  copyKinds,
  noCopyHits,
} from '../../simulator/explore/fault-points/copies.ts';
import { addCoverage, type Coverage, noCoverage } from './explore-coverage.ts';
import type { Finding, PlanKind, ShrunkFinding } from './explore-seed.ts';
import type { WorkerMessage, WorkerReply, WorkerTask } from './explore-worker.ts';

export interface PoolOptions {
  /** The first seed, and how many to run. */
  readonly from: number;
  readonly seeds: number;
  readonly kind: PlanKind;
  readonly jobs: number;
  /** When to stop, by `performance.now()`. */
  readonly untilMs: number;
  readonly stopAfter: number;
  readonly closed: AbortSignal;
  /** Look for violated invariants only. */
  readonly skipsRecovery: boolean;
  /** How many runs shrinking one finding may take; 0 if findings are not to be shrunk. */
  readonly shrinkRuns: number;
  readonly onProgress: (progress: Progress) => void;
  readonly onFound: (finding: Finding) => void;
}

export interface Progress {
  readonly seeds: number;
  readonly simulatedMs: number;
  readonly events: number;
  readonly faults: number;
  readonly midCopy: CopyHits;
  readonly found: number;
}

export interface PoolResult extends Progress {
  readonly coverage: Coverage;
  readonly findings: readonly Finding[];
  readonly shrunk: ReadonlyMap<number, ShrunkFinding>;
}

export async function explorePool(options: PoolOptions): Promise<PoolResult> {
  const { from, kind, skipsRecovery } = options;
  let begun = 0;
  const findings: Finding[] = [];
  const shrunk = new Map<number, ShrunkFinding>();
  const sum = { seeds: 0, simulatedMs: 0, events: 0, faults: 0, midCopy: noCopyHits(), found: 0 };
  const coverage = noCoverage();
  const toShrink: Finding[] = [];
  let hasFailed = false;

  const isOver = () =>
    hasFailed ||
    options.closed.aborted ||
    findings.length >= options.stopAfter ||
    performance.now() >= options.untilMs;

  function nextTask(): WorkerTask | null {
    if (!isOver() && begun < options.seeds)
      return { task: 'explore', seed: from + begun++, kind, skipsRecovery };
    const finding = toShrink.shift();
    if (finding === undefined || options.shrinkRuns === 0 || options.closed.aborted) return null;
    return { task: 'shrink', seed: finding.seed, kind, maxRuns: options.shrinkRuns };
  }

  function take(reply: WorkerReply): void {
    if (reply.task === 'shrink') {
      shrunk.set(reply.seed, reply);
      return;
    }
    sum.seeds += 1;
    sum.simulatedMs += reply.simulatedMs;
    sum.events += reply.events;
    sum.faults += reply.faults;
    for (const copy of copyKinds) sum.midCopy[copy] += reply.midCopy[copy];
    addCoverage(coverage, reply.coverage);
    if (reply.found !== null && findings.length < options.stopAfter) {
      findings.push(reply.found);
      sum.found += 1;
      toShrink.push(reply.found);
      options.onFound(reply.found);
    }
    options.onProgress(sum);
  }

  const threads: Promise<void>[] = [];
  try {
    for (let job = 0; job < options.jobs; job += 1) {
      // Workers start one after the other, because a worker that starts uses a switch of the whole process.
      const worker = await startWorker();
      const thread = work(worker, nextTask, take);
      // Reported when all are awaited; the others end their seed.
      thread.catch(() => {
        hasFailed = true;
      });
      threads.push(thread);
    }
  } finally {
    await Promise.all(threads);
  }
  return { ...sum, coverage, findings, shrunk };
}

async function startWorker(): Promise<Worker> {
  for (const flag of simulationFlags) setFlagsFromString(flag);
  const program = new URL(
    `./explore-worker${import.meta.url.endsWith('.ts') ? '.ts' : '.js'}`,
    import.meta.url,
  );
  const worker = new Worker(program);
  await heard(worker, 'ready');
  return worker;
}

/** Runs tasks on one thread until there are no more. */
async function work(
  worker: Worker,
  next: () => WorkerTask | null,
  take: (reply: WorkerReply) => void,
): Promise<void> {
  try {
    for (let task = next(); task !== null; task = next()) {
      worker.postMessage(task);
      const { seed } = task;
      const reply = await heard(worker, task.task).catch((cause: unknown) => {
        throw new Error(`seed ${seed}: ${String(cause)}`, { cause });
      });
      take(reply);
    }
  } finally {
    await worker.terminate();
  }
}

/** The next message of the thread, which must be of that kind; rejects if the thread ends first. */
function heard<Kind extends WorkerMessage['task']>(
  worker: Worker,
  kind: Kind,
): Promise<Extract<WorkerMessage, { readonly task: Kind }>> {
  return new Promise((resolve, reject) => {
    const exited = () => reject(new Error('an explore worker exited'));
    worker.once('error', reject);
    worker.once('exit', exited);
    worker.once('message', (message: WorkerMessage) => {
      worker.off('error', reject);
      worker.off('exit', exited);
      if (message.task === kind) {
        resolve(message as Extract<WorkerMessage, { readonly task: Kind }>);
      } else reject(new Error(`an explore worker replied with ${message.task} instead of ${kind}`));
    });
  });
}
