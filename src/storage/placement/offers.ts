// What a host offers for a replica: its devices of the wanted class, and on each of them one component or several. The
// stripes of a replica are spread over these devices, which is what stripes are for.

import { type DeviceClass, defaultDeviceClass } from '../../model/device.ts';
import type { HostKind } from '../../model/host.ts';
import type { HostId, StoreId } from '../../model/ids.ts';
import { limits } from '../../model/limits.ts';
import type { StoragePolicy } from '../../model/policy.ts';
import type { DiskRecord } from '../../model/record.ts';
import type { Overcommit } from '../devices/fullness.ts';

/** A device with space for components. */
export interface PlacementDevice {
  readonly store: StoreId;
  readonly class: DeviceClass;
  readonly name?: string;
  readonly freeBytes: number;
  readonly totalBytes?: number;
  /** Used part from which on the device takes no new objects. */
  readonly fullAtPercent?: number;
  /** Absent: every replica must fit into the free space. */
  readonly overcommit?: Overcommit;
  /** Its capacity is set in the configuration, which rules out `overcommit`. */
  readonly isCapped?: true;
  /** What the components there may grow to, by the directory. */
  readonly placedBytes?: number;
  readonly components?: number;
  /** The part of `freeBytes` that replicas being built there may still take. */
  readonly awaitedBytes?: number;
  /** A placement on it failed recently, so others are preferred to it. */
  readonly isAvoided?: boolean;
}

type DeviceSpace = Pick<
  PlacementDevice,
  'freeBytes' | 'totalBytes' | 'fullAtPercent' | 'awaitedBytes'
>;

/** A host; the space is that of its main device. */
export interface PlacementHost extends Omit<PlacementDevice, 'class' | 'name' | 'isAvoided'> {
  readonly host: HostId;
  /** `witness` hosts vote and hold no data. */
  readonly kind: HostKind;
  /** Hosts that may fail together: a building, a room. All hosts without a site count as one site. */
  readonly site?: string | null;
  readonly votes?: number;
  /** The host is in maintenance, with or without the evacuation of its data. Others are preferred to it. */
  readonly maintenance?: 'on' | 'evacuate';
  /** All usable devices, the main one included; absent: there is only the main one, which is of the default class. */
  readonly devices?: readonly PlacementDevice[];
}

export interface ReplicaShape extends Pick<StoragePolicy, 'stripes' | 'deviceClass'> {
  /** The replica is thin, and may exceed the free space of a device that allows it. */
  readonly mayOvercommit?: boolean;
  /** The replica belongs to a new disk. A strict ratio refuses those, but never a repair. */
  readonly isNew?: boolean;
  /** Its data exists already, so nobody can choose a smaller size. With `mayOvercommit`, only a strict ratio limits it. */
  readonly isCopy?: boolean;
}

/** The policy of an existing disk, for placing more replicas. Only a disk that is marked as overcommitted may be
 * so again: the data of any other is not measured, and could fill the device under running guests. */
export function shapeOf(record: DiskRecord, policy = record.policy): StoragePolicy & ReplicaShape {
  return record.overcommitted === true && policy.thick !== true
    ? { ...policy, mayOvercommit: true, isCopy: true }
    : policy;
}

/** A host with the devices on which it would put a replica. The space is that of all its devices of the class. */
export interface Offer extends PlacementHost {
  /** The device of each stripe; null: there is no space. */
  readonly stores: readonly StoreId[] | null;
  /** The devices are not of the class that is tried first. */
  readonly isSecondChoice: boolean;
  /** There is only space with devices that are to be avoided. */
  readonly isAvoided: boolean;
}

/** The classes to try, in this order. Without a class in the policy, fast devices are left to others if possible. */
function classesFor({ deviceClass }: ReplicaShape): readonly DeviceClass[] {
  return deviceClass === undefined ? [defaultDeviceClass, 'fast'] : [deviceClass];
}

export function devicesAt(host: PlacementHost): readonly PlacementDevice[] {
  return host.devices ?? [{ ...host, class: defaultDeviceClass }];
}

/** The host as it will be when all replicas that are being built are complete. The place of another replica is chosen
 * by this: when a host dies, its replicas are rebuilt all at once, and where each of them would fit, all of them may
 * not. */
export function withReplicasBuilt(host: PlacementHost): PlacementHost {
  const devices = host.devices?.map(lessAwaited);
  return { ...lessAwaited(host), ...(devices === undefined ? {} : { devices }) };
}

export function lessAwaited<Space extends DeviceSpace>(space: Space): Space {
  return { ...space, freeBytes: space.freeBytes - (space.awaitedBytes ?? 0) };
}

/** Offers devices of the first class that has space. If none has, `stores` is null, and the space is that of the first
 * class that the host has at all. */
