// Turns a VM's specification and its open disks into what the guest driver starts.

import { uefiBuildOf } from '../../model/vm/firmware.ts';
import { cdromOf, hardDisks, isPathDisk, isRbdDisk, type VmSpec } from '../../model/vm/vm.ts';
import type { GuestDisk, GuestLaunch } from '../../ports/guests.ts';
import type { OpenDisks } from '../../storage/api/storage.ts';
import type { Storages } from '../ceph/storages.ts';

export function launchOf(
  spec: VmSpec,
  opened: Pick<OpenDisks, 'disks' | 'missing'>,
  storages: Pick<Storages, 'access'>,
): Omit<GuestLaunch, 'vm' | 'epoch' | 'deadlineMs'> {
  const { name, cpus, memoryBytes, boot, hardware, nics, cloudInit, bootOrder } = spec;
  const cdrom = cdromOf(spec);
  const uefi = uefiBuildOf(spec);
  return {
    ...{ name, cpus, memoryBytes, boot },
    disks: spec.disks.flatMap((disk): readonly GuestDisk[] => {
      if (isRbdDisk(disk)) {
        return [{ name: disk.name, image: disk.image, ceph: storages.access(disk.storage) }];
      }
      return isPathDisk(disk) ? [disk] : opened.disks.filter((one) => one.name === disk.name);
    }),
    absentDisks: opened.missing.map((one) => one.name),
    diskOrder: hardDisks(spec.disks).map((disk) => disk.name),
    ...(cdrom === null ? {} : { cdrom: { disk: cdrom.name, ejected: cdrom.ejected === true } }),
    ...(hardware === undefined ? {} : { hardware }),
    ...(uefi === undefined ? {} : { uefi }),
    ...(spec.tpm === true ? { tpm: true } : {}),
    ...(nics === undefined ? {} : { nics }),
    ...(cloudInit === undefined ? {} : { cloudInit }),
    ...(bootOrder === undefined ? {} : { bootOrder }),
  };
}
