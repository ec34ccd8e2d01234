// Notices that the path of a running guest's disk is gone. The guest does not: it keeps its open file until it stops.

import { pathDisks } from '../model/vm/vm.ts';
import { pause } from '../ports/clock.ts';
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

/** Runs until the daemon stops. */
export async function watchPaths(context: RunnerContext, vms: LocalVms): Promise<void> {
  for (;;) {
    await pause(context.clock, intervalMs);
    if (vms.isClosed) return;
    for (const entry of [...vms.all()].filter(({ life }) => life.is('running'))) {
      const problem = await problemOf(context, entry);
      if (problem === entry.pathProblem) continue;
      entry.pathProblem = problem;
      vms.changed(entry);
    }
  }
}
