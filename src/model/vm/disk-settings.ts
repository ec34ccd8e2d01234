// How a guest sees a disk, and how much it may ask of it. These settings are the same for every kind of storage, and stay
// with a disk that moves.

import { type DiskLimits, storedLimits } from '../disk-limits.ts';
import type { Labelled } from './device-labels/labels.ts';

export const diskBuses = ['virtio', 'scsi', 'sata'] as const;
export type DiskBus = (typeof diskBuses)[number];

/** virtio and ATA have room for 20 characters. */
export const serialPattern = '^[A-Za-z0-9_.+-]{1,20}$';

/** A change takes effect at the VM's next start. */
export type DiskAttachment = {
  /** Absent: `virtio`. */
  readonly bus?: DiskBus;
  /** Absent: the disk's name. */
  readonly serial?: string;
};

export interface DiskSettings extends DiskAttachment, Labelled {
  readonly limits?: DiskLimits;
  /** False: backups leave the disk out. Only that value is stored. */
  readonly backup?: boolean;
}

export const isExcluded = ({ backup }: DiskSettings): boolean => backup === false;

type NamedDisk = DiskSettings & { readonly name: string };

/** Leaves out the default bus. */
export function attachmentOf({ bus = 'virtio', serial }: DiskAttachment): DiskAttachment {
  return { ...(bus === 'virtio' ? {} : { bus }), ...(serial === undefined ? {} : { serial }) };
}

/** Returns only the settings of `from`, in the form in which they are stored. */
export function diskSettingsOf(from: DiskSettings): DiskSettings {
  return {
    ...(from.label === undefined ? {} : { label: from.label }),
    ...attachmentOf(from),
    ...storedLimits(from.limits),
    ...(isExcluded(from) && { backup: false }),
  };
}

/** Returns the disk with these settings in place of its own. */
export function withDiskSettings<Disk extends DiskSettings>(disk: Disk, to: DiskSettings): Disk {
  const {
    bus: _bus,
    serial: _serial,
    limits: _limits,
    label: _label,
    backup: _backup,
    ...rest
  } = disk;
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
