// Notices that the path of a running guest's disk is gone. The guest does not: it keeps its open file until it stops.

import { pathDisks } from '../model/vm/vm.ts';
import type { Job } from '../ports/jobs.ts';
import type { RunnerContext } from './context.ts';
import type { LocalVm, LocalVms } from './local-vms.ts';

const intervalMs = 60_000;

async function problemOf(
  { guests, storage }: RunnerContext,
  { vm }: LocalVm,
): Promise<string | null> {
  for (const { name, path } of pathDisks(storage.vm(vm)?.activeSpec.disks ?? [])) {
    const problem = await guests.pathProblem(path).catch(() => null);
    if (problem !== null) return `its ${name}, ${path}, cannot be opened again: ${problem}`;
  }
  return null;
}

export function watchPaths(context: RunnerContext, vms: LocalVms): void {
  async function run(job: Job): Promise<void> {
    for (const entry of [...vms.all()].filter(({ life }) => life.is('running'))) {
      const problem = await job.contain(entry.vm, () => problemOf(context, entry));
      if (problem === undefined || problem === entry.pathProblem) continue;
      entry.pathProblem = problem;
      vms.changed(entry);
    }
  }
  context.jobs.start('disk-paths', { intervalMs, run });
}
