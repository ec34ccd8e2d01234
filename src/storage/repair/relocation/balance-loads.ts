// The load of each device by three measures, as it will be after the moves that are planned so far.

import { layoutComponents } from '../../../model/disk-copies.ts';
import type { HostId, StoreId } from '../../../model/ids.ts';
import { limits } from '../../../model/limits.ts';
import { type Component, type DiskRecord } from '../../../model/record.ts';
import {
  devicesAt,
  isLastChoice,
  type PlacementDevice,
  type PlacementHost,
} from '../../placement/offers.ts';
import { isOvercommitted } from '../replica-space.ts';
import type { DiskUse, Measurements } from './disk-growth.ts';
import { type ReplicaAt, replicasOf } from './rules.ts';

/** `used`: what is written. `expected`: that and its growth. `provisioned`: what may be written. */
export type Measure = 'used' | 'expected' | 'provisioned';
const measures: readonly Measure[] = ['used', 'expected', 'provisioned'];

export interface BalancedDisk {
  readonly record: DiskRecord;
  readonly name: string;
  /** Null: it has not been measured, so it counts with its whole size. */
  readonly use: DiskUse | null;
  /** How far its replicas may move. */
  readonly reach: 'nowhere' | 'host' | 'cluster';
  /** The host that runs its VM. Its replica there serves local reads. */
  readonly runsOn: HostId | null;
  /** The devices that its replicas have left lately. */
  readonly formerStores: readonly StoreId[];
}

export interface HeldReplica {
  readonly disk: BalancedDisk;
  readonly replica: ReplicaAt;
}

/** What a new copy of the component would take. A disk's data is spread evenly over its stripes. */
export function copyBytes(
  measure: Measure,
  { record, use }: BalancedDisk,
  { sizeBytes }: Component,
): number {
  if (measure === 'provisioned' || use === null) return sizeBytes;
  const share = Math.min(1, sizeBytes / record.sizeBytes);
  return share * (use.dataBytes + (measure === 'used' ? 0 : use.growthBytes));
}

export class DeviceLoad {
  readonly host: PlacementHost;
  readonly isSystemDrive: boolean;
  /** The part of the device from which on it takes no new replicas. */
  readonly fullAt: number;
  /** The replicas on the device that may move. */
  readonly replicas: HeldReplica[] = [];
  /** Its free space leaves out what arriving replicas will take. Leaving replicas free theirs too late to count. */
  state: PlacementDevice;
  readonly #bytes: Record<Measure, number>;
  readonly #components: Readonly<Record<string, number>>;

  constructor(host: PlacementHost, state: PlacementDevice, measured: Measurements) {
    const { store, totalBytes = 0, freeBytes, placedBytes = 0, isCapped } = state;
    const use = measured.get(store);
    const otherBytes = isCapped
      ? Math.max(0, totalBytes - freeBytes - placedBytes)
      : (use?.otherBytes ?? 0);
    this.host = host;
    this.state = state;
    this.isSystemDrive = isLastChoice(host, state);
    this.fullAt = (state.fullAtPercent ?? limits.fullAtPercent) / 100;
    this.#bytes = { used: otherBytes, expected: otherBytes, provisioned: 0 };
    this.#components = use?.components ?? {};
  }

  /** How full the device is, as a part of its capacity. */
  level(measure: Measure, addedBytes = 0): number {
    return (this.#bytes[measure] + addedBytes) / Math.max(1, this.state.totalBytes ?? 0);
  }

  /** What the component, or a copy of it, takes here. A configured capacity limits what is provisioned. */
  weigh(measure: Measure, disk: BalancedDisk, component: Component): number {
    const { id, sizeBytes } = component;
    if (measure === 'provisioned' || disk.use === null || this.state.isCapped) return sizeBytes;
    const measured = this.#components[id];
    const bytes = copyBytes(measure, disk, component);
    if (measured === undefined || !disk.record.inSync.includes(id)) return bytes;
    return bytes + measured - copyBytes('used', disk, component);
  }

  count(disk: BalancedDisk, component: Component, sign: 1 | -1): void {
    for (const measure of measures)
      this.#bytes[measure] += sign * this.weigh(measure, disk, component);
  }

  /** For a component that holds only some of its disk's data. */
  countFile({ id }: Component): void {
    for (const measure of ['used', 'expected'] as const)
      this.#bytes[measure] += this.#components[id] ?? 0;
  }

  /** Placement knows what a copy may still take, except for an overcommitted disk. */
  awaitRest(disk: BalancedDisk, component: Component): void {
    const { record, use } = disk;
    if (use === null || !isOvercommitted(record) || record.inSync.includes(component.id)) return;
    const restBytes = this.weigh('used', disk, component) - (this.#components[component.id] ?? 0);
    this.reserve(Math.max(0, restBytes), 0);
  }

  /** Counts a replica that is to come here when there is room. */
  expect(bytes: number): void {
    this.#bytes.expected += bytes;
  }

  reserve(usedBytes: number, placedBytes: number): void {
    const { state } = this;
    this.state = {
      ...state,
      freeBytes: state.freeBytes - usedBytes,
      placedBytes: (state.placedBytes ?? 0) + placedBytes,
    };
  }
}

export class DeviceLoads {
  /** Of each host that holds data. */
  readonly byHost: readonly (readonly DeviceLoad[])[];
  readonly all: readonly DeviceLoad[];
  readonly #byStore: ReadonlyMap<StoreId, DeviceLoad>;

  /** A device whose measurement is missing is left out, as a source and as a target. */
  constructor(hosts: readonly PlacementHost[], measured: Measurements) {
    this.byHost = hosts
      .filter(({ kind }) => kind === 'full')
      .map((host) =>
        devicesAt(host)
          .filter(({ store }) => measured.has(store))
          .map((state) => new DeviceLoad(host, state, measured)),
      )
      .filter(({ length }) => length > 0);
    this.all = this.byHost.flat();
    this.#byStore = new Map(this.all.map((device) => [device.state.store, device]));
  }

  of(store: StoreId): DeviceLoad | undefined {
    return this.#byStore.get(store);
  }

  add(disk: BalancedDisk): void {
    for (const component of layoutComponents(disk.record)) {
      this.of(component.store)?.count(disk, component, 1);
      this.of(component.store)?.awaitRest(disk, component);
    }
    for (const partial of disk.record.partials ?? []) this.of(partial.store)?.countFile(partial);
    if (disk.reach === 'nowhere') return;
    const replicas = replicasOf(disk.record);
    // A replica that is out of sync may move, because its successor adds redundancy. The others wait for it.
    const stale = replicas.filter(({ stripes }) =>
      stripes.some(({ id }) => !disk.record.inSync.includes(id)),
    );
    if (stale.length > 1) return;
    for (const replica of stale.length > 0 ? stale : replicas) {
      for (const store of new Set(replica.stripes.map((one) => one.store)))
        this.of(store)?.replicas.push({ disk, replica });
    }
  }
}
