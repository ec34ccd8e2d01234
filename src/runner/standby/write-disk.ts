// Serves one disk of a stopped VM, through its layers, to the job that writes it.

import { HoldfastError } from '../../model/errors.ts';
import { chainOf } from '../../model/snapshots/chain.ts';
import type { DiskSpec } from '../../model/vm/vm.ts';
import type { RepositoryJob } from '../../ports/backup-repositories.ts';
import type { ServedObject } from '../../ports/hypervisor/disk-layers.ts';
import type { BackendOf, OnError } from '../backends/backend.ts';
import type { RunnerContext } from '../context.ts';
import type { SnapshotVm } from '../snapshots/participant.ts';

/** Resolves when the content is durable. */
export async function writeDisk(
  context: RunnerContext,
  backendOf: BackendOf,
  held: SnapshotVm,
  disk: DiskSpec,
  write: (served: ServedObject) => RepositoryJob<unknown>,
): Promise<void> {
  const { objects } = held;
  const names = chainOf(objects.spec, disk.name);
  const failures: HoldfastError[] = [];
  const fail: OnError = (error) => void failures.push(error);
  const obstacle = () => failures[0] ?? objects.obstacle ?? objects.lossOf(names);
  const target = await backendOf(disk).openInPlace(held, fail);
  let releaseSpace = (): void => {};
  let job: RepositoryJob<unknown> | undefined;
  try {
    if (target.object)
      releaseSpace = context.storage.space.reserve({ objects: [target.object] }, fail);
    job = write(target.served);
    await objects.unlessOver(
      job.done.then(() => target.flush()),
      obstacle,
    );
    const late = obstacle();
    if (late !== null) throw late;
  } finally {
    job?.cancel();
    releaseSpace();
    await target.close();
  }
}
