// Copies into a linked disk what it still shares with its parent. That changes nothing that a guest reads, so it can be
// interrupted and repeated at any point.

import { HoldfastError } from '../../model/errors.ts';
import type { VmId } from '../../model/ids.ts';
import type { Control } from '../../model/operations/control.ts';
import { withoutLink } from '../../model/storage/links.ts';
import type { RbdDisk } from '../../model/vm/rbd-disk.ts';
import { rbdDisks } from '../../model/vm/vm.ts';
import { unlessObstacle } from '../../ports/clock.ts';
import type { ImageWriters } from '../ceph/image-writers.ts';
import { assertParentGuestWatches } from '../ceph/parent-guest.ts';
import { type RunnerContext, viewOf } from '../context.ts';
import { explaining } from '../operations/explained.ts';
import type { Operation } from '../operations/held.ts';
import type { SharedParts } from '../parts.ts';
import { withListedClient } from './listed-client.ts';

const pollMs = 200;

/** Resolves with whether the disk was linked. The VM must run on this host, or be off. */
export function flattenDisk(
  context: RunnerContext,
  { operations, writers }: Pick<SharedParts, 'operations' | 'writers'>,
  vm: VmId,
  name: string,
  control: Control,
): Promise<boolean> {
  const { storage, cephPools, emit } = context;
  const what = `${viewOf(context, vm).name}/${name}`;
  const flatten = async (held: Operation): Promise<boolean> => {
    const disk = rbdDisks(viewOf(context, vm).spec.disks).find((one) => one.name === name);
    if (disk === undefined)
      throw new HoldfastError('conflict', 'it was removed or moved meanwhile', { hint: '' });
    const { isLinked } = await cephPools.provider(disk.storage).describe(disk.image);
    if (isLinked) await copyFromParent(context, writers, held, disk);
    else if (disk.linkDepth === undefined) return false;
    await storage.spareDisks.editSpec(vm, held.epoch, (spec) => withoutLink(spec, disk.image));
    emit('vm.diskFlattened', `Flattened ${what}`, held, { disk: name });
    return true;
  };
  return operations
    .run(vm, 'diskFlatten', control, flatten)
    .catch(explaining(`Cannot flatten ${what}`));
}

async function copyFromParent(
  context: RunnerContext,
  writers: ImageWriters,
  held: Operation,
  disk: RbdDisk,
): Promise<void> {
  const provider = context.cephPools.provider(disk.storage);
  await assertParentGuestWatches(context.storage, provider, disk.image);
  if (held.running === null) await writers.list(held, [], await writers.fenceFormer(held));
  await withListedClient(context, writers, held, disk, (image) => {
    const copied = image.flatten((part) => held.report(part * disk.sizeBytes, disk.sizeBytes));
    // After a cancellation the client is closed in order, which ends the copy.
    return unlessObstacle(context.clock, pollMs, copied, held.obstacle).catch((error: unknown) => {
      if (held.obstacle() === null) throw error;
    });
  }).catch((error: unknown) => {
    throw held.obstacle() ?? error;
  });
  held.assertWanted();
}
