// What the power tests have shown of one device. A record follows the drive, so a new file system on it clears nothing.

import type { Drive } from '../monitoring/host-system.ts';
import { crc32 } from '../primitives/crc32.ts';

export type PowerRecord = {
  readonly host: string;
  /** The id of the device. */
  readonly store: string;
  /** Of the drives below it; empty unless each has one. */
  readonly serials: readonly string[];
  readonly cuts: number;
  readonly lostWrites: number;
  readonly isAccepted: boolean;
};

export type TestedDevice = Pick<PowerRecord, 'host' | 'store' | 'serials'>;

export function serialsOf(drives: readonly Drive[]): string[] {
  const serials = drives.flatMap(({ serial }) => serial ?? []);
  return serials.length === drives.length ? serials.sort() : [];
}

/** Cuts without a loss count only for the very same device and drives. */
export const recordKeyOf = ({ store, serials }: TestedDevice): string =>
  `${store}.${crc32(new TextEncoder().encode(serials.join())).toString(16)}`;

/** A loss counts while any of its drives is left. Virtual drives of different hosts often share a serial number. */
export function concerns(record: PowerRecord, device: TestedDevice): boolean {
  if (record.lostWrites === 0) return recordKeyOf(record) === recordKeyOf(device);
  if (record.serials.length === 0 || device.serials.length === 0)
    return record.store === device.store;
  return record.host === device.host && record.serials.some((it) => device.serials.includes(it));
}
