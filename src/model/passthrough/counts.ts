// Numbers of PCI and USB devices by pool, as placement counts them: what VMs require or wish for, and what a host has free.

import { counted } from '../text/counted.ts';
import { type DeviceSettings, requestsOf } from './requests.ts';

/** Where there are none, the whole is undefined, so that a cluster without pools pays nothing. */
export type PoolCounts = Readonly<Record<string, number>>;

/** A pool may be called `constructor`. */
export function countOf(counts: PoolCounts | undefined, pool: string): number {
  return counts !== undefined && Object.hasOwn(counts, pool) ? (counts[pool] as number) : 0;
}

export function added(
  a: PoolCounts | undefined,
  b: PoolCounts | undefined,
  sign: 1 | -1 = 1,
): PoolCounts | undefined {
  if (b === undefined) return a;
  const sums = { ...a };
  for (const [pool, count] of Object.entries(b)) sums[pool] = countOf(a, pool) + sign * count;
  return sums;
}

/** Also true for optional requests. A guest that has any cannot migrate. */
export function asksForDevices({ pci, usb }: DeviceSettings): boolean {
  return (pci?.length ?? 0) + (usb?.length ?? 0) > 0;
}

function countsOf(vms: readonly DeviceSettings[], isOptional: boolean): PoolCounts | undefined {
  let counts: PoolCounts | undefined;
  for (const vm of vms) {
    if (!asksForDevices(vm)) continue;
    for (const request of requestsOf(vm)) {
      if (request.isOptional === isOptional) counts = added(counts, { [request.pool]: 1 });
    }
  }
  return counts;
}

export const requiredDevices = (vms: readonly DeviceSettings[]) => countsOf(vms, false);
export const optionalDevices = (vms: readonly DeviceSettings[]) => countsOf(vms, true);

export const allDevices = (vms: readonly DeviceSettings[]) =>
  added(requiredDevices(vms), optionalDevices(vms));

/** By how much `a` exceeds `b`, in the pools where it does. */
export function excessOf(a: PoolCounts | undefined, b: PoolCounts | undefined): PoolCounts {
  return Object.fromEntries(Object.entries(added(a, b, -1) ?? {}).filter(([, count]) => count > 0));
}

/** How many of the wanted devices are not free. A pool that has shrunk below its use concerns only those who want it. */
export function missingCount(free: PoolCounts | undefined, wanted: PoolCounts | undefined): number {
  if (wanted === undefined) return 0;
  let missing = 0;
  for (const [pool, count] of Object.entries(wanted)) {
    missing += Math.max(0, count - Math.max(0, countOf(free, pool)));
  }
  return missing;
}

/** Those of the wanted devices that are free. */
export function grantedOf(free: PoolCounts | undefined, wanted: PoolCounts): PoolCounts {
  const granted = ([pool, count]: [string, number]) =>
    [pool, Math.min(count, Math.max(0, countOf(free, pool)))] as const;
  return Object.fromEntries(Object.entries(wanted).map(granted));
}

export function sharePool(a: PoolCounts | undefined, b: PoolCounts | undefined): boolean {
  return a !== undefined && b !== undefined && Object.keys(a).some((it) => Object.hasOwn(b, it));
}

export function areSameCounts(a: PoolCounts | undefined, b: PoolCounts | undefined): boolean {
  return a === b || Object.values(added(a, b, -1) ?? {}).every((count) => count === 0);
}

/** Such as `a free device of pool gpu and 2 free devices of pool keys`. */
export function freeDevicesText(wanted: PoolCounts): string {
  return Object.entries(wanted)
    .map(([pool, n]) => `${n === 1 ? 'a free device' : counted(n, 'free device')} of pool ${pool}`)
    .join(' and ');
}

/** What a host has, such as `no free device of pool gpu`; null if it has all that is wanted. */
export function lackText(
  free: PoolCounts | undefined,
  wanted: PoolCounts | undefined,
): string | null {
  for (const [pool, count] of Object.entries(wanted ?? {})) {
    const has = countOf(free, pool);
    if (has >= count) continue;
    return has <= 0
      ? `no free device of pool ${pool}`
      : `only ${has} of the ${count} free devices of pool ${pool} that it needs`;
  }
  return null;
}
