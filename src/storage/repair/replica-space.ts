// The space for new replicas of overcommitted disks. Placement goes by a disk's size, which says nothing about whether
// the data of such a disk fits. See docs/internals/protocols/space.md.

import { layoutComponents } from '../../model/disk-copies.ts';
import type { ComponentId, HostId } from '../../model/ids.ts';
import { type Component, type DiskRecord } from '../../model/record.ts';
import type { SpaceDemand, StorageSpace } from '../api/space.ts';
import { estimateDataBytes } from '../block/data-estimate.ts';
import type { DirectoryParts } from '../directory/parts.ts';
import type { FailingReplicas } from '../disk/failing-replicas.ts';
import type { OpenDisk } from '../disk/open-disk.ts';
import { devicesAt, type PlacementHost } from '../placement/offers.ts';

/** An estimate is renewed after the longer time, or after the shorter one if the use of the disk's devices has changed by
 * `changeShare` of it. */
const estimateLife = { minMs: 5000, maxMs: 300_000, changeShare: 0.02 };

interface ReplicaSpaceOptions extends Pick<DirectoryParts, 'clock' | 'directory'> {
  readonly space: StorageSpace;
  readonly failingReplicas: FailingReplicas;
  readonly placementHosts: (only?: HostId) => PlacementHost[];
  readonly openDisk: (record: DiskRecord) => OpenDisk | null;
}

interface Reservation {
  readonly disk: OpenDisk;
  readonly added: readonly Component[];
  readonly release: () => void;
}

interface Estimate {
  readonly bytes: number;
  readonly atMs: number;
  /** `usedOnSources` at that time. */
  readonly usedBytes: number;
}

export class ReplicaSpace {
  readonly #options: ReplicaSpaceOptions;
  readonly #estimates = new WeakMap<OpenDisk, Estimate>();
  readonly #measuring = new WeakMap<OpenDisk, Promise<void>>();
  readonly #reservations = new Set<Reservation>();

  constructor(options: ReplicaSpaceOptions) {
    this.#options = options;
  }

  /** Estimates the disk's data, unless a recent estimate exists. */
  async measure(record: DiskRecord, disk: OpenDisk): Promise<void> {
    if (this.#isRecent(record, disk)) return;
    const estimate = () => this.#estimate(record, disk).finally(() => this.#measuring.delete(disk));
    await this.#measuring.getOrInsertComputed(disk, estimate);
  }

  async #estimate(record: DiskRecord, disk: OpenDisk): Promise<void> {
    const { clock } = this.#options;
    const sampledBytes = await estimateDataBytes(clock, disk);
    const usedBytes = this.#usedOnSources(record);
    const bytes = Math.min(sampledBytes, usedBytes);
    this.#estimates.set(disk, { bytes, atMs: clock.now(), usedBytes });
  }

  #isRecent(record: DiskRecord, disk: OpenDisk): boolean {
    const last = this.#estimates.get(disk);
    if (last === undefined) return false;
    const { minMs, maxMs, changeShare } = estimateLife;
    const changeBytes = Math.abs(this.#usedOnSources(record) - last.usedBytes);
    const lifeMs = changeBytes > last.bytes * changeShare ? minMs : maxMs;
    return this.#options.clock.now() - last.atMs < lifeMs;
  }

  /** Places on the devices that have room for a stripe's data. If that fails it places on any, so that `assertRoom` can
   * say how much is lacking. */
  place<Place>(
    record: DiskRecord,
    choose: (hosts: PlacementHost[]) => Place,
    hosts: PlacementHost[],
  ): Place {
    const bytes = this.dataBytes(record) / (record.blueprint.mirrors[0]?.stripes.length ?? 1);
    if (bytes === 0) return choose(hosts);
    const withRoom = hosts.map((one) => ({
      ...one,
      devices: devicesAt(one).filter(({ store }) => this.#fits({ host: one.host, store }, bytes)),
    }));
    try {
      return choose(withRoom) ?? choose(hosts);
    } catch {
      return choose(hosts);
    }
  }

  /** Throws `no-capacity`, or calls `begin`, and keeps the space reserved until the components are filled. */
  reserve(
    record: DiskRecord,
    disk: OpenDisk,
    added: readonly Component[],
    begin: () => Promise<void>,
  ): Promise<void> {
    if (this.dataBytes(record) === 0) return begin();
    const onShort = () => this.#stopAtLimit(this.#options.directory.disk(record.id), true);
    const release = this.#options.space.reserve(this.#demandOf(record, added), onShort);
    return begin().then(
      () => void this.#reservations.add({ disk, added, release }),
      (error: unknown) => {
        release();
        throw error;
      },
    );
  }

  /** Throws as `reserve` would. */
  assertRoom(record: DiskRecord, added: readonly Component[]): void {
    const shortage = this.#options.space.shortage(this.#demandOf(record, added));
    if (shortage !== null) throw shortage;
  }

  isBeyondLimit(device: Pick<Component, 'host' | 'store'>): boolean {
    return !this.#fits(device, 0);
  }

  #demandOf(record: DiskRecord, added: readonly Component[]): SpaceDemand {
    const usedShare = this.dataBytes(record) / record.sizeBytes;
    const newComponents = added.map(({ host, store, sizeBytes }) => ({
      host,
      store,
      bytes: Math.ceil(sizeBytes * usedShare),
    }));
    return { objects: [], newComponents };
  }

