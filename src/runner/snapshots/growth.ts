// Grows a disk that has layers. Only its top layer grows, so the snapshots keep their sizes.

import { HoldfastError } from '../../model/errors.ts';
import { chainOf, layersOf } from '../../model/snapshots/chain.ts';
import type { ObjectDisk } from '../../model/vm/vm.ts';
import type { RunnerContext } from '../context.ts';
import { stepsFor } from './layers/new-layer.ts';
import type { SnapshotVm } from './participant.ts';

/** Makes room in the top layer's object, which changes nothing that a guest sees. */
export async function prepareChainGrowth(
  context: RunnerContext,
  held: SnapshotVm,
  disk: string,
  sizeBytes: number,
): Promise<void> {
  const { objects } = held;
  const loss = objects.lossOf(chainOf(objects.spec, disk));
  if (loss !== null) throw loss;
  const top = topLayerOf(held, disk);
  await objects.grow(top.name, stepsFor(context, top).objectBytes(sizeBytes));
}

/** Follows `prepareChainGrowth`, and may be repeated. */
export async function growChain(
  context: RunnerContext,
  held: SnapshotVm,
  disk: string,
  sizeBytes: number,
): Promise<void> {
  await stepsFor(context, topLayerOf(held, disk)).grow(held, disk, sizeBytes);
  if (held.objects.isInGuest(disk))
    await held.running?.guest.diskSizes?.grow(disk, sizeBytes, true);
}

function topLayerOf({ objects }: SnapshotVm, disk: string): ObjectDisk {
  const top = layersOf(objects.spec, disk).at(-1);
  if (top === undefined) throw new HoldfastError('conflict', `${disk} has lost its layers`);
  return top;
}
