// Serves an RBD image to a running guest over NBD. A guest's jail may have no network, so a disk that moves to Ceph or
// is hot-plugged is relayed by the daemon until the guest is next started or migrated. The daemon's client is listed like a guest's.

import { HoldfastError } from '../../model/errors.ts';
import { diskMovesKey, readMoveState } from '../../model/storage/disk-move.ts';
import type { RbdDisk } from '../../model/vm/rbd-disk.ts';
import { runnerService } from '../../model/vm/vm.ts';
import type { ServedDisk } from '../../ports/guests.ts';
import { knownValue } from '../../storage/api/metadata.ts';
import { ImageFence } from '../ceph/image-fence.ts';
import type { ImageWriters } from '../ceph/image-writers.ts';
import type { RunnerContext } from '../context.ts';
import type { LocalVm } from '../local-vms.ts';
import type { RelayName } from './backend.ts';
import { type RelayUse, waitingImage } from './waiting-image.ts';

/** Adds the relay to `entry.relays`, under the id of its move or hot-plug. After `onError` all its requests fail. */
export async function openRelay(
  { cephPools, clock, serveImage, socketPath, storage }: RunnerContext,
  writers: ImageWriters,
  entry: LocalVm,
  { id, disk, name = `m${id}` }: RelayName & { readonly disk: RbdDisk },
  onError: (error: HoldfastError) => void,
): Promise<ServedDisk> {
  const { vm, epoch } = entry;
  // The client of an earlier daemon may still have a write on its way. The record lists it as alive, so it must not get
  // a short blocklist entry, which a take-over could not extend.
  const former = writers
    .listed(vm)
    .filter((it) => it.storage === disk.storage && it.image === disk.image && it.epoch === epoch);
  await new ImageFence(cephPools, clock).fence(former);
  const image = await cephPools
    .provider(disk.storage)
    .open(disk.image, { readOnly: false, waits: true });
  const use = (): RelayUse => {
    if (!entry.relays.has(id)) return 'closed';
    const { spares } = readMoveState(knownValue(storage, runnerService, diskMovesKey, vm));
    return spares.some((spare) => spare.id === id) ? 'copy' : 'disk';
  };
  const served = { name, socket: socketPath(vm, name) };
  try {
    await writers.list(entry, [{ ...disk, address: image.client }], former);
    const server = await serveImage({
      image: waitingImage(image, clock, use),
      path: served.socket,
      exportName: served.name,
      readOnly: false,
      isForGuest: true,
      onError: (error) => entry.relays.has(id) && onError(error),
    });
    if (entry.guest === null || entry.life.is('stopping')) {
      await server.close();
      throw new HoldfastError('not-running', `VM ${entry.name} has stopped`);
    }
    entry.relays.set(id, {
      disk: disk.name,
      close: () => server.close().then(() => image.close()),
    });
    return served;
  } catch (error) {
    await image.close().catch(() => undefined);
    throw error;
  }
}
