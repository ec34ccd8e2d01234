// Notices that the path of a running guest's disk is gone or names another disk, or that no other host has the disk. The
// guest does not: it keeps its open file until it stops.

import { accepts } from '../model/vm/path-identity.ts';
import { pathDisks } from '../model/vm/vm.ts';
import type { Job } from '../ports/jobs.ts';
import type { RunnerContext } from './context.ts';
import type { LocalVm, LocalVms } from './local-vms.ts';
import { otherDiskText, type PathIdentities } from './path-identities.ts';

const intervalMs = 60_000;

type Findings = Pick<LocalVm, 'pathProblem' | 'unsharedPath'>;

async function examine(
  { self, guests, storage }: RunnerContext,
  identities: PathIdentities,
  { vm }: LocalVm,
): Promise<Findings> {
  const spec = storage.vm(vm)?.activeSpec;
  let unsharedPath: string | null = null;
  if (spec === undefined) return { pathProblem: null, unsharedPath };
  for (const disk of pathDisks(spec.disks)) {
    const its = `its ${disk.name}, ${disk.path},`;
    const found = await guests.pathIdentity(disk.path).catch(() => null);
    const problem = found === null ? await guests.pathProblem(disk.path).catch(() => null) : null;
    if (problem !== null)
      return { pathProblem: `${its} cannot be opened again: ${problem}`, unsharedPath };
    if (found === null) continue;
    if (!accepts(disk, found))
      return { pathProblem: `${its} cannot be opened again: ${otherDiskText}`, unsharedPath };
    // A guest from before the upgrade, or a disk that has moved. The next run repeats a write that fails.
    const known = await identities.record(vm, disk, found).catch(() => disk);
    if (spec.protected && (await identities.isUnshared(spec, known)))
      unsharedPath ??= `no host but ${self} has ${its.slice(0, -1)}`;
  }
  return { pathProblem: null, unsharedPath };
}

export function watchPaths(
  context: RunnerContext,
  vms: LocalVms,
  identities: PathIdentities,
): void {
  async function run(job: Job): Promise<void> {
    for (const entry of [...vms.all()].filter(({ life }) => life.is('running'))) {
      const found = await job.contain(entry.vm, () => examine(context, identities, entry));
      if (found === undefined) continue;
      if (found.pathProblem === entry.pathProblem && found.unsharedPath === entry.unsharedPath)
        continue;
      Object.assign(entry, found);
      vms.changed(entry);
    }
  }
  context.jobs.start('disk-paths', { intervalMs, run });
}
