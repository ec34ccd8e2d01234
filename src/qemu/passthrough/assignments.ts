// Which device a guest has for each of its requests, and the choice of free ones. Nothing here does I/O.

import { countOf, type PoolCounts } from '../../model/passthrough/counts.ts';
import type {
  DeviceIdentity,
  HostDevice,
  PoolMember,
} from '../../model/passthrough/host-device.ts';
import type { PassedDevice } from '../../model/passthrough/requests.ts';
import type { Assignment, Claim } from '../machine-launch.ts';
import { isWithin } from './system-tree.ts';

export type FoundDevice = Omit<HostDevice, 'usedBy'> & {
  readonly claim: Claim;
  /** Another device has, or had, the same ids and serial number. Cheap USB devices do. */
  readonly hasTwin?: boolean;
};

export function toPassedDevice({
  bus,
  pool,
  isOptional,
  claim,
  isPulled,
}: Assignment): PassedDevice {
  const isPresent = claim !== null && isPulled !== true;
  return { bus, pool, isOptional, address: claim?.address ?? null, isPresent };
}

export const endsAtDeadline = (assignments: readonly Assignment[] = []): boolean =>
  assignments.some(({ claim }) => claim?.reachesOutside === true);

export const looksLike = (one: DeviceIdentity, wanted: DeviceIdentity): boolean =>
  one.bus === wanted.bus &&
  one.vendor === wanted.vendor &&
  one.product === wanted.product &&
  (wanted.serial === undefined || one.serial === wanted.serial);

/** The device with this identity. A serial number counts at any port, unless it is not unique. */
export function locate<Device extends DeviceIdentity & { readonly hasTwin?: boolean }>(
  wanted: DeviceIdentity,
  devices: readonly Device[],
): Device | undefined {
  const alike = devices.filter((one) => looksLike(one, wanted));
  const atAddress = alike.find(({ address }) => address === wanted.address);
  return atAddress ?? alike.find(({ hasTwin }) => wanted.serial !== undefined && hasTwin !== true);
}

/** Whether one guest's having the first keeps the second from all others. */
function overlap(one: Claim, other: Claim): boolean {
  const areNested = (a: string, b: string): boolean => isWithin(a, b) || isWithin(b, a);
  return (
    one.groups.some((group) => other.groups.includes(group)) ||
    one.paths.some((a) => other.paths.some((b) => areNested(a, b)))
  );
}

/** The device that is reserved for this assignment, wherever it is now. */
export function heldDevice(
  { claim }: Assignment,
  devices: readonly FoundDevice[],
  all: readonly Assignment[],
): FoundDevice | undefined {
  if (claim === null) return undefined;
  const isAnothers = ({ address, claim: { node } }: FoundDevice): boolean =>
    all.some(({ claim: it }) => it !== claim && it?.address === address && it.node === node);
  return locate(
    claim,
    devices.filter((device) => !isAnothers(device)),
  );
}

/** The members that no guest has and that can be passed, each with its pool. */
export function freeDevices(
  members: readonly PoolMember[],
  devices: readonly FoundDevice[],
  held: readonly Assignment[],
): (FoundDevice & { readonly pool: string })[] {
  const taken = held.flatMap((one) => {
    const now = heldDevice(one, devices, held)?.claim;
    return [now, one.isPulled === true ? null : one.claim].flatMap((claim) => claim ?? []);
  });
  return members.flatMap((member) => {
    const device = locate(member, devices);
    if (device === undefined || device.obstacle !== null) return [];
    if (taken.some((claim) => overlap(claim, device.claim))) return [];
    taken.push(device.claim);
    return [{ ...device, pool: member.pool }];
  });
}

/** Gives free devices to the assignments that have none: first to the required ones. Optional ones leave `reserved` free. */
export function assign(
  wanted: readonly Assignment[],
  free: ReturnType<typeof freeDevices>,
  reserved?: PoolCounts,
): Assignment[] {
  const left = [...free];
  const assigned = [...wanted];
  for (const isOptional of [false, true]) {
    for (const [index, one] of wanted.entries()) {
      if (one.claim !== null || one.isOptional !== isOptional) continue;
      const freeCount = left.filter(({ pool }) => pool === one.pool).length;
      if (isOptional && freeCount <= countOf(reserved, one.pool)) continue;
      const at = left.findIndex(({ pool, bus }) => pool === one.pool && bus === one.bus);
      if (at >= 0) assigned[index] = { ...one, claim: left.splice(at, 1)[0]?.claim ?? null };
    }
  }
  return assigned;
}

/** See `HostCapabilities.poolDevices`. */
export function countByPool(
  members: readonly PoolMember[],
  devices: readonly FoundDevice[],
  held: readonly Assignment[],
): Record<string, number> {
  const counts = new Map(members.map(({ pool }) => [pool, 0]));
  const required = held.filter(({ claim, isOptional }) => claim !== null && !isOptional);
  for (const { pool } of [...freeDevices(members, devices, held), ...required]) {
    counts.set(pool, (counts.get(pool) ?? 0) + 1);
  }
  return Object.fromEntries(counts);
}
