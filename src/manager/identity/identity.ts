// The identity of a VM: its UUID and its MAC addresses, which no other VM may have. The same holds for the files and
// adopted images that are its disks.

import { HoldfastError } from '../../model/errors.ts';
import { uuidOf } from '../../model/vm/machine-settings.ts';
import { type DiskSpec, isPathDisk, isRbdDisk, type VmSpec } from '../../model/vm/vm.ts';
import type { VmView } from '../../storage/api/storage.ts';

/** Who has which UUID, MAC address, file or image, such as "nic0 of VM web". */
export type Owners = ReadonlyMap<string, string>;

/** Without `vm`, there is no default UUID. */
export function identityOf(spec: Pick<VmSpec, 'uuid' | 'nics'>, vm = ''): string[] {
  const uuid = spec.uuid ?? uuidOf(vm);
  return [...(uuid === null ? [] : [uuid]), ...(spec.nics ?? []).map(({ mac }) => mac)];
}

/** The values for the disks that Holdfast does not create, which a user could name for two VMs. */
export function externalDisksOf(disks: readonly DiskSpec[]): string[] {
  return disks.flatMap((disk) => {
    if (isPathDisk(disk)) return `file ${disk.path}`;
    return isRbdDisk(disk) && disk.adopted === true ? `image ${disk.storage}/${disk.image}` : [];
  });
}

/** A guest keeps what it was started with, so a VM owns that too. */
export function ownersAmong(vms: readonly VmView[]): Owners {
  const owners = new Map<string, string>();
  for (const { vm, name, spec, activeSpec } of vms) {
    for (const value of externalDisksOf(spec.disks)) owners.set(value, `VM ${name}`);
    for (const one of new Set([activeSpec, spec])) {
      for (const value of identityOf(one, vm)) {
        const nic = one.nics?.find(({ mac }) => mac === value);
        owners.set(value, nic === undefined ? `VM ${name}` : `${nic.name} of VM ${name}`);
      }
    }
  }
  return owners;
}

export const isMac = (value: string): boolean => value.includes(':');

export function identityText(value: string): string {
  return `${isMac(value) ? 'MAC address' : 'UUID'} ${value}`;
}

export class IdentityInUse extends HoldfastError {
  readonly owner: string;

  constructor(value: string, owner: string) {
    const hint = isMac(value)
      ? 'Choose another address, or leave `mac` out to get a free one.'
      : 'Choose another, or leave `uuid` out.';
    super('name-in-use', `The ${identityText(value)} is in use by ${owner}`, { hint });
    this.owner = owner;
  }
}

export function inUse(value: string, owner: string): HoldfastError {
  if (!/^(file|image) /.test(value)) return new IdentityInUse(value, owner);
  return new HoldfastError('name-in-use', `The ${value} is already used by ${owner}`, { hint: '' });
}

export function assertUnused(values: readonly string[], owners: Owners): void {
  for (const value of values) {
    const owner = owners.get(value);
    if (owner !== undefined) throw inUse(value, owner);
  }
}
