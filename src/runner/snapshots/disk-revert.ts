// The hard disks' part in a revert: their set, their sizes and their layers. See docs/internals/protocols/snapshots.md.

import { HoldfastError } from '../../model/errors.ts';
import { chainOf, coveredDisks, partsOf } from '../../model/snapshots/chain.ts';
import { sizeAt, withDiskRetired, withDisksOf } from '../../model/snapshots/disk-history.ts';
import { assertDisksMayLeave } from '../../model/storage/path-writers.ts';
import { problemText } from '../../model/storage-problem.ts';
import { imagesOf, objectDisks, type VmSnapshot, type VmSpec } from '../../model/vm/vm.ts';
import { pathWritersOf } from '../../storage/api/path-writer-lists.ts';
import type { RunnerContext } from '../context.ts';
import { stepsFor } from './layers/new-layer.ts';
import type { SnapshotVm } from './participant.ts';

/** A revert that has begun keeps the VM from starting, so it begins only if all that it reads is there. */
export function assertRevertible(
  { self, storage, cephPools }: RunnerContext,
  { vm, epoch, objects }: SnapshotVm,
  snapshot: VmSnapshot,
): void {
  const { spec } = objects;
  const reverted = withDisksOf(spec, snapshot);
  assertDisksMayLeave(pathWritersOf(storage, vm), { holder: self, epoch }, spec, reverted);
  const disks = coveredDisks(reverted);
  if (disks.length === 0) {
    throw new HoldfastError('conflict', 'all its disks have been deleted', { hint: '' });
  }
  const sources = partsOf(spec, snapshot.id).flatMap(({ of }) =>
    of ? chainOf(spec, of, snapshot.id) : [],
  );
  const loss = objects.lossOf(sources);
  if (loss !== null) throw loss;
  const found = cephPools.problemOf(imagesOf(disks));
  if (found === null) return;
  const text = `storage ${found.storage} cannot be used now: ${problemText(found.problem)}`;
  throw new HoldfastError('storage-unavailable', text);
}

/** May be repeated. Resolves with the optional disks that have become inaccessible meanwhile. They must not delay the start,
 * nor return with later content, so they stay only in the snapshots. */
export async function revertDisks(
  context: RunnerContext,
  { vm, objects }: SnapshotVm,
  snapshot: VmSnapshot,
): Promise<string[]> {
  const { id } = snapshot;
  const later = objectDisks(objects.spec.disks).filter((part) => (part.snapshot ?? 0) > id);
  // A disk that the snapshot has skipped keeps its content, so its later layers are merged.
  await objects.drop(later.filter(({ of = '' }) => snapshot.disks?.[of] !== null));
  context.probe.reached({ at: 'snapshot.laterDropped', vm, snapshot: id });
  const layers = partsOf(objects.spec, id).filter(({ media }) => media === 'layer');
  const away = objectDisks(withDisksOf(objects.spec, snapshot).disks)
    .filter(({ name, required }) => required === false && layers.some(({ of }) => of === name))
    .map(({ name }) => name)
    .filter((name) => objects.lossOf(chainOf(objects.spec, name, id)) !== null);
  await objects.change((spec: VmSpec) => away.reduce(withDiskRetired, withDisksOf(spec, snapshot)));
  for (const layer of layers) {
    const { name, of: disk = '' } = layer;
    const sizeBytes = sizeAt(objects.spec, snapshot, disk);
    if (sizeBytes === null || away.includes(disk)) continue;
    const header = stepsFor(context, layer).emptyHeader(sizeBytes);
    if (objects.lossOf([name]) === null) await objects.overwrite(layer, header);
    else await objects.add(layer, disk, header);
    context.probe.reached({ at: 'snapshot.layerEmptied', vm, snapshot: id });
  }
  return away;
}
