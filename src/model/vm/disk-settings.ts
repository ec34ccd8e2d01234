// How a guest sees a disk, and how much it may ask of it. These settings are the same for every kind of storage, and stay
// with a disk that moves.

import { formatSize } from '../quantities.ts';
import type { Labelled } from './device-labels/labels.ts';

export const diskBuses = ['virtio', 'scsi', 'sata'] as const;
export type DiskBus = (typeof diskBuses)[number];

/** virtio and ATA have room for 20 characters. */
export const serialPattern = '^[A-Za-z0-9_.+-]{1,20}$';

export const iopsKeys = ['iops', 'readIops', 'writeIops'] as const;
export const bandwidthKeys = ['bandwidth', 'readBandwidth', 'writeBandwidth'] as const;
export const limitKeys = [...iopsKeys, ...bandwidthKeys] as const;
export type LimitKey = (typeof limitKeys)[number];

export const maxIops = 100_000_000;
/** Below the least, one large request would take longer than a guest waits for it. */
export const bandwidthRange = { minBytes: 256 * 1024, maxBytes: 2 ** 40 } as const;

/** Requests and bytes per second. An absent key is no limit. */
export type DiskLimits = { readonly [Key in LimitKey]?: number };

/** A change takes effect at the VM's next start. */
export type DiskAttachment = {
  /** Absent: `virtio`. */
  readonly bus?: DiskBus;
  /** Absent: the disk's name. */
  readonly serial?: string;
};

/** From feature level 2 on, and the label from level 4. */
export interface DiskSettings extends DiskAttachment, Labelled {
  readonly limits?: DiskLimits;
}

type NamedDisk = DiskSettings & { readonly name: string };

/** Leaves out the default bus. */
export function attachmentOf({ bus = 'virtio', serial }: DiskAttachment): DiskAttachment {
  return { ...(bus === 'virtio' ? {} : { bus }), ...(serial === undefined ? {} : { serial }) };
}

/** The key `limits` as it is stored: in a fixed order, and absent if there are none. */
export function storedLimits(limits: DiskLimits = {}): { readonly limits?: DiskLimits } {
  const set = limitKeys.flatMap((key) => (limits[key] === undefined ? [] : [[key, limits[key]]]));
  return set.length === 0 ? {} : { limits: Object.fromEntries(set) };
}

/** QEMU limits either the total or the two directions. Returns what is wrong; null if nothing is. */
export function limitsProblem(limits: DiskLimits = {}): string | null {
  for (const [total, ...directions] of [iopsKeys, bandwidthKeys]) {
    const other = directions.find((one) => limits[one] !== undefined);
    if (limits[total] !== undefined && other !== undefined)
      return `\`${total}\` and \`${other}\` exclude each other`;
  }
  return null;
}

/** `read-iops` for `readIops`. */
export const limitName = (key: LimitKey): string =>
  key.replace(/[A-Z]/, (letter) => `-${letter.toLowerCase()}`);

export const isBandwidth = (key: LimitKey): boolean => bandwidthKeys.some((one) => one === key);

/** In the syntax of `--disk`; empty if there are none. */
export function limitsText(limits: DiskLimits = {}): string {
  const parts = limitKeys.flatMap((key) => {
    const value = limits[key];
    if (value === undefined) return [];
    return [`${limitName(key)}=${isBandwidth(key) ? `${formatSize(value)}/s` : value}`];
  });
  return parts.join(',');
}

/** Returns only the settings of `from`, in the form in which they are stored. */
export function diskSettingsOf(from: DiskSettings): DiskSettings {
  return {
    ...(from.label === undefined ? {} : { label: from.label }),
    ...attachmentOf(from),
    ...storedLimits(from.limits),
  };
}

/** Returns the disk with these settings in place of its own. */
export function withDiskSettings<Disk extends DiskSettings>(disk: Disk, to: DiskSettings): Disk {
  const { bus: _bus, serial: _serial, limits: _limits, label: _label, ...rest } = disk;
  return { ...rest, ...diskSettingsOf(to) } as Disk;
}

export function withAttachment<Disk extends DiskSettings>(disk: Disk, to?: DiskAttachment): Disk {
  const { bus: _bus, serial: _serial, ...kept } = diskSettingsOf(disk);
  return withDiskSettings(disk, { ...to, ...kept });
}

/** The attachments of the disks that do not have the default one, by name. */
export function attachmentsByDisk(disks: readonly NamedDisk[]): Record<string, DiskAttachment> {
  const special = disks.filter((disk) => Object.keys(attachmentOf(disk)).length > 0);
  return Object.fromEntries(special.map((disk) => [disk.name, attachmentOf(disk)]));
}
