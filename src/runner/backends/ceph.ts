// An RBD image as the back end of a disk. See docs/internals/protocols/ceph.md.

import { asHoldfastError, HoldfastError } from '../../model/errors.ts';
import type { VmId } from '../../model/ids.ts';
import type { SpareDisk } from '../../model/storage/disk-move.ts';
import { type LinkParent } from '../../model/storage/links.ts';
import type { RbdDisk } from '../../model/vm/rbd-disk.ts';
import { rbdSnapshotName } from '../../model/vm/snapshot.ts';
import type { ImageProvider } from '../../ports/disk-provider.ts';
import type { GuestDisk, ServedDisk } from '../../ports/guests.ts';
import type { SettledSize } from '../../storage/api/disk-sizes.ts';
import type { ExportAddress } from '../../storage/api/export-copy.ts';
import type { DiskSource } from '../../storage/api/transfers.ts';
import { ImageFence } from '../ceph/image-fence.ts';
import { claimImage } from '../ceph/image-ownership.ts';
import type { ImageWriters, LockedVm } from '../ceph/image-writers.ts';
import { createImage } from '../ceph/new-image.ts';
import { removeSpareImage } from '../ceph/spare-image.ts';
import type { RunnerContext } from '../context.ts';
import type { LocalVm } from '../local-vms.ts';
import { closeRelays } from '../teardown.ts';
import type {
  Announce,
  DiskBackend,
  DiskHolder,
  GuestSizes,
  OnError,
  OpenTarget,
  ReadScope,
  RelayName,
  ServedGuest,
} from './backend.ts';
import { openRelay } from './ceph-relays.ts';

export class CephBackend implements DiskBackend {
  readonly #context: RunnerContext;
  readonly #writers: ImageWriters;
  readonly #disk: RbdDisk;

  constructor(context: RunnerContext, writers: ImageWriters, disk: RbdDisk) {
    this.#context = context;
    this.#writers = writers;
    this.#disk = disk;
  }

