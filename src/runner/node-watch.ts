// Keeps the guests of a host with several NUMA nodes on their home nodes, as long as those have CPU time to spare.

import type { Job } from '../ports/jobs.ts';
import type { RunnerContext } from './context.ts';

const intervalMs = 5000;

export function watchNodes({ jobs, guests }: RunnerContext): void {
  async function run(job: Job): Promise<void> {
    for (const { guest, bind } of (await guests.reviewNodes?.()) ?? [])
      await job.contain(guest.vm, bind);
  }
  if (guests.reviewNodes !== undefined) jobs.start('numa-nodes', { intervalMs, atTick: true, run });
}
