// Who may write to a VM's RBD images. A new holder of the VM's lock fences all clients that the record lists, and lists
// its own before they write. The safety argument is in docs/internals/protocols/ceph.md.

import {
  aboutVm,
  asHoldfastError,
  HoldfastError,
  isError,
  type Statement,
} from '../../model/errors.ts';
import type { Epoch, VmId } from '../../model/ids.ts';
import { type JsonValue, sameJson } from '../../model/json.ts';
import {
  type CephClient,
  cephClientsKey,
  isLiveWriter,
  readClients,
} from '../../model/storage/clients.ts';
import type { RbdDisk } from '../../model/vm/rbd-disk.ts';
import { isRbdDisk, isRemovedDisk, rbdDisks, runnerService } from '../../model/vm/vm.ts';
import { pause } from '../../ports/clock.ts';
import { knownValue } from '../../storage/api/metadata.ts';
import { moveStateIn, type RunnerContext } from '../context.ts';
import { ImageFence } from './image-fence.ts';

/** Ceph drops the watch of a client that is silent for 30 s. A list that is taken later may lack the guest's client. */
const maxOpenMs = 20_000;
const editAttempts = 5;
const editPauseMs = 50;

type Image = Pick<RbdDisk, 'storage' | 'image'>;

/** A VM whose lock is held at this epoch, by this host or by the source of a migration to it. */
export interface LockedVm {
  readonly vm: VmId;
  readonly name: string;
  readonly epoch: Epoch;
}

/** The watchers of images before a guest's process opens them. */
export interface Watchers {
  readonly atMs: number;
  readonly images: readonly (Image & {
    readonly addresses: readonly string[];
    /** The storage's Ceph user at that time. */
    readonly user: string;
  })[];
}

export class ImageWriters {
  readonly #context: RunnerContext;
  readonly #fence: ImageFence;

  constructor(context: RunnerContext) {
    this.#context = context;
    this.#fence = new ImageFence(context.cephPools, context.clock);
  }

  /** The clients that the VM's record lists. Just after this host has taken the lock, none is missing. */
  listed(vm: VmId): readonly CephClient[] {
    return readClients(this.#value(vm));
  }

  /** Fences the clients of earlier holders of the lock. Call it after the lock is taken, and before an image is opened.
   * Pass its result to `list` or `listOpened`. Rejects with `storage-unavailable`. */
  async fenceFormer({ vm, name, epoch }: LockedVm): Promise<readonly CephClient[]> {
    // A host that stalled here may have lost the lock, and must not hit the clients of its successor.
    const earlier = this.listed(vm).filter((client) => client.epoch < epoch);
    // The target of an interrupted disk move is never used, and is fenced before its removal.
    // So is a disk that only snapshots have, also before a revert.
    const targets = [
      ...moveStateIn(this.#context.storage, vm).spares.flatMap(({ disk, keepsImage }) =>
        keepsImage ? [] : disk,
      ),
      ...(this.#context.storage.vm(vm)?.spec.disks.filter(isRemovedDisk) ?? []),
    ].filter(isRbdDisk);
    const former = earlier.filter(
      ({ storage, image }) => !targets.some((it) => it.storage === storage && it.image === image),
    );
    const fenced = await this.#fence.fence(former).catch((error: unknown) => {
      const hosts = [...new Set(former.map(({ host }) => host))].join(', ');
      const text = `its former Ceph client on ${hosts} cannot be fenced`;
      throw unavailable(aboutVm(name, `${text}: ${asHoldfastError(error).message}`), error);
    });
    if (fenced.length > 0) {
      const clients = fenced.map(({ address, host }) => `${address} on ${host}`).join(', ');
      const text = `The former Ceph clients of VM ${name} are blocklisted: ${clients}`;
      const details = { clients: fenced.map(({ address }) => address) };
      this.#context.emit('vm.fenced', text, { vm, name }, details);
    }
    return former;
  }

