// What a copy of a VM keeps beyond its settings: the names of its disks and cards, which may have gaps.
// A name gives the device's PCI address and a disk's default serial number, by which the guest finds it.

import { diskNames } from '../../../model/storage/disk-list.ts';
import { withDiskPlace } from '../../../model/vm/hardware.ts';
import { nicNames } from '../../../model/vm/nic.ts';
import {
  type CdromName,
  cdromNames,
  hardDisks,
  objectDisks,
  type VmSpec,
} from '../../../model/vm/vm.ts';
import { refused } from '../../refused.ts';
import type { VmRequest } from '../../requests.ts';

export interface DeviceLayout {
  /** For each disk and card of the request, in its order. */
  readonly disks: readonly string[];
  readonly nics: readonly string[];
  /** The empty CD-ROM drives. */
  readonly ejected: readonly string[];
  /** The drives that it has even without an image. */
  readonly drives?: readonly CdromName[];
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

/** Undefined if the request leaves the names to their order. */
export function requestedLayout(
  request: Pick<VmRequest, 'deviceNames' | 'disks' | 'nics'>,
): DeviceLayout | undefined {
  const { deviceNames } = request;
  if (deviceNames === undefined) return undefined;
  const disks = deviceNames.filter((name) => diskNames.includes(name));
  const nics = deviceNames.filter((name) => nicNames.includes(name));
  if (disks.length !== request.disks.length || nics.length !== (request.nics ?? []).length)
    throw refused('deviceNames', 'expected one name for each disk and each card');
  assertNames('deviceNames', disks, diskNames);
  assertNames('deviceNames', nics, nicNames);
  const drives = cdromNames.filter((drive) => deviceNames.includes(drive));
  return { disks, nics, ejected: [], drives, hasLegacyDisks: false };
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
  return { ...spec, disks, ...(layout.drives && { drives: layout.drives }) };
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
