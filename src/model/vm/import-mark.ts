// What a VM records of its import from a move file. See docs/internals/protocols/resumable-imports.md.

import { HoldfastError } from '../errors.ts';
import type { Lifecycle, NamespaceRecord } from '../record.ts';

/** It stays in the definition for the life of the VM. A clone or a restored VM does not have it. */
export type ImportMark = {
  /** Stands for the old VM. No two VMs have the same. */
  readonly id: string;
  /** The path or URL at which the old VM was read. */
  readonly location: string;
  /** A digest of the request. An unfinished VM is continued only for the same request. */
  readonly digest: string;
  /** What a person has to do in the guest. */
  readonly notes?: readonly string[];
  /** The guest is to be converted. Its conversion makes this false. */
  readonly awaitsConversion?: boolean;
  /** The VM was started while it awaited its conversion, so no later run of the import converts it. */
  readonly ranUnconverted?: boolean;
  readonly traits?: ImportTraits;
};

/** By these digests, a later run knows the old VM at another place, and sees what has changed. Only clients read them. */
export type ImportTraits = {
  readonly family: string;
  readonly instance?: string;
  /** The old disks as they were copied. It is set when the import finishes. */
  readonly disks?: string;
  /** The cards, networks, disks and devices whose mappings count among the options. */
  readonly names: readonly string[];
  readonly options: Readonly<Record<string, string>>;
};

/** The metadata in which an unfinished VM keeps what its importer has noted. The service is the runner's. */
export const importProgress = { service: 'runner', key: 'importProgress' } as const;

/** Only for a clear refusal. What keeps the VM from starting is that its lock needs the lifecycle `ready`. */
export function assertImported(vm: {
  readonly lifecycle: Lifecycle;
  readonly spec: { readonly name: string; readonly imported?: ImportMark };
}): void {
  if (vm.lifecycle !== 'creating' || vm.spec.imported === undefined) return;
  throw new HoldfastError('conflict', `VM ${vm.spec.name} is only half imported`, {
    hint: 'Let the import of its move file end, or run it again.',
  });
}

/** Whether the VM has all its objects, and waits for their content. It is kept although nobody holds its lock. */
export function awaitsContent({ lifecycle, metadata }: NamespaceRecord): boolean {
  const { service, key } = importProgress;
  return lifecycle === 'creating' && metadata[service]?.[key] !== undefined;
}
