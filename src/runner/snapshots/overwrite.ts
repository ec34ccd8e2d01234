// Serves disks of a stopped VM, through their layers, to the job that writes them.

import type { HoldfastError } from '../../model/errors.ts';
import { chainOf } from '../../model/snapshots/chain.ts';
import type { DiskSpec } from '../../model/vm/vm.ts';
import type { ServedDisk } from '../../ports/guests.ts';
import type { BackendOf, OnError } from '../backends/backend.ts';
import { writeMetered } from '../backends/metered-writes.ts';
import type { RunnerContext } from '../context.ts';
import type { SnapshotVm } from './participant.ts';

/** Resolves when the content is durable. `write` gets the disks in their order, and must end when `obstacle` returns an error. */
export function overwriteDisks<Result>(
  context: RunnerContext,
  backendOf: BackendOf,
  held: SnapshotVm,
  disks: readonly DiskSpec[],
  write: (served: readonly ServedDisk[], obstacle: () => HoldfastError | null) => Promise<Result>,
): Promise<Result> {
  const { objects } = held;
  const names = disks.flatMap(({ name }) => chainOf(objects.spec, name));
  const failures: HoldfastError[] = [];
  const fail: OnError = (error) => void failures.push(error);
  const obstacle = () => failures[0] ?? objects.obstacle ?? objects.lossOf(names);
  const openings = disks.map((disk) => () => backendOf(disk).openInPlace(held, fail));
  return writeMetered(context, openings, fail, async (targets) => {
    const result = await write(
      targets.map(({ served }) => served),
      obstacle,
    );
    await objects.unlessOver(Promise.all(targets.map((one) => one.flush())), obstacle);
    const late = obstacle();
    if (late !== null) throw late;
    return result;
  });
}