  /** The former hypervisor of an adopted image may still own its exclusive lock, and be only cut off from Ceph. The guest would
   * break that lock, and let the owner write again when it is back. So it is blocklisted for an hour, as by librbd's default. */
  async fenceSilentStrangers(locked: LockedVm, disks: readonly RbdDisk[]): Promise<void> {
    const fence = async ({ storage, image }: RbdDisk): Promise<void> => {
      const address = await this.#fence.silentOwner(storage, image);
      if (address === null || this.listed(locked.vm).some((it) => it.address === address)) return;
      // The lock is still held after the owner was read, so that is no guest of a successor.
      await this.list(locked, []);
      const { self: host } = this.#context;
      const { epoch } = locked;
      await this.#fence.fence([{ storage, image, address, host, epoch, state: 'killed' }]);
    };
    await Promise.all(disks.filter(({ adopted }) => adopted).map(fence)).catch((error: unknown) => {
      throw unavailable(aboutVm(locked.name, asHoldfastError(error).message), error);
    });
  }

  /** Rejects if another cluster has taken one of the images over. One that does so later fences the `address`es. */
  async assertOwner(
    locked: LockedVm,
    images: readonly (Image & { readonly address?: string })[],
  ): Promise<void> {
    const { name } = locked;
    const check = async ({ storage, image, address }: (typeof images)[number]): Promise<void> => {
      const owner = await this.#fence
        .otherOwner(storage, image, locked, address === undefined ? [] : [address])
        .catch((error: unknown) => {
          if (isError(error, 'unknown-object')) return null; // reported when it is opened
          throw unavailable(aboutVm(name, asHoldfastError(error).message), error);
        });
      if (owner === null) return;
      const text = aboutVm(name, `its image ${image} now belongs to ${owner}`);
      const hint = `Stop and remove VM ${name} in this cluster. That does not delete the image.`;
      throw new HoldfastError('guest-failed', text, { hint });
    };
    await Promise.all(images.map(check));
  }

