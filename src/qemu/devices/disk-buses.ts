// The device through which a guest sees a disk, for the command line and for hot-plug alike, and the controllers of SCSI
// and SATA disks. A disk's place on its controller follows from its name, so no other disk ever moves it.

import { hasDefect } from '../../model/qemu/defects.ts';
import type { DiskAttachment } from '../../model/vm/disk-settings.ts';
import type { DiskControllers, MachineLaunch } from '../machine-launch.ts';
import { deviceId } from '../qmp/queries.ts';
import { device, type Properties } from './options.ts';
import { fixedAddresses, slotId } from './pci.ts';

const scsiControllerId = 'scsi';
/** The thread that serves the guest's virtio disks. It is no part of the machine that the guest sees. */
export const ioThreadId = 'disk-io';

type DiskSource = 'served' | 'path' | 'rbd';

export const mayUseIoThread = (source: DiskSource, version: string | null): boolean =>
  source !== 'path' || !hasDefect(version, 'stop-interrupt');

const sataPorts = 6;
const numberOf = (disk: string): number => Number(disk.replace(/\D/g, ''));
const sataControllerOf = (disk: string): number => Math.floor(numberOf(disk) / sataPorts);

/** The geometry that QEMU chooses for large disks. Without a given one, QEMU reads a block to guess it, and answers
 * nobody until it has that block: a disk that is lost at that moment would take its guest along. */
const geometry = { cyls: 16_383, heads: 16, secs: 63 };

/**
 * The driver and the properties of a disk's device; a virtio disk is in its root port. On an I/O error QEMU stops the
 * guest, which is then restarted, elsewhere if possible. A served disk is the exception. Its requests wait while the
 * connection is lost or the space is short, and fail only for a block that no replica has: a read, or a write for which a
 * layer must read the rest of that block. The guest is told of those errors, because a restart would not cure them.
 */
export function diskDevice(
  name: string,
  source: DiskSource,
  physicalBlockBytes: number,
  { bus = 'virtio', serial = name }: DiskAttachment = {},
  hasIoThread = true,
): readonly [driver: string, properties: Properties] {
  const common = {
    id: deviceId(name),
    drive: name,
    serial,
    'write-cache': 'on',
    ...(bus === 'virtio' ? { discard: true, 'write-zeroes': true } : {}),
    physical_block_size: physicalBlockBytes,
    ...(source === 'path' ? {} : geometry),
    rerror: source === 'served' ? 'report' : 'stop',
    werror: source === 'served' ? 'enospc' : 'stop',
  };
  if (bus === 'virtio') {
    const thread = hasIoThread ? { iothread: ioThreadId } : {};
    return ['virtio-blk-pci', { ...common, ...thread, bus: slotId(name) }];
  }
  if (bus === 'scsi') {
    const place = { bus: `${scsiControllerId}.0`, 'scsi-id': numberOf(name), lun: 0 };
    return ['scsi-hd', { ...common, ...place }];
  }
  const port = `sata${sataControllerOf(name)}.${numberOf(name) % sataPorts}`;
  return ['ide-hd', { ...common, bus: port }];
}

export function controllersOf({ attachments = {}, controllers }: MachineLaunch): DiskControllers {
  const on = (bus: string): string[] =>
    Object.keys(attachments).filter((disk) => attachments[disk]?.bus === bus);
  return (
    controllers ?? {
      scsi: Math.min(1, on('scsi').length),
      sata: Math.max(0, ...on('sata').map((disk) => sataControllerOf(disk) + 1)),
    }
  );
}

export function controllerArguments({ scsi, sata }: DiskControllers): string[] {
  const ahci = (index: number): string[] =>
    device('ich9-ahci', {
      id: `sata${index}`,
      addr: fixedAddresses.sataControllers.replace(/0$/, String(index)),
      multifunction: index === 0 ? true : undefined,
    });
  const addr = fixedAddresses.scsiController;
  return [
    ...Array.from({ length: sata }, (_, index) => ahci(index)).flat(),
    ...(scsi === 0 ? [] : device('virtio-scsi-pci', { id: scsiControllerId, addr })),
  ];
}
