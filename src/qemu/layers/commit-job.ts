// QEMU's block-commit job, which merges a layer into the node below it. It is finalised by hand, so the layer stays in
// its chain until `end`. The job for the top layer is a mirror: it has to be completed before it is `pending`.

import { type Clock } from '../../ports/clock.ts';
import type { MergeProgress } from '../../ports/hypervisor/disk-layers.ts';
import { awaitStep, endJob, healthyJob, stepTimeoutMs } from '../qmp/block-job.ts';
import { type QmpClient } from '../qmp/qmp.ts';

export const mergeJob = { id: 'layer-merge', what: 'the merge' } as const;
const { id, what } = mergeJob;
/** A guest that keeps writing may never let the job catch up. This much is copied while its processors are stopped. */
const lastBytes = 8 * 1024 * 1024;

export class CommitJob {
  readonly #qmp: () => QmpClient;
  readonly #clock: Clock;

  constructor(qmp: () => QmpClient, clock: Clock) {
    this.#qmp = qmp;
    this.#clock = clock;
  }

  async start(nodes: { root: string; layer: string; below: string }): Promise<void> {
    const { root, layer, below } = nodes;
    const job = { 'job-id': id, 'auto-finalize': false, 'auto-dismiss': false };
    // QEMU insists on writing a name into the header of the layer above. By default that is a path of this host.
    const header = layer === root ? {} : { 'backing-file': below };
    const commit = { device: root, 'top-node': layer, 'base-node': below, ...header };
    await this.#qmp().execute('block-commit', { ...job, ...commit }, stepTimeoutMs);
  }

  /** `isTop`: the guest writes to the layer. */
  async progress(isTop: boolean): Promise<MergeProgress> {
    const job = await healthyJob(this.#qmp(), id, what);
    const copiedBytes = Number(job['current-progress']);
    const totalBytes = Number(job['total-progress']);
    const isClose = isTop && copiedBytes > 0 && totalBytes - copiedBytes <= lastBytes;
    const isReady = isClose || job['status'] === 'ready' || job['status'] === 'pending';
    return { copiedBytes, totalBytes, isReady };
  }

  /** Resolves when nothing is left to copy. A mirror has then flushed its target, too. */
  async complete(): Promise<void> {
    let isCompleted = false;
    await awaitStep(this.#clock, what, async () => {
      const { status } = await healthyJob(this.#qmp(), id, what);
      if (status === 'ready' && !isCompleted) {
        await this.#qmp().execute('job-complete', { id });
        isCompleted = true;
      }
      return status === 'pending';
    });
  }

  /** Resolves when there is no job. Only a job that is `pending` can take the layer out. */
  async end(outcome: 'merged' | 'kept'): Promise<void> {
    await endJob(this.#qmp, this.#clock, id, what, outcome === 'merged' ? 'finalize' : 'cancel');
  }
}
