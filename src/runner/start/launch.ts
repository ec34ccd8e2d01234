// Turns a VM's specification and its open disks into what the guest driver starts.

import { HoldfastError } from '../../model/errors.ts';
import {
  chainOf,
  deviceDisks,
  layeredImages,
  layersOf,
  qcow2LayersOf,
} from '../../model/snapshots/chain.ts';
import { attachmentsByDisk } from '../../model/vm/disk-settings.ts';
import { hasDrive } from '../../model/vm/drives.ts';
import { limitsByDisk } from '../../model/vm/effective-limits.ts';
import { uefiBuildOf } from '../../model/vm/firmware.ts';
import { portRulesOf } from '../../model/vm/port-rules.ts';
import { type RbdDisk } from '../../model/vm/rbd-disk.ts';
import { machineKeys, storedSettings } from '../../model/vm/settings/values.ts';
import {
  cdromNames,
  cdromOf,
  type DiskSpec,
  hardDisks,
  rbdDisks,
  type VmSpec,
} from '../../model/vm/vm.ts';
import { type GuestLaunch, type ServedDisk } from '../../ports/guests.ts';
import type { OpenDisks } from '../../storage/api/storage.ts';
import type { BackendOf } from '../backends/backend.ts';

/** The disks that the guest must do without, because an object of their chain is not open. */
export function missingDisks(
  spec: VmSpec,
  { missing }: Pick<OpenDisks, 'missing'>,
): OpenDisks['missing'] {
  return deviceDisks(spec.disks).flatMap(({ name }) => {
    const chain = chainOf(spec, name);
    const reason = missing.find((one) => chain.includes(one.name))?.reason;
    return reason === undefined ? [] : [{ name, reason }];
  });
}

/** The images that QEMU opens itself. The daemon serves those that have a layer. */
export function directImages(spec: VmSpec): RbdDisk[] {
  return rbdDisks(spec.disks).filter(({ name }) => layersOf(spec, name).length === 0);
}

/** `opened` includes the images that have a layer. */
export function launchOf(
  spec: VmSpec,
  opened: Pick<OpenDisks, 'disks' | 'missing'>,
  backendOf: BackendOf,
): Omit<GuestLaunch, 'vm' | 'epoch' | 'deadlineMs'> {
  const { name, cpus, memoryBytes, boot, hardware, nics, cloudInit, bootOrder } = spec;
  const absentDisks = missingDisks(spec, opened).map((one) => one.name);
  const uefi = uefiBuildOf(spec);
  const layered = layeredImages(spec).map((disk) => disk.name);
  return {
    name,
    cpus,
    memoryBytes,
    boot,
    disks: deviceDisks(spec.disks)
      .filter((disk) => !absentDisks.includes(disk.name))
      .flatMap((disk) =>
        layered.includes(disk.name)
          ? servedAs(opened, disk)
          : backendOf(disk).forLaunch(opened.disks),
      ),
    ...servedLayers(spec, opened, absentDisks),
    absentDisks,
    diskOrder: hardDisks(spec.disks).map((disk) => disk.name),
    ...drivesOf(spec),
    ...(hardware === undefined ? {} : { hardware }),
    ...(spec.generation === undefined ? {} : { generation: spec.generation }),
    ...(uefi === undefined ? {} : { uefi }),
    ...(spec.tpm === true ? { tpm: true } : {}),
    ...(nics === undefined ? {} : { nics, portRules: portRulesOf(spec) }),
    ...(spec.usb === undefined ? {} : { usb: spec.usb }),
    ...(cloudInit === undefined ? {} : { cloudInit }),
    ...(bootOrder === undefined ? {} : { bootOrder }),
    ...settingsOf(spec),
  };
}

function drivesOf(spec: VmSpec): Pick<GuestLaunch, 'cdrom' | 'cdrom2'> {
  const drives = cdromNames
    .filter((disk) => hasDrive(spec, disk))
    .map((disk) => [disk, { disk, ejected: cdromOf(spec, disk)?.ejected === true }]);
  return Object.fromEntries(drives);
}

function servedAs(opened: Pick<OpenDisks, 'disks'>, { name }: DiskSpec): ServedDisk {
  const found = opened.disks.find((one) => one.name === name);
  if (found === undefined) throw new HoldfastError('inaccessible', `${name} is not open`);
  return { name, socket: found.socket };
}

function servedLayers(
  spec: VmSpec,
  opened: Pick<OpenDisks, 'disks'>,
  absent: readonly string[],
): Pick<GuestLaunch, 'layers'> {
  const served = (layer: DiskSpec) => servedAs(opened, layer);
  const chains = hardDisks(spec.disks)
    .filter(({ name }) => !absent.includes(name))
    .map(({ name }) => [name, qcow2LayersOf(spec, name).map(served)] as const)
    .filter(([, layers]) => layers.length > 0);
  return chains.length === 0 ? {} : { layers: Object.fromEntries(chains) };
}

/** Leaves out what is empty. */
function settingsOf(spec: VmSpec): Pick<GuestLaunch, 'settings' | 'attachments' | 'diskLimits'> {
  const all = {
    settings: storedSettings(spec, machineKeys),
    attachments: attachmentsByDisk(spec.disks),
    diskLimits: limitsByDisk(spec.disks),
  };
  return Object.fromEntries(Object.entries(all).filter(([, one]) => Object.keys(one).length > 0));
}
