// Edits of a VM's CD-ROM drives. A drive stays when its image goes, because a guest cannot get one while it runs.

import { HoldfastError } from '../errors.ts';
import { withoutTestGuest } from './default-boot.ts';
import { type CdromName, canBoot, cdromNames, cdromOf, type DiskSpec, type VmSpec } from './vm.ts';

export function hasDrive(spec: Pick<VmSpec, 'disks' | 'drives'>, drive: CdromName): boolean {
  return spec.drives?.includes(drive) === true || cdromOf(spec, drive) !== null;
}

export function withEmptyDrive(spec: VmSpec, drive: CdromName): VmSpec {
  return {
    ...spec,
    disks: spec.disks.filter(({ name }) => name !== drive),
    drives: cdromNames.filter((one) => hasDrive(spec, one)),
  };
}

export function withIso(spec: VmSpec, iso: DiskSpec): VmSpec {
  const disks = [...spec.disks.filter(({ name }) => name !== iso.name), iso];
  const next = { ...spec, disks, boot: withoutTestGuest(spec.boot) };
  if (canBoot(next) || !canBoot(spec)) return next;
  const text = `With an ISO image, VM ${spec.name} boots from its first disk, so that disk must be required`;
  throw new HoldfastError('conflict', text);
}
