// Device pools as the cluster settings keep them, and how a member is found among the devices of its host.

import { HoldfastError } from '../errors.ts';
import type {
  DeviceBus,
  DeviceIdentity,
  DeviceObstacle,
  HostDevice,
  PoolMember,
} from './host-device.ts';

export const poolLimits = { pools: 200, membersPerHost: 256, descriptionLength: 200 } as const;

export type StoredPool = { readonly bus: DeviceBus; readonly description: string };

/** With the ids and the name that its host reported when it was added. */
export type StoredMember = PoolMember & { readonly name: string };

export const memberStates = ['free', 'used', 'missing', 'replaced', 'blocked', 'unknown'] as const;
export type MemberState = (typeof memberStates)[number];

/** A member that its host cannot pass. */
export type MemberFault = StoredMember & { readonly state: MemberState; readonly detail: string };

export const busNames = { pci: 'PCI', usb: 'USB' } as const;

/** The admin can end these without taking anything from the host. */
export const curableObstacles: readonly DeviceObstacle['kind'][] = [
  'no-iommu',
  'no-driver',
  'shared-group',
  'in-use',
  'no-reset',
];

export function idsText({ vendor, product }: Pick<DeviceIdentity, 'vendor' | 'product'>): string {
  return `${vendor}:${product}`;
}

/** `lspci` leaves out the domain. */
export function canonicalAddress(address: string): string {
  const lower = address.toLowerCase();
  return /^[0-9a-f]{2}:[0-9a-f]{2}\.[0-7]$/.test(lower) ? `0000:${lower}` : lower;
}

export function isSameMember(a: DeviceIdentity, b: DeviceIdentity): boolean {
  return a.address === b.address && idsText(a) === idsText(b) && a.serial === b.serial;
}

/** The entry of a host's list that stands for the member. */
export function deviceOf(
  member: DeviceIdentity,
  devices: readonly HostDevice[],
): HostDevice | undefined {
  const alike = devices.filter(
    (one) =>
      one.bus === member.bus &&
      idsText(one) === idsText(member) &&
      (member.serial === undefined || one.serial === member.serial),
  );
  const here = alike.find(({ address }) => address === member.address);
  return here ?? (member.serial === undefined ? undefined : alike[0]);
}

type ListedMember = {
  readonly host: string;
  readonly address: string;
  readonly serial?: string | null;
};

/** What names a member in the request that removes it: its address, unless another member is listed there too. */
export function removalKey(member: ListedMember, members: readonly ListedMember[]): string {
  const here = members.filter(
    ({ host, address }) => host === member.host && address === member.address,
  );
  return here.length > 1 && member.serial ? member.serial : member.address;
}

/** Whether the entry only stands for a member that is gone. */
export function isGone({ obstacle }: HostDevice): boolean {
  return obstacle?.kind === 'missing' || obstacle?.kind === 'other-device';
}

export function stateOf(device: HostDevice | undefined): MemberState {
  if (device === undefined || device.obstacle?.kind === 'missing') return 'missing';
  if (device.obstacle?.kind === 'other-device') return 'replaced';
  if (device.usedBy !== null) return 'used';
  return device.obstacle === null ? 'free' : 'blocked';
}

export function unknownPool(name: string): HoldfastError {
  return new HoldfastError('unknown-pool', `There is no device pool ${name}`);
}
