// Reads PCI functions from sysfs, and groups them into cards: the functions that a guest gets together.

import { basename, dirname } from 'node:path';
import type { DeviceIdentity, DeviceObstacle } from '../../model/passthrough/host-device.ts';
import type { SystemTree } from './system-tree.ts';

export const pciFolder = (address: string): string => `/sys/bus/pci/devices/${address}`;

export interface PciFunction extends Pick<DeviceIdentity, 'address' | 'vendor' | 'product'> {
  /** Its folder below /sys/devices. */
  readonly path: string;
  /** Class and subclass, such as `0108`. */
  readonly classCode: string;
  readonly driver: string | null;
  readonly group: number | null;
  /** The addresses in its IOMMU group, without those of PCI bridges. */
  readonly groupMembers: readonly string[];
  readonly isVirtual: boolean;
  readonly virtualFunctions: number;
  readonly canReset: boolean;
}

/** By the beginning of the class code; the first match counts. */
const classNames = [
  ['01', 'storage'],
  ['0805', 'storage'],
  ['02', 'network'],
  ['0c06', 'network'],
  ['0d', 'network'],
  ['03', 'display'],
  ['0401', 'audio'],
  ['0403', 'audio'],
  ['04', 'video'],
  ['06', 'bridge'],
  ['07', 'serial'],
  ['0b40', 'accelerator'],
  ['12', 'accelerator'],
  ['0c03', 'usb'],
  ['0c04', 'storage'],
  ...['05', '08', '0c05', '0c07', '13'].map((code) => [code, 'system'] as const),
] as const;

/** Habana's accelerators have Ethernet ports, but no function for them. */
const networkedAccelerators = ['1da3'];

export function pciClassOf({ classCode }: Pick<PciFunction, 'classCode'>): string {
  return classNames.find(([code]) => classCode.startsWith(code))?.[1] ?? 'other';
}

const isInfrastructure = (one: PciFunction): boolean =>
  ['bridge', 'system'].includes(pciClassOf(one));

export const slotOf = (address: string): string => address.slice(0, -'.0'.length);

const classCodeOf = (properties: ReadonlyMap<string, string> | null): string =>
  (properties?.get('PCI_CLASS') ?? '').toLowerCase().padStart(6, '0').slice(0, 4);

export async function readFunction(tree: SystemTree, address: string): Promise<PciFunction | null> {
  const path = await tree.resolved(pciFolder(address));
  const properties = path === null ? null : await tree.properties(path);
  if (path === null || properties === null) return null;
  const [vendor = '', product = ''] = (properties.get('PCI_ID') ?? '').toLowerCase().split(':');
  const files = (await tree.names(path)) ?? [];
  const group = await tree.linked(`${path}/iommu_group`);
  const groupMembers: string[] = [];
  for (const other of (await tree.names(`${path}/iommu_group/devices`)) ?? []) {
    if (classCodeOf(await tree.properties(pciFolder(other))) !== '0604') groupMembers.push(other);
  }
  return {
    address,
    path,
    vendor,
    product,
    classCode: classCodeOf(properties),
    driver: properties.get('DRIVER') ?? null,
    group: group === null ? null : Number(group),
    groupMembers,
    isVirtual: files.includes('physfn'),
    virtualFunctions: files.filter((name) => name.startsWith('virtfn')).length,
    canReset: await canResetAlone(tree, path),
  };
}

/** The method `bus` fails if the bus has another function. VFIO resets such a bus itself, if one guest has all of it.
 * Linux before 5.15 does not tell the methods. */
export async function canResetAlone(tree: SystemTree, folder: string): Promise<boolean> {
  if ((await tree.names(folder))?.includes('reset') !== true) return false;
  const methods = (await tree.text(`${folder}/reset_method`))?.trim().split(' ');
  if (methods === undefined || methods.some((one) => one !== 'bus' && one !== '')) return true;
  const bus = basename(folder).slice(0, -'00.0'.length);
  const all = (await tree.names(dirname(pciFolder(basename(folder))))) ?? [];
  return methods.includes('bus') && all.filter((one) => one.startsWith(bus)).length === 1;
}

/** The width of the addresses that an Intel IOMMU translates for this function: MGAW + 1, in bits 16 to 21 of its capability
 * register. Null for other IOMMUs. */
export async function readIommuBits(tree: SystemTree, address: string): Promise<number | null> {
  const cap = (await tree.text(`${pciFolder(address)}/iommu/intel-iommu/cap`))?.trim() ?? '';
  return /^[\da-f]+$/.test(cap) ? Number((BigInt(`0x${cap}`) >> 16n) & 0x3fn) + 1 : null;
}

