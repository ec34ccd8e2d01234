// Protects the guest of a linked disk's parent. To remove or flatten a snapshot's last child, librbd takes the parent's exclusive
// lock. It breaks the lock of a guest that has lost its watch in a stall, and that guest's writes may then wait for ever.

import { HoldfastError, ifError } from '../../model/errors.ts';
import { cephClientsKey, isLiveWriter, readClients } from '../../model/storage/clients.ts';
import { runnerService } from '../../model/vm/vm.ts';
import type { ImageProvider } from '../../ports/disk-provider.ts';
import { knownValues } from '../../storage/api/metadata.ts';
import type { Storage } from '../../storage/api/storage.ts';

export type VmRecords = Pick<Storage, 'getMetadata' | 'lockStatus'>;

/** Call it before the image is removed or flattened. The lock of a guest that has ended is no obstacle. */
export async function assertParentGuestWatches(
  storage: VmRecords,
  provider: ImageProvider,
  image: string,
): Promise<void> {
  const owner = await provider.silentParentOwner(image).catch(ifError('unknown-object', null));
  if (owner === null) return;
  const parent = knownValues(storage, runnerService, cephClientsKey).find(({ value }) =>
    readClients(value).some((client) => client.address === owner && isLiveWriter(client)),
  );
  if (parent === undefined || (await storage.lockStatus(parent.vm)).remainingMs <= 0) return;
  const text = 'the guest of the VM that it was cloned from has not yet reconnected to Ceph';
  throw new HoldfastError('storage-unavailable', text, { hint: '' });
}
