// What a copy of a VM keeps although no user's request can say it: the names of its disks and cards, which may have gaps.
// A name gives the device's PCI address and a disk's default serial number, by which the guest finds it.

import { diskNames } from '../../../model/storage/disk-list.ts';
import { withDiskPlace } from '../../../model/vm/hardware.ts';
import { nicNames } from '../../../model/vm/nic.ts';
import { hardDisks, objectDisks, type VmSpec } from '../../../model/vm/vm.ts';
import { refused } from '../../refused.ts';

export interface DeviceLayout {
  /** For each disk and card of the request, in its order. */
  readonly disks: readonly string[];
  readonly nics: readonly string[];
  /** The empty CD-ROM drives. */
  readonly ejected: readonly string[];
  /** The disks are on the root bus and have small blocks, as in release 0.1.0. */
  readonly hasLegacyDisks: boolean;
}

export function layoutOf({ disks, nics = [], hardware }: VmSpec): DeviceLayout {
  return {
    disks: hardDisks(disks).map(({ name }) => name),
    nics: nics.map(({ name }) => name),
    ejected: objectDisks(disks).flatMap(({ name, ejected }) => (ejected === true ? name : [])),
    hasLegacyDisks: (hardware?.physicalBlockBytes ?? 512) === 512,
  };
}

/** The layout may be from an untrusted definition. */
export function withDiskLayout(spec: VmSpec, layout: DeviceLayout | undefined): VmSpec {
  if (layout === undefined) return spec;
  assertNames('disks', layout.disks, diskNames);
  assertNames('nics', layout.nics, nicNames);
  const disks = spec.disks.map((disk, index) => {
    if (!('media' in disk)) return { ...disk, name: layout.disks[index] ?? disk.name };
    return disk.media === 'cdrom' && layout.ejected.includes(disk.name)
      ? { ...disk, ejected: true }
      : disk;
  });
  return { ...spec, disks };
}

export function withDiskPlaces(spec: VmSpec, layout: DeviceLayout | undefined): VmSpec {
  if (layout === undefined || spec.hardware === undefined) return spec;
  const hardware = hardDisks(spec.disks).reduce(
    (before, { name }) => withDiskPlace(before, name, diskNames.indexOf(name)),
    layout.hasLegacyDisks ? { ...spec.hardware, physicalBlockBytes: 512 as const } : spec.hardware,
  );
  return { ...spec, hardware };
}

function assertNames(key: string, names: readonly string[], allowed: readonly string[]): void {
  if (allowed.filter((name) => names.includes(name)).join() === names.join()) return;
  throw refused(key, `expected names from ${allowed[0]} to ${allowed.at(-1)} in ascending order`);
}
