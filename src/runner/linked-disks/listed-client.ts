// A client of Ceph through which the daemon snapshots or flattens an image. The VM's record lists it before it sends
// anything, so it is fenced unless its work has ended in order.

import type { RbdDisk } from '../../model/vm/rbd-disk.ts';
import type { OpenImage } from '../../ports/disk-provider.ts';
import { fenceDeadClients } from '../ceph/dead-clients.ts';
import { ImageFence } from '../ceph/image-fence.ts';
import type { ImageWriters, LockedVm } from '../ceph/image-writers.ts';
import type { RunnerContext } from '../context.ts';

export async function withListedClient(
  context: RunnerContext,
  writers: ImageWriters,
  locked: LockedVm,
  disk: RbdDisk,
  work: (image: OpenImage) => Promise<unknown>,
): Promise<void> {
  const { cephPools, clock } = context;
  // The client of an interrupted attempt may still hold the image's exclusive lock.
  const former = writers
    .listed(locked.vm)
    .filter(({ use, epoch }) => use === 'snapshot' && epoch <= locked.epoch);
  await new ImageFence(cephPools, clock).fence(former);
  await writers.assertGuestWatches(locked, [disk]);
  const image = await cephPools.provider(disk.storage).open(disk.image, { readOnly: false });
  const close = (): Promise<void> =>
    image.close().catch((error: unknown) => {
      void fenceDeadClients(context, writers, locked, [image.client]);
      throw error;
    });
  try {
    await writers.list(locked, [{ ...disk, address: image.client, use: 'snapshot' }], former);
    await work(image);
  } catch (error) {
    await close().catch(() => undefined);
    throw error;
  }
  await close();
  await writers.closed(locked.vm, [image.client]);
}
