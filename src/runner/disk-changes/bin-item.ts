// Finds an item of the recycle bin for the holder of its VM's lock, and makes its disks safe to use again.

import { HoldfastError, isError } from '../../model/errors.ts';
import { isImageOf } from '../../model/storage/backing.ts';
import { requireItem, sparesOf } from '../../model/storage/disk-items.ts';
import type { DiskItem } from '../../model/storage/disk-move.ts';
import { isRbdDisk, isRemovedDisk } from '../../model/vm/vm.ts';
import { ImageFence } from '../ceph/image-fence.ts';
import { assertAdoptable } from '../ceph/image-ownership.ts';
import type { ImageWriters, LockedVm } from '../ceph/image-writers.ts';
import { moveStateIn, type RunnerContext, viewOf } from '../context.ts';

export function itemOf(context: RunnerContext, held: LockedVm, id: string): DiskItem {
  return requireItem(moveStateIn(context.storage, held.vm), id);
}

/** Throws unless all of the item is there. Its images' former clients are fenced, because no start has done that since. */
export async function prepareReturn(
  context: RunnerContext,
  writers: ImageWriters,
  held: LockedVm,
  item: DiskItem,
): Promise<void> {
  const { storage, cephPools, clock } = context;
  const obstacle = storage.bin.diskItem(held.vm, item.mark.id)?.obstacle ?? null;
  if (obstacle !== null) throw new HoldfastError('inaccessible', obstacle);
  const spares = sparesOf(moveStateIn(context.storage, held.vm), item);
  const retired = viewOf(context, held.vm).spec.disks.filter(
    (disk) => isRemovedDisk(disk) && disk.name in (item.tops ?? {}),
  );
  for (const disk of [...spares.map((one) => one.disk), ...retired].filter(isRbdDisk)) {
    await assertAdoptable(cephPools.provider(disk.storage), disk.image, held.vm).catch(
      (error: unknown) => {
        if (!isError(error, 'unknown-object')) throw error;
        throw new HoldfastError('conflict', `storage ${disk.storage} has no image ${disk.image}`);
      },
    );
  }
  const listed = writers.listed(held.vm).filter((it) => retired.some((one) => isImageOf(one, it)));
  const former = [...spares.flatMap(({ clients = [] }) => clients), ...listed];
  if (former.length > 0) await new ImageFence(cephPools, clock).fence(former);
  if (listed.length > 0) await writers.list(held, [], listed);
}