  /** Call it before a request that needs an image's exclusive lock. librbd would break the lock of a guest that has lost its watch
   * in a stall, and that guest's writes may then wait for ever. */
  async assertGuestWatches({ vm, name, epoch }: LockedVm, disks: readonly Image[]): Promise<void> {
    const writers = this.listed(vm).filter((one) => one.epoch === epoch && isLiveWriter(one));
    for (const { storage, image } of disks) {
      const own = writers.filter((one) => one.storage === storage && one.image === image);
      if (own.length === 0) continue;
      const watchers = await this.#fence.watchers(storage, image).catch((error: unknown) => {
        if (isError(error, 'unknown-object')) return null; // reported by the request itself
        throw unavailable(aboutVm(name, asHoldfastError(error).message), error);
      });
      if (watchers === null || own.some(({ address }) => watchers.includes(address))) continue;
      const text = aboutVm(name, `its guest has not yet reconnected to storage ${storage}`);
      throw new HoldfastError('storage-unavailable', text, { hint: 'Try again in a minute.' });
    }
  }

  /** Call it before a guest's process opens the images. */
  async watchers(name: string, disks: readonly Image[]): Promise<Watchers> {
    const images = await Promise.all(
      disks.map(async ({ storage, image }) => {
        const addresses = await this.#fence.watchers(storage, image).catch((error: unknown) => {
          if (!isError(error, 'unknown-object')) {
            throw unavailable(aboutVm(name, asHoldfastError(error).message), error);
          }
          const text = aboutVm(name, `its image ${image} does not exist in storage ${storage}`);
          throw new HoldfastError('guest-failed', text, { hint: '' });
        });
        return { storage, image, addresses, user: this.#context.cephPools.access(storage).user };
      }),
    );
    return { atMs: this.#context.clock.now(), images };
  }

  /** Lists the clients that have opened the images since `before`: those of the guest are among them. Returns their
   * addresses. The guest may write once this has resolved. */
  async listOpened(
    locked: LockedVm,
    before: Watchers,
    fenced: readonly CephClient[],
  ): Promise<readonly string[]> {
    const after = await this.watchers(locked.name, before.images);
    const opened = after.images.flatMap(({ storage, image, addresses }, index) => {
      const all = addresses.filter((one) => !before.images[index]?.addresses.includes(one));
      const added = all.length > 1 ? all.filter((one) => !this.#isOfOtherVm(locked.vm, one)) : all;
      if (added.length === 0 || after.atMs - before.atMs > maxOpenMs) {
        throw unavailable(
          aboutVm(locked.name, `Ceph does not show its guest as a client of ${image}`),
        );
      }
      const user = before.images[index]?.user;
      return added.map((address) => ({ storage, image, address, ...(user && { user }) }));
    });
    await this.list(locked, opened, fenced);
    return opened.map(({ address }) => address);
  }

  /** After a launch that has failed: lists the clients that have opened the images since `before` as idle. The guest has
   * never run, but its watches last 30 s, and the next start would take them for foreign clients. Never rejects. */
  async listAbandoned({ vm, name, epoch }: LockedVm, before: Watchers): Promise<void> {
    const after = await this.watchers(name, before.images).catch(() => before);
    const host = this.#context.self;
    const left = after.images.flatMap(({ storage, image, addresses }, index) =>
      addresses
        .filter((one) => !before.images[index]?.addresses.includes(one))
        .filter((one) => !this.#isOfOtherVm(vm, one))
        .map((address): CephClient => ({ storage, image, address, host, epoch, state: 'idle' })),
    );
    if (left.length > 0) await this.#tryEdit(vm, (clients) => [...clients, ...left], epoch);
  }

  /** Adds clients of this host to the record, and drops those that were `fenced`. Rejects unless the lock is still held
   * at the epoch. */
  async list(
    locked: LockedVm,
    opened: readonly (Image & Pick<CephClient, 'address' | 'use' | 'user'>)[],
    fenced: readonly CephClient[] = [],
  ): Promise<void> {
    await this.assertOwner(locked, opened);
    const { vm, epoch } = locked;
    const host = this.#context.self;
    const own = opened.map(({ storage, image, address, use, ...known }) => {
      const user = known.user ?? this.#context.cephPools.access(storage).user;
      return { storage, image, address, host, epoch, user, ...(use && { use }) };
    });
    const isReplaced = (client: CephClient) =>
      [...fenced, ...own].some((one) => isSameEntry(one, client));
    return this.#edit(vm, (clients) => [...clients.filter((it) => !isReplaced(it)), ...own], epoch);
  }

  /** Drops clients of this host that have closed their images with all requests answered. Never rejects. */
  async closed(vm: VmId, addresses: readonly string[]): Promise<void> {
    const isClosed = ({ host, address }: CephClient) =>
      host === this.#context.self && addresses.includes(address);
    await this.#tryEdit(vm, (clients) => clients.filter((it) => !isClosed(it)));
  }

  /** Notes that these clients of this host have ended, which spares or shortens their fence. Never rejects: without
   * the note they are fenced as if they were alive. */
  async ended(
    vm: VmId,
    which: (client: CephClient) => boolean,
    state: 'killed' | 'idle',
  ): Promise<void> {
    const isEnded = (client: CephClient) =>
      client.host === this.#context.self && isLiveWriter(client) && which(client);
    await this.#tryEdit(vm, (clients) =>
      clients.map((it) => (isEnded(it) ? { ...it, state } : it)),
    );
  }

  /**
   * For the target of a migration, once it holds the lock. The source's guest has drained its I/O, and never runs again.
   * It is not fenced, unless it may hold an image's exclusive lock: it is stopped, so it would not hand that over.
   * An idle client stays listed while it is among the watchers `before`, or a start would take it for a foreign one.
   * Never rejects.
   */
  async migrated(
    { vm, name, epoch }: LockedVm,
    own: readonly string[],
    before?: Watchers | null,
  ): Promise<void> {
    const { self, cephPools, log } = this.#context;
    const isOwn = (client: CephClient) => client.host === self && own.includes(client.address);
    const isLeft = (client: CephClient) =>
      client.epoch < epoch && isLiveWriter(client) && !own.includes(client.address);
    const left = this.listed(vm).filter(isLeft);
    const noted = this.#tryEdit(
      vm,
      (clients) =>
        clients.flatMap((client): CephClient[] => {
          if (isOwn(client)) return [{ ...client, epoch }];
          if (isLeft(client)) return [{ ...client, state: 'idle' }];
          if (before?.images.some((it) => it.addresses.includes(client.address))) return [client];
          return client.state === 'idle' && client.epoch < epoch - keptMigrations ? [] : [client];
        }),
      epoch,
    );
    try {
      const images = await Promise.all(
        left.map(({ storage, image }) => cephPools.provider(storage).describe(image)),
      );
      const locking = left.filter((_, index) => images[index]?.hasExclusiveLock === true);
      // Ceph cannot extend an entry, so a client that the record may still list as alive must not get a short one.
      const ended = (await noted) ? ({ state: 'killed' } as const) : {};
      await this.#fence.fence(locking.map((client) => ({ ...client, ...ended })));
    } catch (error) {
      log.warn(`${name}: its writes wait until Ceph expires its former lock: ${String(error)}`);
    }
    await noted;
  }

  /** For an adopted guest: repeats `migrated` if the earlier daemon ended before it. A start would have dropped all
   * earlier clients of the VM's disks, so those of this host are the target's. Never rejects. */
  async adopted(locked: LockedVm): Promise<void> {
    const { self, storage } = this.#context;
    const disks = rbdDisks(storage.vm(locked.vm)?.spec.disks ?? []);
    const own = this.listed(locked.vm).filter((one) => one.host === self && isLiveWriter(one));
    const isOfMigration = (client: CephClient): boolean =>
      client.epoch < locked.epoch &&
      disks.some((disk) => disk.storage === client.storage && disk.image === client.image);
    const addresses = own.map(({ address }) => address);
    if (own.some(isOfMigration)) await this.migrated(locked, addresses);
  }

  /** The guest of a linked clone opens the parent image for a moment, at the end of a flatten. A fence would kill it. */
  #isOfOtherVm(own: VmId, address: string): boolean {
    const lists = (vm: VmId): boolean => this.listed(vm).some((one) => one.address === address);
    return this.#context.storage.vmIds().some((vm) => vm !== own && lists(vm));
  }

  #value(vm: VmId): JsonValue {
    return knownValue(this.#context.storage, runnerService, cephClientsKey, vm);
  }

  /** Returns whether the record is known to have the change. */
  #tryEdit(vm: VmId, edit: Edit, heldAtEpoch?: Epoch): Promise<boolean> {
    return this.#edit(vm, edit, heldAtEpoch).then(
      () => true,
      (error: unknown) => {
        this.#context.log.debug(`cannot update the list of Ceph clients: ${String(error)}`, { vm });
        return false;
      },
    );
  }

  /** A compare-and-swap, so that no host drops a client that it has not seen. */
  async #edit(vm: VmId, edit: Edit, heldAtEpoch?: Epoch): Promise<void> {
    const { storage, clock } = this.#context;
    for (let attempt = 1; ; attempt += 1) {
      const expected = this.#value(vm);
      const value = edit(readClients(expected));
      if (heldAtEpoch === undefined && sameJson(value, readClients(expected))) return;
      const condition = heldAtEpoch === undefined ? { expected } : { expected, heldAtEpoch };
      try {
        return await storage.setMetadata(vm, runnerService, cephClientsKey, value, condition);
      } catch (error) {
        if (!isError(error, 'conflict') || attempt === editAttempts) throw error;
        await pause(clock, editPauseMs);
      }
    }
  }
}

type Edit = (clients: readonly CephClient[]) => readonly CephClient[];

/** The idle clients of this many migrations stay listed, because their watches may not have expired yet. */
const keptMigrations = 2;

function isSameEntry(a: CephClient, b: CephClient): boolean {
  return a.address === b.address && a.host === b.host && a.epoch === b.epoch;
}

function unavailable(text: Statement, cause?: unknown): HoldfastError {
  return new HoldfastError('storage-unavailable', text, { cause });
}
