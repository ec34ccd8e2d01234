// Deletes a spare on Ceph that is garbage: an RBD image, or only some of its snapshots.

import type { VmId } from '../../model/ids.ts';
import type { SpareDisk } from '../../model/storage/disk-move.ts';
import { rbdSnapshotName } from '../../model/vm/snapshot.ts';
import { isRbdDisk } from '../../model/vm/vm.ts';
import type { RunnerContext } from '../context.ts';
import { ImageFence } from './image-fence.ts';
import { releaseImage } from './image-ownership.ts';
import { assertParentGuestWatches, type VmRecords } from './parent-guest.ts';

interface Parts extends Pick<RunnerContext, 'cephPools' | 'clock' | 'log'> {
  readonly storage: VmRecords;
}

/** `isIdle`: the spare's clients have closed the image. */
export async function removeSpareImage(
  { cephPools, clock, log, storage }: Parts,
  vm: VmId,
  { disk, clients = [], snapshots = [], keepsImage }: SpareDisk,
  isIdle = false,
): Promise<void> {
  if (!isRbdDisk(disk)) return;
  if (cephPools.isUndefined(disk.storage)) {
    if (keepsImage) return;
    return log.warn(`image ${disk.image} is kept: there is no storage ${disk.storage}`, { vm });
  }
  const pool = cephPools.provider(disk.storage);
  const names = snapshots.map((id) => rbdSnapshotName(vm, id));
  if (keepsImage) {
    for (const name of names) await pool.removeSnapshot(disk.image, name);
    return;
  }
  await new ImageFence(cephPools, clock).fence(clients, isIdle);
  if (disk.linkDepth !== undefined) await assertParentGuestWatches(storage, pool, disk.image);
  await releaseImage(pool, disk, vm, names);
}