/** The functions of a slot that cannot be isolated from each other, and a display with its audio function. So the ports of
 * a network card are cards of their own if the IOMMU can tell them apart. Sorted by address. */
export function cardOf(one: PciFunction, slot: readonly PciFunction[]): PciFunction[] {
  const belongTogether = (a: PciFunction, b: PciFunction): boolean =>
    (a.group !== null && a.group === b.group) ||
    (a.vendor === b.vendor && [a, b].map(pciClassOf).sort().join() === 'audio,display');
  const candidates = slot.filter((it) => !it.isVirtual && !isInfrastructure(it));
  if (!candidates.includes(one)) return [one];
  const card = new Set([one]);
  for (const known of card) {
    for (const other of candidates) if (belongTogether(known, other)) card.add(other);
  }
  return slot.filter((it) => card.has(it));
}

export function reachesOutside(card: readonly PciFunction[]): boolean {
  const classes = card.map(pciClassOf);
  const staysInside = (name: string): boolean =>
    ['display', 'accelerator'].includes(name) || (name === 'audio' && classes.includes('display'));
  return (
    !classes.every(staysInside) || card.some(({ vendor }) => networkedAccelerators.includes(vendor))
  );
}

/** What keeps it from every guest, whoever uses it. */
export function natureObstacle(one: PciFunction): DeviceObstacle | null {
  if (!isInfrastructure(one)) return null;
  return { kind: 'infrastructure', detail: 'it is a bridge, or a part of the chipset' };
}

export interface PciSurroundings {
  /** The addresses of all functions of the host. */
  readonly addresses: readonly string[];
  readonly isLockedDown: boolean;
}

/** Why the IOMMU cannot isolate the card, or why it could not be reset or stopped. */
export function isolationObstacle(
  one: PciFunction,
  card: readonly PciFunction[],
  { addresses, isLockedDown }: PciSurroundings,
): DeviceObstacle | null {
  if (card.some(({ group }) => group === null)) {
    return { kind: 'no-iommu', detail: 'it is in no IOMMU group: the IOMMU is off or missing' };
  }
  const own = card.map(({ address }) => address);
  for (const { group, groupMembers } of card) {
    const others = groupMembers.filter((address) => !own.includes(address));
    if (others.length === 0) continue;
    return { kind: 'shared-group', detail: `IOMMU group ${group} also has ${others.join(', ')}` };
  }
  if (own[0] !== one.address) {
    return { kind: 'shared-group', detail: `it is passed together with ${own[0]}` };
  }
  const parent = card.find(({ virtualFunctions }) => virtualFunctions > 0);
  if (parent !== undefined) {
    const detail = `${parent.address} has virtual functions, which can be passed instead`;
    return { kind: 'in-use', detail };
  }
  const stubborn = card.find(({ canReset }) => !canReset);
  if (stubborn === undefined) return null;
  if (isLockedDown && reachesOutside(card)) {
    const detail = `the kernel is in lockdown, where only a reset stops a device at once, and ${stubborn.address} has none`;
    return { kind: 'no-reset', detail };
  }
  // VFIO resets a bus if the guest has all that is on it.
  const bus = one.address.slice(0, -'00.0'.length);
  const isBehindBridge = /\.[0-7]\/[^/]+$/.test(one.path);
  const isAlone = addresses.every((other) => !other.startsWith(bus) || own.includes(other));
  if (isBehindBridge && isAlone) return null;
  // A GPU's audio function has no memory that the next guest could read.
  if (one.canReset && !reachesOutside(card)) return null;
  return { kind: 'no-reset', detail: `${stubborn.address} cannot be reset between two guests` };
}

/** What its base address registers need of the guest's address spaces. */
export async function readWindows(
  tree: SystemTree,
  addresses: readonly string[],
): Promise<{ memoryBytes: number; hasIo: boolean }> {
  const windows = { memoryBytes: 0, hasIo: false };
  const [barCount, ioFlag] = [6, 0x100n];
  for (const address of addresses) {
    for (const line of (await tree.table(`${pciFolder(address)}/resource`)).slice(0, barCount)) {
      const [start = 0n, end = 0n, flags = 0n] = line.map(BigInt);
      if ((flags & ioFlag) !== 0n) windows.hasIo = true;
      else if (end > start) windows.memoryBytes += Number(end - start + 1n);
    }
  }
  return windows;
}
