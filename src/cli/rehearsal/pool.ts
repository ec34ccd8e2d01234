// Runs the cases of a rehearsal on worker threads.

import { once } from 'node:events';
import { availableParallelism } from 'node:os';
import { setFlagsFromString } from 'node:v8';
import { Worker } from 'node:worker_threads';
import type { RehearsedCase } from '../../model/ha/rehearsal.ts';
import { entryPoint } from '../../platform/program-files.ts';
import type { ClusterModel } from '../../schema/cluster/model.ts';
import { chooseCases } from '../../simulator/rehearsal/cases.ts';
import type { Rehearsal, RehearsalRequest } from '../../simulator/rehearsal/rehearse.ts';

/** Each holds a whole cluster in memory. */
const maxThreads = 4;
const program = entryPoint('rehearsal-worker');

/** The results are in the order of `ids`. Once `signal` is aborted, it returns those that are done. */
export async function rehearseAll(
  model: ClusterModel,
  ids: readonly string[],
  onDone: () => void = () => {},
  signal?: AbortSignal,
): Promise<Rehearsal[]> {
  // Garbage is collected on the workers' own threads, which have a low priority, and less often.
  setFlagsFromString('--no-parallel-scavenge');
  setFlagsFromString('--max-semi-space-size=32');
  const results: Rehearsal[] = [];
  const queue = [...ids.entries()];
  async function work(worker: Worker): Promise<void> {
    // From the end, where the longest cases are.
    for (let next = queue.pop(); next !== undefined; next = queue.pop()) {
      const [index, id] = next;
      worker.postMessage({ model, id } satisfies RehearsalRequest);
      [results[index]] = (await once(worker, 'message', { signal })) as [Rehearsal];
      onDone();
    }
  }
  const workers: Worker[] = [];
  try {
    // One after another: `settlePromises` toggles a flag of the whole process.
    while (workers.length < Math.min(ids.length, availableParallelism(), maxThreads)) {
      const worker = new Worker(program);
      workers.push(worker);
      await once(worker, 'message', { signal });
    }
    await Promise.all(workers.map(work));
    return results;
  } catch (error) {
    if (signal?.aborted !== true) throw error;
    return results.filter((it) => it !== undefined);
  } finally {
    await Promise.all(workers.map((worker) => worker.terminate()));
  }
}

/** Rejects with `bad-request` if the cluster has no such case. */
export async function predict(model: ClusterModel, id: string): Promise<RehearsedCase> {
  chooseCases(model, [id]);
  const [{ result }] = (await rehearseAll(model, [id])) as [Rehearsal];
  return result;
}
