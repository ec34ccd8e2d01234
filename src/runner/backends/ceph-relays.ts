// Serves an RBD image to a running guest over NBD. A guest's jail may have no network, so a disk that moves to Ceph or
// is hot-plugged is relayed by the daemon until the guest is next started or migrated. The daemon's client is listed like a guest's.

import { type ErrorCode, HoldfastError } from '../../model/errors.ts';
import { isImageOf } from '../../model/storage/backing.ts';
import type { CephClient } from '../../model/storage/clients.ts';
import type { RbdDisk } from '../../model/vm/rbd-disk.ts';
import type { OpenImage } from '../../ports/disk-provider.ts';
import type { ServedDisk } from '../../ports/guests.ts';
import { ImageFence } from '../ceph/image-fence.ts';
import type { ImageWriters } from '../ceph/image-writers.ts';
import { moveStateIn, type RunnerContext } from '../context.ts';
import type { LocalVm } from '../local-vms.ts';
import type { RelayName } from './backend.ts';
import { PatientClient } from './patient-client.ts';
import { type RelayUse, waitingImage } from './waiting-image.ts';

/** The client may have ended: its process has died, or the storage's definition has changed. */
const clientErrors: readonly ErrorCode[] = ['stopped', 'timeout', 'outcome-unknown'];
/** A request that Ceph fails for good must not fill the blocklist with one new client after another. */
const renewalLimit = { count: 3, withinMs: 60_000 };

/** Adds the relay to `entry.relays`, under the id of its move or hot-plug. After `onError` all its requests fail. */
export async function openRelay(
  context: RunnerContext,
  writers: ImageWriters,
  entry: LocalVm,
  { id, disk, name = `m${id}` }: RelayName & { readonly disk: RbdDisk },
  onError: (error: HoldfastError) => void,
): Promise<ServedDisk> {
  const { clock, log, serveImage, socketPath, storage } = context;
  const { vm, epoch } = entry;
  const use = (): RelayUse => {
    if (!entry.relays.has(id)) return 'closed';
    const { spares } = moveStateIn(storage, vm);
    return spares.some((spare) => spare.id === id) ? 'copy' : 'disk';
  };
  const openAfter = (isFormer: (client: CephClient) => boolean): Promise<OpenImage> =>
    openListed(context, writers, entry, disk, writers.listed(vm).filter(isFormer));
  await writers.fenceSilentStrangers(entry, [disk]);
  // The client of an earlier daemon may still have a write on its way. The record lists it as alive, so it must not get
  // a short blocklist entry, which a take-over could not extend.
  let image = await openAfter((it) => isImageOf(disk, it) && it.epoch === epoch);
  /** Null while `image` is in use. */
  let closing: Promise<void> | null = null;
  let renewedAtMs: readonly number[] = [];
  const mayPass = (code: ErrorCode): boolean => {
    renewedAtMs = renewedAtMs.filter((atMs) => clock.now() - atMs < renewalLimit.withinMs);
    if (code === 'disk-full') return true;
    return clientErrors.includes(code) && renewedAtMs.length < renewalLimit.count;
  };
  const client = new PatientClient(clock, {
    async open() {
      if (closing === null) return image;
      await closing.catch(() => undefined);
      const isEnded = ({ address }: CephClient): boolean => address === image.client;
      await writers.ended(vm, isEnded, 'killed');
      image = await openAfter(isEnded);
      closing = null;
      renewedAtMs = [...renewedAtMs, clock.now()];
      return image;
    },
    close: () => (closing = image.close()).catch(() => undefined),
    onFailure: ({ message }) =>
      log.warn(`the requests to image ${disk.image} wait: ${message}`, { vm }),
    isFinal: ({ code }, isOpen) =>
      use() !== 'disk' || (isOpen ? !mayPass(code) : code === 'guest-failed'),
  });
  const close = (): Promise<void> => client.close().then(() => closing ?? image.close());
  const served = { name, socket: socketPath(vm, name) };
  try {
    const server = await serveImage({
      image: waitingImage(image, client, clock, use),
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
    entry.relays.set(id, { disk: disk.name, close: () => server.close().then(close) });
    return served;
  } catch (error) {
    await close().catch(() => undefined);
    throw error;
  }
}

async function openListed(
  { cephPools, clock }: RunnerContext,
  writers: ImageWriters,
  entry: LocalVm,
  disk: RbdDisk,
  former: readonly CephClient[],
): Promise<OpenImage> {
  await new ImageFence(cephPools, clock).fence(former);
  const image = await cephPools
    .provider(disk.storage)
    .open(disk.image, { readOnly: false, waits: true });
  try {
    await writers.list(entry, [{ ...disk, address: image.client }], former);
    return image;
  } catch (error) {
    await image.close().catch(() => undefined);
    throw error;
  }
}
