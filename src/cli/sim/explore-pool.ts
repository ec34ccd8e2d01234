// The worker pool of `sim explore`. Hands seeds to threads until the seeds or the time run out, or enough failures are
// found. Then shrinks the failures, one per thread.

import { Mutex } from '../../model/primitives/mutex.ts';
import {
  type CopyHits,
  copyKinds,
  noCopyHits,
} from '../../simulator/explore/fault-points/copies.ts';
import { addCoverage, type Coverage, noCoverage } from './explore-coverage.ts';
import type { Finding, PlanKind, ShrunkFinding } from './explore-seed.ts';
import { ExploreThread } from './explore-thread.ts';
import type { WorkerReply, WorkerTask } from './explore-worker.ts';

export interface PoolOptions {
  /** The first seed, and how many to run. */
  readonly from: number;
  readonly seeds: number;
  readonly kind: PlanKind;
  readonly jobs: number;
  /** When to stop, by `performance.now()`. */
  readonly untilMs: number;
  readonly stopAfter: number;
  /** A seed fails if none of its simulated events ends for so long. */
  readonly stuckAfterSeconds: number;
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

  /** False: there are enough findings already. */
  function report(finding: Finding): boolean {
    if (findings.length >= options.stopAfter) return false;
    findings.push(finding);
    sum.found += 1;
    options.onFound(finding);
    return true;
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
    if (reply.found !== null && report(reply.found)) toShrink.push(reply.found);
    options.onProgress(sum);
  }

  /** A finding without progress is not shrunk, because each attempt would take the whole timeout. */
  function takeStuck({ task, seed }: WorkerTask): void {
    if (task === 'shrink') return;
    const text = `no simulated event has ended for ${options.stuckAfterSeconds} s, which indicates an endless loop`;
    sum.seeds += 1;
    report({ seed, invariant: 'progress', atMs: null, text });
    options.onProgress(sum);
  }

  const starts = new Mutex();
  const start = () => starts.run(() => ExploreThread.start());

  /** Runs tasks on one thread until there are no more. */
  async function work(): Promise<void> {
    let thread = await start();
    try {
      for (let task = nextTask(); task !== null; task = nextTask()) {
        const reply = await thread.run(task, options.stuckAfterSeconds);
        if (reply !== null) take(reply);
        else {
          takeStuck(task);
          await thread.end();
          thread = await start();
        }
      }
    } finally {
      await thread.end();
    }
  }

  const threads = Array.from({ length: options.jobs }, work);
  // Reported when all are awaited; the others end their seed.
  for (const thread of threads) thread.catch(() => (hasFailed = true));
  await Promise.all(threads);
  return { ...sum, coverage, findings, shrunk };
}