  /** Ends the reservations that have served. */
  releaseServed(): void {
    for (const reservation of this.#reservations) {
      if (this.#isFilling(reservation)) continue;
      reservation.release();
      this.#reservations.delete(reservation);
    }
  }

  /** Stops the disk's copies at their device's limit, also those that another writer has begun, and keeps them stopped. */
  watch(open: DiskRecord): void {
    this.#stopAtLimit(open, false);
  }

  #isFilling({ disk, added }: Reservation): boolean {
    const record = this.#options.directory.disk(disk.object);
    if (record === null || this.#options.openDisk(record) !== disk) return false;
    const isWanted = (id: ComponentId) =>
      added.some((one) => one.id === id) && !disk.refusedReplicas().includes(id);
    return outOfSync(record).some(({ id }) => isWanted(id));
  }

  #stopAtLimit(record: DiskRecord | null, isNew: boolean): void {
    if (record === null || !isOvercommitted(record)) return;
    const { openDisk, space, failingReplicas } = this.#options;
    const disk = openDisk(record);
    if (disk === null) return;
    for (const { id, host, store } of outOfSync(record)) {
      if (this.#fits({ host, store }, 0) || failingReplicas.isDamaged(id)) continue;
      // A stopped replica is not opened, which would hide damage. So only a copy that has begun is stopped.
      const isCopying = disk.resync()?.components.includes(id) === true;
      // A replica that was briefly away may catch up, within half of the guests' part.
      const newComponents = [{ host, store, bytes: disk.resync()?.bytesLeft ?? 0 }];
      const isSmall =
        space.shortage({ objects: [], newComponents, freesSpace: true }, true) === null;
      if (isNew || (isCopying && !isSmall) || disk.refusedReplicas().includes(id))
        disk.stopFilling(id).catch(() => undefined); // the disk was closed
    }
  }

  /** With 0 bytes: whether the device is within its limit. */
  #fits(device: Pick<Component, 'host' | 'store'>, bytes: number): boolean {
    const demand = { objects: [], newComponents: [{ ...device, bytes }] };
    return this.#options.space.shortage(demand, bytes === 0) === null;
  }

  /** The data of an overcommitted disk. It is 0 if the disk was not measured, or is not overcommitted. */
  dataBytes(record: DiskRecord): number {
    const disk = isOvercommitted(record) ? this.#options.openDisk(record) : null;
    return (disk && this.#estimates.get(disk)?.bytes) ?? 0;
  }

  /** The data of a thin disk, marked or not. It is 0 once the estimate is old, so that a copy which did not fit has it renewed. */
  recentDataBytes(record: DiskRecord): number {
    const { clock, openDisk } = this.#options;
    const disk = openDisk(record);
    const last = disk && this.#estimates.get(disk);
    return last && clock.now() - last.atMs < estimateLife.maxMs ? last.bytes : 0;
  }

  /** An upper bound of the disk's data, for replicas that do not report their holes. */
  #usedOnSources({ blueprint, inSync }: DiskRecord): number {
    const usedOn = ({ id, host, store }: Component): number => {
      const devices = this.#options.placementHosts(host).flatMap(devicesAt);
      const device = devices.find((one) => one.store === store);
      const isKnown = inSync.includes(id) && device?.totalBytes !== undefined;
      return isKnown ? device.totalBytes - device.freeBytes : Number.POSITIVE_INFINITY;
    };
    return Math.min(
      ...blueprint.mirrors.map(({ stripes }) => stripes.reduce((sum, one) => sum + usedOn(one), 0)),
    );
  }
}

export function isOvercommitted({ overcommitted, blueprint, policy }: DiskRecord): boolean {
  return overcommitted === true && blueprint.thick !== true && policy.thick !== true;
}

export function outOfSync(record: DiskRecord): Component[] {
  return layoutComponents(record).filter(({ id }) => !record.inSync.includes(id));
}

/** The record as it will be once its copies go by its data. Null: they do already, or the disk is thick. */
export function byItsData(record: DiskRecord): DiskRecord | null {
  const marked: DiskRecord = { ...record, overcommitted: true };
  return record.overcommitted !== true && isOvercommitted(marked) ? marked : null;
}
