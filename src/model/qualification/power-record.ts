// What the power tests have shown of one device. A record follows the drive, so a new file system on it clears nothing.

import { mainDeviceName } from '../device.ts';
import type { Drive } from '../monitoring/host-system.ts';
import { crc32 } from '../primitives/crc32.ts';

export type PowerRecord = {
  readonly host: string;
  /** The name of the device, and its id. The id is empty if it cannot be read. */
  readonly name: string;
  readonly store: string;
  /** Of the drives below it; empty unless each has one. */
  readonly serials: readonly string[];
  readonly cuts: number;
  readonly lostWrites: number;
  readonly isAccepted: boolean;
  /** The device could not be read after its last cut, as when that has destroyed its file system. */
  readonly isUnread?: boolean;
};

export type TestedDevice = Pick<PowerRecord, 'host' | 'name' | 'store' | 'serials'>;

export function serialsOf(drives: readonly Drive[]): string[] {
  const serials = drives.flatMap(({ serial }) => serial ?? []);
  return serials.length === drives.length ? serials.sort() : [];
}

/** Cuts without a loss count only for the very same device and drives. */
export const recordKeyOf = ({ store, serials }: TestedDevice): string =>
  `${store}.${crc32(new TextEncoder().encode(serials.join())).toString(16)}`;

/** A loss counts while any of its drives is left. Virtual drives of different hosts often share a serial number. */
export function concerns(record: PowerRecord, device: TestedDevice): boolean {
  if (record.lostWrites === 0 && !record.isUnread)
    return recordKeyOf(record) === recordKeyOf(device);
  if (record.host !== device.host) return false;
  if (record.serials.length > 0 && device.serials.length > 0)
    return record.serials.some((it) => device.serials.includes(it));
  // Lost writes can give the main device a new id, so only a serial number proves that its drive is new.
  const hasLastingId = device.name !== mainDeviceName && device.store !== '';
  return hasLastingId ? record.store === device.store : record.name === device.name;
}
