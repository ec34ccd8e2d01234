// Garbage collection of components. The sweeper removes the components of deleted objects, and orphans that their
// disk's record no longer names. It acts when a record changes, and scans a whole device at startup and when the device
// returns.

import type { ObjectId } from '../../model/ids.ts';
import type { DiskRecord, ObjectRecord } from '../../model/record.ts';
import type { Environment } from '../../peer/environment.ts';
import { isOrphan, objectOf } from '../block/orphans.ts';
import type { Device, DevicePool } from '../devices/pool.ts';
import { componentsOn } from '../devices/pooled-device.ts';
import type { ComponentInventory } from './inventory.ts';

/** Delay before a device is scanned again after a failed removal. */
const retryMs = 60_000;

interface SweeperOptions extends Pick<Environment, 'clock' | 'log'> {
  readonly pool: DevicePool;
  readonly inventory: ComponentInventory;
  readonly isDeleted: (object: ObjectId) => boolean;
  readonly diskOf: (object: ObjectId) => DiskRecord | null;
  readonly isStopped: () => boolean;
}

export class Sweeper {
  private readonly options: SweeperOptions;
  private readonly retrying = new Set<Device>();

  constructor(options: SweeperOptions) {
    this.options = options;
  }

  removeObject(object: ObjectId): void {
    const { inventory, pool, log } = this.options;
    for (const id of [...inventory.componentsOf(object)]) {
      if (pool.holding(id).problem !== null) continue; // the device is scanned when it returns
      inventory.remove(id).catch((error: unknown) => {
        log.error(`cannot remove component ${id} of a deleted object: ${String(error)}`);
        this.scanLater(pool.holding(id));
      });
    }
  }

  removeOrphans(record: DiskRecord, previous: ObjectRecord | null): void {
    const { inventory, pool, log } = this.options;
    for (const id of inventory.componentsOf(record.id)) {
      if (!isOrphan(id, record, previous)) continue;
      log.info(`removing orphaned component ${id}`);
      inventory.remove(id).catch((error: unknown) => {
        log.error(`cannot remove orphaned component ${id}: ${String(error)}`);
        this.scanLater(pool.holding(id));
      });
    }
  }

  /** Indexes the components on a device in the background. Removes those that were missed because the daemon was down,
   * the device had failed, or this host had not received the record. */
  scan(device: Device): void {
    this.scanNow(device).catch((error: unknown) => {
      this.options.log.error(`cannot scan device ${device.name} for components: ${String(error)}`);
      this.scanLater(device);
    });
  }

  /** Schedules another scan, because a single operation may fail on a healthy device. */
  scanLater(device: Device): void {
    if (this.retrying.has(device)) return;
    this.retrying.add(device);
    this.options.clock.after(retryMs, () => {
      this.retrying.delete(device);
      if (device.problem === null && !this.options.isStopped()) this.scan(device);
    });
  }

  private async scanNow(device: Device): Promise<void> {
    const { inventory, log, isDeleted, diskOf } = this.options;
    for (const id of await componentsOn(device.disk)) {
      if (!isDeleted(objectOf(id))) inventory.register(id);
      else {
        await inventory.remove(id).catch((error: unknown) => {
          log.error(`cannot remove component ${id} of a deleted object: ${String(error)}`);
          this.scanLater(device);
        });
      }
    }
    for (const object of inventory.objects()) {
      const record = diskOf(object);
      if (record !== null) this.removeOrphans(record, null);
    }
  }
}
