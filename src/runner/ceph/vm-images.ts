// Creates and removes the RBD images of a VM, for the store, which calls this under the VM's lock while the VM's record
// names them. An interrupted creation or removal is thus completed like that of any disk.

import { HoldfastError, reworded } from '../../model/errors.ts';
import { type VmId } from '../../model/ids.ts';
import type { NamespaceRecord } from '../../model/record.ts';
import { cephClientsKey, readClients } from '../../model/storage/clients.ts';
import { moveStateOf } from '../../model/storage/disk-items.ts';
import { type SpareDisk } from '../../model/storage/disk-move.ts';
import { ownerLabel } from '../../model/storage/image-metadata.ts';
import type { RbdDisk } from '../../model/vm/rbd-disk.ts';
import { rbdSnapshotName } from '../../model/vm/snapshot.ts';
import { isRbdDisk, runnerService, specOf } from '../../model/vm/vm.ts';
import type { Jobs } from '../../ports/jobs.ts';
import type { Log } from '../../ports/log.ts';
import type { VmImages } from '../../storage/api/storage.ts';
import type { CephPools } from '../ceph-pools.ts';
import { ImageFence } from './image-fence.ts';
import { claimImage, releaseImage } from './image-ownership.ts';
import { createImage } from './new-image.ts';
import { assertParentGuestWatches, type VmRecords } from './parent-guest.ts';
import { removeSpareImage } from './spare-image.ts';

/** A creation that timed out may still take effect when Ceph recovers. So its image is removed again at this interval,
 * until that has succeeded a few times. */
const lateCreationPollMs = 30_000;
const lateCreationRemovals = 3;

/** `storage` can be called only once the store is open. */
export function createVmImages(
  cephPools: CephPools,
  host: { readonly cluster: string; readonly jobs: Jobs; readonly log: Log },
  storage: () => VmRecords,
): VmImages {
  const { cluster, jobs } = host;
  const log = host.log.child('ceph');
  const fence = new ImageFence(cephPools, jobs.clock);
  const imagesOf = (record: NamespaceRecord) => (specOf(record).disks ?? []).filter(isRbdDisk);
  const owned = (record: NamespaceRecord) => imagesOf(record).filter((it) => it.adopted !== true);

  const removeLater = jobs.addEach('late-images', (disk: RbdDisk) => {
    let left = lateCreationRemovals;
    const run = async () => {
      if (cephPools.isUndefined(disk.storage)) return 'idle';
      return cephPools
        .provider(disk.storage)
        .remove(disk.image)
        .then(() => --left === 0 && 'idle');
    };
    return { intervalMs: lateCreationPollMs, mayFail: true, run };
  });

  const removeSpare = (vm: VmId, spare: SpareDisk) =>
    removeSpareImage({ cephPools, clock: jobs.clock, log, storage: storage() }, vm, spare);

  return {
    removeSpare,

    async create(record, parents = {}) {
      // A new image gets its owner in the background, with the VM's definition.
      for (const { storage, image } of imagesOf(record).filter((it) => it.adopted === true)) {
        const label = ownerLabel(record.name, cluster);
        await claimImage(cephPools.provider(storage), image, record.vm, label);
      }
      for (const disk of owned(record)) {
        try {
          await createImage(cephPools.provider(disk.storage), disk, parents[disk.name]);
        } catch (error) {
          const lead = `Cannot create ${disk.name} in storage ${disk.storage}`;
          const failure = reworded(error, (why) => `${lead}: ${why}`);
          if (failure.code !== 'outcome-unknown') throw failure;
          removeLater(disk);
          throw new HoldfastError('storage-unavailable', failure.message);
        }
      }
    },

    async remove(record, isCleanup) {
      // Only a user may give up on the images: this host may simply not have the definition yet.
      const isKept = ({ storage, image }: Pick<RbdDisk, 'storage' | 'image'>): boolean => {
        if (isCleanup || !cephPools.isUndefined(storage)) return false;
        log.warn(`image ${image} of VM ${record.name} is kept: there is no storage ${storage}`);
        return true;
      };
      // An adopted image may get another user, and a client's watch would keep any image from being removed.
      const clients = readClients(record.metadata[runnerService]?.[cephClientsKey]);
      await fence.fence(clients.filter((client) => !isKept(client)));
      const { vm } = record;
      for (const spare of moveStateOf(record).spares) await removeSpare(vm, spare);
      const snapshots = specOf(record).snapshots?.map(({ id }) => rbdSnapshotName(vm, id));
      for (const disk of imagesOf(record)) {
        if (isKept(disk)) continue;
        const provider = cephPools.provider(disk.storage);
        if (disk.linkDepth !== undefined)
          await assertParentGuestWatches(storage(), provider, disk.image);
        await releaseImage(provider, disk, vm, snapshots);
      }
    },

    canRemove: (record) =>
      [
        ...imagesOf(record),
        ...moveStateOf(record)
          .spares.map(({ disk }) => disk)
          .filter(isRbdDisk),
      ].every(({ storage }) => {
        const problem = cephPools.problemOf({ [storage]: [''] })?.problem;
        return problem === undefined || problem.kind === 'full';
      }),
  };
}