export function offerOf(host: PlacementHost, shape: ReplicaShape, sizeBytes: number): Offer {
  const offers = classesFor(shape).map((deviceClass, index) => ({
    devices: devicesAt(host).filter((device) => device.class === deviceClass),
    isSecondChoice: index > 0,
  }));
  const sizes = stripeSizes(sizeBytes, shape.stripes);
  for (const isAvoided of [false, true]) {
    for (const { devices, isSecondChoice } of offers) {
      const able = isAvoided ? devices : devices.filter((device) => device.isAvoided !== true);
      const stores = spread(sizes, able, shape);
      if (stores !== null) return offer(host, devices, { stores, isSecondChoice, isAvoided });
    }
  }
  const had = offers.find(({ devices }) => devices.length > 0)?.devices ?? [];
  return offer(host, had, { stores: null, isSecondChoice: false, isAvoided: false });
}

/** The size of the largest replica that the host could take, whole stripe chunks aside. `spaceOn` says how much of a
 * device may be used. */
export function largestFit(
  host: PlacementHost,
  shape: ReplicaShape,
  spaceOn: (device: PlacementDevice) => number = (device) => roomOn(device, shape),
): number {
  const { stripes } = shape;
  const ofClasses = classesFor(shape).map((deviceClass) => {
    // All stripes are equally large, and a device with k of them gives each a k-th of its space.
    const shares = devicesAt(host)
      .filter((device) => device.class === deviceClass)
      .flatMap((device) => Array.from({ length: stripes }, (_, k) => spaceOn(device) / (k + 1)));
    return stripes * (shares.sort((a, b) => b - a)[stripes - 1] ?? 0);
  });
  return Math.floor(Math.max(0, ...ofClasses));
}

function offer(
  host: PlacementHost,
  devices: readonly PlacementDevice[],
  choice: Pick<Offer, 'stores' | 'isSecondChoice' | 'isAvoided'>,
): Offer {
  const sum = (of: (device: PlacementDevice) => number | undefined) =>
    devices.reduce((total, device) => total + (of(device) ?? 0), 0);
  const isKnown = devices.every(({ totalBytes }) => totalBytes !== undefined);
  const { totalBytes: _, ...rest } = host;
  return {
    ...rest,
    ...choice,
    freeBytes: sum(({ freeBytes }) => freeBytes),
    ...(isKnown ? { totalBytes: sum(({ totalBytes }) => totalBytes) } : {}),
    placedBytes: sum(({ placedBytes }) => placedBytes),
    components: sum(({ components }) => components),
  };
}

/** Puts each stripe on a device with the fewest of them, and of these on the one with the most free space. Null if a
 * stripe fits on none. */
function spread(
  sizes: readonly number[],
  devices: readonly PlacementDevice[],
  shape: ReplicaShape,
): readonly StoreId[] | null {
  const left = devices.map((device) => ({
    store: device.store,
    availableBytes: Math.max(0, roomOn(device, shape)),
    count: 0,
  }));
  const stores: StoreId[] = [];
  for (const sizeBytes of sizes) {
    let best: (typeof left)[number] | null = null;
    for (const one of left) {
      if (one.availableBytes < sizeBytes) continue;
      if (best === null || one.count < best.count) best = one;
      else if (one.count === best.count && one.availableBytes > best.availableBytes) best = one;
    }
    if (best === null) return null;
    best.availableBytes -= sizeBytes;
    best.count += 1;
    stores.push(best.store);
  }
  return stores;
}

/** How much more may be provisioned on the device for such a replica. A full device is never overcommitted. */
export function roomOn(
  device: PlacementDevice,
  { mayOvercommit, isNew, isCopy }: ReplicaShape,
): number {
  const { overcommit, totalBytes = 0, placedBytes = 0 } = device;
  const freeBytes = availableBytesOn(device);
  if (overcommit === undefined || freeBytes <= 0) return freeBytes;
  // Any disk fits, and the emptiest device still has the most room.
  if (mayOvercommit && isCopy && !overcommit.isStrict) return limits.maxDiskBytes + freeBytes;
  const byRatio = overcommit.ratio * totalBytes - placedBytes;
  const room = mayOvercommit === true ? Math.max(freeBytes, byRatio) : freeBytes;
  return overcommit.isStrict && isNew === true ? Math.min(room, byRatio) : room;
}

/** Free space for new components; negative if the device is too full already. From `fullAtPercent` on a device takes no
 * new components: what is left is for existing ones to grow into. */
export function availableBytesOn({
  freeBytes,
  totalBytes = 0,
  fullAtPercent = limits.fullAtPercent,
}: DeviceSpace): number {
  return freeBytes - (totalBytes * (100 - fullAtPercent)) / 100;
}

/** Stripe s holds chunks s, s + stripes, s + 2 * stripes, ...; a single stripe is as long as the object. */
function stripeSizes(sizeBytes: number, stripes: number): number[] {
  if (stripes === 1) return [sizeBytes];
  const chunks = Math.ceil(sizeBytes / limits.stripeBytes);
  return Array.from(
    { length: stripes },
    (_, stripe) => Math.ceil((chunks - stripe) / stripes) * limits.stripeBytes,
  );
}
