// The identity of a VM: its UUID and its MAC addresses, which no other VM may have. The same holds for the files and
// adopted images that are its disks, for the IP addresses in its filters (addresses.ts), and for the source of its import.

import { HoldfastError } from '../../../model/errors.ts';
import { type Subject, vmSubject } from '../../../model/facts/subject.ts';
import type { VmId } from '../../../model/ids.ts';
import { isOnTestNetwork } from '../../../model/network/private-networks.ts';
import { backingOf } from '../../../model/storage/backing.ts';
import { withPresentSecurity } from '../../../model/vm/card-state.ts';
import { uuidOf } from '../../../model/vm/machine-settings.ts';
import { type DiskSpec, isPathDisk, type VmSpec } from '../../../model/vm/vm.ts';
import type { VmView } from '../../../storage/api/storage.ts';
import { addressValuesOf, floatingValuesOf, isAddressValue } from './addresses.ts';

export interface Owner {
  /** Such as "nic0 of VM web". */
  readonly text: string;
  readonly subjects: readonly Subject[];
}

/** Who has which UUID, MAC address, IP address, file or image. */
export interface Owners {
  get(value: string): Owner | undefined;
}

/** Without `vm`, there is no default UUID. A copy on a test's networks only borrows its identity. */
export function identityOf(spec: Pick<VmSpec, 'uuid' | 'nics'>, vm = ''): string[] {
  if (isOnTestNetwork(spec)) return [];
  const uuid = spec.uuid ?? uuidOf(vm);
  return [...(uuid === null ? [] : [uuid]), ...(spec.nics ?? []).map(({ mac }) => mac)];
}

/** The values for the disks that Holdfast does not create, which a user could name for two VMs. */
export function externalDisksOf(disks: readonly DiskSpec[]): string[] {
  return disks.flatMap((disk) => {
    const { external, address } = backingOf(disk);
    if (external === undefined) return [];
    const ids = (isPathDisk(disk) && disk.identity) || [];
    return [address, ...ids].map((value) => `${external.noun} ${value}`);
  });
}

export function sourceValuesOf(source: VmSpec['imported']): string[] {
  return source === undefined ? [] : [`source ${source.id}`];
}

/** A guest keeps what it was started with, so a VM owns that too. */
export function ownedBy(view: VmView): Map<string, Owner & { readonly vm: VmId }> {
  const { vm, name, spec, activeSpec } = view;
  const whole = { vm, text: `VM ${name}`, subjects: [vmSubject({ vm, name })] };
  const owned = new Map(
    [...externalDisksOf(spec.disks), ...sourceValuesOf(spec.imported)].map((value) => [
      value,
      whole,
    ]),
  );
  for (const one of new Set([activeSpec, spec])) {
    for (const value of identityOf(one, vm)) {
      const nic = one.nics?.find(({ mac }) => mac === value);
      owned.set(value, nic ? { ...whole, text: `${nic.name} of ${whole.text}` } : whole);
    }
    const cards = withPresentSecurity(one, spec);
    for (const value of [...floatingValuesOf(cards), ...addressValuesOf(cards)])
      owned.set(value, whole);
  }
  return owned;
}

export const isMac = (value: string): boolean => !isAddressValue(value) && value.includes(':');

export function identityText(value: string): string {
  if (isAddressValue(value)) return value;
  return `${isMac(value) ? 'MAC address' : 'UUID'} ${value}`;
}

export class IdentityInUse extends HoldfastError {
  readonly owner: string;

  constructor(value: string, { text: owner, subjects }: Owner) {
    const hint = isAddressValue(value)
      ? 'Choose another address. One that several cards share must be `floating` on each.'
      : isMac(value)
        ? 'Choose another address, or leave `mac` out to get a free one.'
        : 'Choose another, or leave `uuid` out.';
    super('name-in-use', `The ${identityText(value)} is in use by ${owner}`, { hint, subjects });
    this.owner = owner;
  }
}

/** `claimed`: all values of the claim. There the ids of a file follow its path, which is what its user knows. */
export function inUse(value: string, owner: Owner, claimed: readonly string[]): HoldfastError {
  const { text, subjects } = owner;
  if (value.startsWith('source '))
    return new HoldfastError('lock-held', `The source is being imported as ${text}`, { subjects });
  if (!/^(file|image) /.test(value)) return new IdentityInUse(value, owner);
  const upToIt = value.startsWith('file ') ? claimed.slice(0, claimed.indexOf(value) + 1) : [];
  const shown = upToIt.findLast((one) => one.startsWith('file /')) ?? value;
  return new HoldfastError('name-in-use', `The ${shown} is already used by ${text}`, { subjects });
}

export function assertUnused(values: readonly string[], owners: Owners, claimed = values): void {
  for (const value of values) {
    const owner = owners.get(value);
    if (owner !== undefined) throw inUse(value, owner, claimed);
  }
}
