// Grows a disk that has layers. Only its top layer grows, so the snapshots keep their sizes.

import { chainOf } from '../../model/snapshots/chain.ts';
import type { RunnerContext } from '../context.ts';
import { layerFormatOf } from './guest-chains.ts';
import type { SnapshotVm } from './participant.ts';

/** Makes room in the top layer's object, which changes nothing that a guest sees. */
export async function prepareChainGrowth(
  context: RunnerContext,
  { objects }: SnapshotVm,
  disk: string,
  sizeBytes: number,
): Promise<void> {
  const chain = chainOf(objects.spec, disk);
  const loss = objects.lossOf(chain);
  if (loss !== null) throw loss;
  await objects.grow(chain.at(-1) ?? disk, layerFormatOf(context).objectBytes(sizeBytes));
}

/** Follows `prepareChainGrowth`, and may be repeated. */
export async function growChain(
  context: RunnerContext,
  { objects, running }: SnapshotVm,
  disk: string,
  sizeBytes: number,
): Promise<void> {
  if (objects.isInGuest(disk)) return running?.guest.diskSizes?.grow(disk, sizeBytes, true);
  await layerFormatOf(context).grow(await objects.openChain(disk), sizeBytes);
}
