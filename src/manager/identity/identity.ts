// The identity of a VM: its UUID and its MAC addresses, which no other VM may have.

import { HoldfastError } from '../../model/errors.ts';
import { uuidOf } from '../../model/vm/machine-settings.ts';
import type { VmSpec } from '../../model/vm/vm.ts';
import type { VmView } from '../../storage/api/storage.ts';

/** Who has which UUID or MAC address, such as "nic0 of VM web". */
export type Owners = ReadonlyMap<string, string>;

/** Without `vm`, there is no default UUID. */
export function identityOf(spec: Pick<VmSpec, 'uuid' | 'nics'>, vm = ''): string[] {
  const uuid = spec.uuid ?? uuidOf(vm);
  return [...(uuid === null ? [] : [uuid]), ...(spec.nics ?? []).map(({ mac }) => mac)];
}

/** A guest keeps what it was started with, so a VM owns that too. */
export function ownersAmong(vms: readonly VmView[]): Owners {
  const owners = new Map<string, string>();
  for (const { vm, name, spec, activeSpec } of vms) {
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
    const todo = isMac(value)
      ? 'Choose another address, or leave `mac` out to get a free one.'
      : 'Choose another, or leave `uuid` out.';
    super('name-in-use', `The ${identityText(value)} is in use by ${owner}`, { todo });
    this.owner = owner;
  }
}

export function assertUnused(values: readonly string[], owners: Owners): void {
  for (const value of values) {
    const owner = owners.get(value);
    if (owner !== undefined) throw new IdentityInUse(value, owner);
  }
}