  get #pool(): ImageProvider {
    return this.#context.cephPools.provider(this.#disk.storage);
  }

  forLaunch(): GuestDisk[] {
    const { name, image, storage } = this.#disk;
    return [{ name, image, ceph: this.#context.cephPools.access(storage) }];
  }

  relay(entry: LocalVm, relay: RelayName, fail: OnError): Promise<ServedDisk> {
    return openRelay(this.#context, this.#writers, entry, { ...relay, disk: this.#disk }, fail);
  }

  create(
    { vm, name }: LockedVm,
    _spare: SpareDisk,
    _sizeBytes: number,
    parent?: LinkParent,
  ): Promise<void> {
    const { image, adopted } = this.#disk;
    if (adopted) return claimImage(this.#pool, image, vm, name);
    return createImage(this.#pool, this.#disk, parent);
  }

  async remove(vm: VmId, spare: SpareDisk, isIdle: boolean): Promise<void> {
    const { self, storage } = this.#context;
    const view = spare.keepsImage ? storage.vm(vm) : null;
    if (view?.lock.holder === self)
      await this.#writers.assertGuestWatches({ ...view, epoch: view.lock.epoch }, [this.#disk]);
    await removeSpareImage(this.#context, vm, spare, isIdle);
  }

  fence(locked: LockedVm) {
    return this.#writers.fenceFormer(locked);
  }

  async takeOver(locked: LockedVm): Promise<void> {
    await this.#writers.assertOwner(locked, [this.#disk]);
    await this.#writers.list(locked, [], await this.fence(locked));
  }

  async source(): Promise<DiskSource> {
    const access = this.#context.cephPools.access(this.#disk.storage);
    return { kind: 'image', access: { ...access, key: access.key() }, image: this.#disk.image };
  }

  /** An RBD snapshot never changes, so its reader is not listed in the record, and needs no fence. */
  async serveSnapshot(scope: ReadScope, id: number, socket?: string): Promise<ExportAddress> {
    const { vm, name } = scope.held;
    const { name: exportName, storage } = this.#disk;
    const failure = (error: unknown): HoldfastError => {
      const text = `Cannot read ${name}/${exportName} in storage ${storage}`;
      return new HoldfastError('storage-unavailable', `${text}: ${asHoldfastError(error).message}`);
    };
    const opening = this.#pool.open(this.#disk.image, {
      readOnly: true,
      snapshot: rbdSnapshotName(vm, id),
    });
    const image = scope.own(
      await opening.catch((error: unknown) => Promise.reject(failure(error))),
    );
    const path = socket ?? scope.newSocket();
    const onError = (error: unknown): void => scope.fail(failure(error));
    scope.own(await this.#context.serveImage({ image, path, exportName, readOnly: true, onError }));
    return { socket: path, exportName };
  }

  openTarget(held: LockedVm, _target: SpareDisk, fail: OnError): Promise<OpenTarget> {
    return this.openInPlace(held, fail);
  }

  /** The daemon's client is in the record before it writes, so that it is fenced before the image is deleted. */
  async openInPlace(held: LockedVm, fail: OnError): Promise<OpenTarget> {
    const { socketPath, serveImage } = this.#context;
    const disk = this.#disk;
    const writers = this.#writers;
    const { name } = disk;
    const socket = socketPath(held.vm, name);
    const image = await this.#pool.open(disk.image, { readOnly: false });
    try {
      await writers.list(held, [{ ...disk, address: image.client }]);
      const place = { path: socket, exportName: name };
      const server = await serveImage({ ...place, image, readOnly: false, onError: fail });
      return {
        served: { name, socket },
        flush: () => image.flush(),
        async close() {
          await server.close();
          await image.close();
          await writers.ended(held.vm, ({ address }) => address === image.client, 'idle');
        },
      };
    } catch (error) {
      await image.close().catch(() => undefined);
      throw asHoldfastError(error);
    }
  }

  openForGuest({ entry }: ServedGuest, { id }: SpareDisk, fail: OnError): Promise<ServedDisk> {
    return this.relay(entry, { id }, fail);
  }

  closeForGuest({ entry }: ServedGuest, isUnused: (id: string) => boolean) {
    return closeRelays(entry, (id, disk) => disk === this.#disk.name && isUnused(id));
  }

  async size({ locked }: DiskHolder, client?: string): Promise<SettledSize> {
    const { cephPools, clock } = this.#context;
    const { image } = this.#disk;
    const former = this.#writers.listed(locked.vm).filter(({ address }) => address === client);
    if (former.length > 0) {
      await new ImageFence(cephPools, clock).fence(former);
      await this.#writers.list(locked, [], former);
    }
    return { image, sizeBytes: (await this.#pool.describe(image)).sizeBytes };
  }

  /** Ceph sets a size, whatever the present one is, so a request that arrives late could shrink an image that has grown
   * since. The request is therefore sent by a client of its own, which the VM's record lists first, and which is fenced
   * unless the request is known to have ended. */
  async grow(holder: DiskHolder, sizeBytes: number, announce: Announce): Promise<void> {
    const { locked } = holder;
    const disk = this.#disk;
    if (holder.isRelayed(disk.name)) {
      const text = `Cannot resize ${locked.name}/${disk.name}: it was added on Ceph, or moved or restored there, while the guest ran`;
      const hint = 'Migrate or reboot the VM first, so that it opens the image itself.';
      throw new HoldfastError('conflict', text, { hint });
    }
    await this.#writers.assertGuestWatches(locked, [disk]);
    const image = await this.#pool.open(disk.image, { readOnly: false });
    try {
      await announce(image.client);
      await this.#writers.list(locked, [{ ...disk, address: image.client }]);
      await image.grow(sizeBytes);
    } finally {
      await image.close().catch(() => undefined);
    }
    await this.#writers.ended(locked.vm, ({ address }) => address === image.client, 'idle');
  }

  growInGuest(_holder: DiskHolder, sizes: GuestSizes, sizeBytes: number): Promise<void> {
    return sizes.grow(this.#disk.name, sizeBytes, false);
  }
}
