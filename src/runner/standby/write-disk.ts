// Serves one disk of a stopped VM, through its layers, to the job that writes it.

import { HoldfastError } from '../../model/errors.ts';
import { chainOf } from '../../model/snapshots/chain.ts';
import { type DiskSpec, isRbdDisk } from '../../model/vm/vm.ts';
import type { RepositoryJob } from '../../ports/backup-repositories.ts';
import type { ServedObject } from '../../ports/hypervisor/disk-layers.ts';
import type { BackendOf, OnError, OpenTarget } from '../backends/backend.ts';
import type { RunnerContext } from '../context.ts';
import { layerFormatOf } from '../snapshots/guest-chains.ts';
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
  const target = isRbdDisk(disk)
    ? await backendOf(disk).openTarget(held, { id: disk.name, role: 'target', disk }, fail, null)
    : await serveChain(context, held, disk.name);
  let releaseSpace = (): void => {};
  let job: RepositoryJob<unknown> | undefined;
  try {
    if (!isRbdDisk(disk)) {
      const { object } = await objects.growable(names.at(-1) ?? disk.name);
      releaseSpace = context.storage.space.reserve({ objects: [object] }, fail);
    }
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

async function serveChain(
  context: RunnerContext,
  { vm, objects }: SnapshotVm,
  name: string,
): Promise<OpenTarget> {
  const chain: ServedObject[] = [];
  for (const part of chainOf(objects.spec, name)) chain.push(await objects.open(part));
  if (chain.length === 1) {
    const io = await objects.io(name);
    return { served: await objects.open(name), flush: () => io.flush(), close: async () => {} };
  }
  const socket = context.socketPath(vm, 'follow');
  const served = await layerFormatOf(context).serve?.({
    chain,
    readOnly: false,
    socket,
    exportName: name,
  });
  if (served === undefined)
    throw new HoldfastError('bad-request', `${context.self} cannot write to a disk with snapshots`);
  return { served: { name, socket }, flush: () => served.flush(), close: () => served.close() };
}
