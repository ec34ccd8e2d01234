// The components that exist on this host, indexed by object, and their creation and removal.

import { HoldfastError } from '../../model/errors.ts';
import type { ComponentId, Epoch, HostId, ObjectId } from '../../model/ids.ts';
import { roundSize } from '../../model/quantities.ts';
import { DiskError } from '../../ports/disk.ts';
import type { CreateComponent } from '../block/messages.ts';
import { objectOf } from '../block/orphans.ts';
import type { Device, DevicePool } from '../devices/pool.ts';
import { allocate } from './allocate.ts';
import { createComponentFiles, removeComponentFiles } from './files.ts';
import { dataPath } from './layout.ts';
import type { ComponentOwner } from './open-components.ts';
import type { SpaceReservations } from './space-reservations.ts';

interface InventoryOptions {
  readonly self: HostId;
  readonly pool: DevicePool;
  readonly open: ComponentOwner;
  readonly reservations: SpaceReservations;
  readonly isDeleted: (object: ObjectId) => boolean;
}

interface CreateHooks {
  /** Called repeatedly while a thick component is being allocated. */
  readonly onProgress: () => void;
  /** The creation failed, and its files could not be removed. */
  readonly onCleanupFailed: () => void;
}

export class ComponentInventory {
  private readonly options: InventoryOptions;
  /** Components that were found on a device or created since. */
  private readonly byObject = new Map<ObjectId, Set<ComponentId>>();
  private readonly creating = new Map<ComponentId, Promise<void>>();

  constructor(options: InventoryOptions) {
    this.options = options;
  }

  has(id: ComponentId): boolean {
    return this.byObject.get(objectOf(id))?.has(id) === true;
  }

  objects(): ObjectId[] {
    return [...this.byObject.keys()];
  }

  componentsOf(object: ObjectId): Iterable<ComponentId> {
    return this.byObject.get(object) ?? [];
  }

  /** Adds a component to the index. */
  register(id: ComponentId): void {
    const object = objectOf(id);
    this.byObject.getOrInsert(object, new Set()).add(id);
  }

  /** Rejects with `conflict`, `no-capacity`, `policy-unsatisfiable` if the component is too large for a file, or the
   * error of the device. */
  create(request: CreateComponent, device: Device, hooks: CreateHooks): Promise<void> {
    const id = request.component;
    const created = this.createFiles(request, device, hooks).finally(() =>
      this.creating.delete(id),
    );
    this.creating.set(id, created);
    return created;
  }

  async remove(id: ComponentId, removeFiles = removeComponentFiles): Promise<void> {
    const { pool, open } = this.options;
    this.unregister(id);
    await this.creating.get(id)?.catch(() => undefined);
    await open.discard(id, async () => {
      const device = pool.holding(id);
      await removeFiles(device.disk, id);
      device.components.delete(id);
    });
  }

  private async createFiles(
    request: CreateComponent,
    device: Device,
    hooks: CreateHooks,
  ): Promise<void> {
    const { self, pool, reservations } = this.options;
    const { thick, mustCopyAll = false, format, object, sizeBytes } = request;
    const id = request.component;
    this.assertNotDeleted(request.object);
    // Names are never reused, so this is a delayed request for a component that holds data by now.
    if (this.has(id))
      throw new HoldfastError('conflict', `component ${id} already exists on ${self}`);
    if (mustCopyAll) reservations.admit(request);
    this.register(id);
    const { disk } = device;
    // From now on the pool resolves the component to this device.
    if (device !== pool.devices[0]) device.components.add(id);
    try {
      const fence = { epoch: 0 as Epoch, open: 0 };
      await createComponentFiles(
        disk,
        { component: id, object, sizeBytes, fence },
        { format, mustCopyAll },
      );
      if (thick) {
        await allocate(disk, dataPath(id), () => {
          this.assertNotDeleted(request.object);
          // No record names the component any more, so further writes would take space that is counted as free.
          if (!this.has(id))
            throw new HoldfastError('conflict', `component ${id} was removed during its creation`);
          hooks.onProgress();
        });
      }
      this.assertNotDeleted(request.object);
    } catch (error) {
      this.unregister(id);
      await removeComponentFiles(disk, id).then(
        () => device.components.delete(id),
        hooks.onCleanupFailed,
      );
      const isTooLarge =
        error instanceof DiskError &&
        (error.cause as { code?: string } | undefined)?.code === 'EFBIG';
      if (!isTooLarge) throw error;
      const text = `the file system of device ${device.name} on ${self} cannot hold ${roundSize(request.sizeBytes)} and its checksums in one file`;
      throw new HoldfastError('policy-unsatisfiable', text, { cause: error });
    }
  }

  private assertNotDeleted(object: ObjectId): void {
    if (!this.options.isDeleted(object)) return;
    throw new HoldfastError('conflict', `object ${object} is deleted`);
  }

  private unregister(id: ComponentId): void {
    this.options.reservations.release(id);
    const object = objectOf(id);
    const components = this.byObject.get(object);
    components?.delete(id);
    if (components?.size === 0) this.byObject.delete(object);
  }
}
