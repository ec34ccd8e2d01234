// Measures what takes the space of this host's devices, and adds the forecasts that are made of it to the heartbeats.

import { layoutComponents } from '../../model/disk-copies.ts';
import { type ComponentId, componentId, type StoreId, type VmId } from '../../model/ids.ts';
import type { SpaceOutlook } from '../../model/monitoring/device-space.ts';
import { sum } from '../../model/primitives/totals.ts';
import { type DiskRecord, type NamespaceRecord } from '../../model/record.ts';
import { chainOf, deviceDisks } from '../../model/snapshots/chain.ts';
import { diskName, specOf } from '../../model/vm/vm.ts';
import type { MeasuredSpace, ReplicaSpace } from '../api/inventory.ts';
import { objectOf } from '../block/orphans.ts';
import { type Directory, listedVm } from '../directory/directory.ts';
import { type BinFiles } from './bin-files.ts';
import type { HostDevices } from './pool.ts';
import { type DeviceReport, type StoreReport } from './report.ts';

export class SpaceOutlooks {
  readonly #devices: HostDevices;
  readonly #directory: Directory;
  readonly #binFiles: BinFiles;
  readonly #outlooks = new Map<StoreId | null, SpaceOutlook>();
  readonly #retiredBytes = new Map<StoreId | null, number>();

  constructor(devices: HostDevices, directory: Directory, binFiles: BinFiles) {
    this.#binFiles = binFiles;
    this.#devices = devices;
    this.#directory = directory;
  }

  async measure(store: StoreId): Promise<MeasuredSpace | null> {
    const device = this.#devices.named(store);
    if (device === null || device.problem !== null) return null;
    const { files, mountPoint, ...space } = await this.#binFiles.allocation(store, device.disk);
    const written = new Map<VmId, readonly string[]>();
    const replicas = [...files].flatMap(([file, bytes]): ReplicaSpace[] => {
      const [, name] = /^components\/(.+)\.data$/.exec(file) ?? [];
      if (name === undefined) return [];
      const component = componentId(name);
      const record = this.#directory.disk(objectOf(component));
      const owner = record && listedVm(this.#directory, record.vm);
      const placed = record && layoutComponents(record).find(({ id }) => id === component);
      if (!record || !owner || !placed) return [];
      const { vm, lock } = owner;
      const disk = diskName(owner, record.id);
      const isWritten =
        record.inSync.includes(component) &&
        written.getOrInsertComputed(vm, () => writtenObjects(owner)).includes(disk);
      const isRunning = lock.holder !== null && lock.use === undefined;
      const { sizeBytes } = placed;
      // A spare may have the name of the disk that has replaced it.
      const inSyncAs = owner.disks.includes(record.id) ? placeOf(record, component, disk) : null;
      const { name: vmName } = owner;
      return [{ component, vm, name: vmName, bytes, sizeBytes, isWritten, isRunning, inSyncAs }];
    });
    return { ...space, replicaBytes: sum([...files.values()]), replicas, mountPoint };
  }

  set(store: StoreId, outlook: SpaceOutlook): void {
    this.#outlooks.set(store, outlook);
  }

  /** Null: the device has no retired replica. */
  setRetired(store: StoreId, bytes: number | null): void {
    if (bytes === null) this.#retiredBytes.delete(store);
    else this.#retiredBytes.set(store, bytes);
  }

  hasRetired(store: StoreId | null): boolean {
    return this.#retiredBytes.has(store);
  }

  /** Returns the report with the outlook of each device that is in use. */
  addTo(report: StoreReport): StoreReport {
    const devices = report.devices?.map((device) => this.#with(device));
    return this.#with(devices === undefined ? report : { ...report, devices });
  }

  #with<Report extends DeviceReport>(report: Report): Report {
    if (report.problem !== null) return report;
    const retiredBytes = this.#retiredBytes.get(report.id);
    const retired = retiredBytes !== undefined && { retiredBytes };
    return { ...report, ...this.#outlooks.get(report.id), ...retired };
  }
}

function placeOf(record: DiskRecord, id: ComponentId, disk: string): ReplicaSpace['inSyncAs'] {
  if (!record.inSync.includes(id)) return null;
  for (const { stripes } of record.blueprint.mirrors) {
    const stripe = stripes.findIndex((one) => one.id === id);
    if (stripe >= 0) return { disk, stripe, stripes: stripes.length };
  }
  return null;
}

/** The names of the objects that a guest, or a client of `disk serve`, may write now: the top layer of each disk. */
function writtenObjects(owner: NamespaceRecord): string[] {
  const { lifecycle, lock } = owner;
  if (lifecycle !== 'ready' || lock.holder === null || lock.use === 'repair') return [];
  const { disks = [] } = specOf(owner);
  return deviceDisks(disks).flatMap(({ name }) => chainOf({ disks }, name).slice(-1));
}
