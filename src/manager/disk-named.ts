// Looks up the disk that a user has named.

import { HoldfastError } from '../model/errors.ts';
import { backingOf } from '../model/storage/backing.ts';
import type { DiskSpec } from '../model/vm/vm.ts';
import type { ObjectView, Storage, VmView } from '../storage/api/storage.ts';

export function diskNamed<Disk extends DiskSpec>(
  { name, disks }: { readonly name: string; readonly disks: readonly Disk[] },
  wanted: string,
): Disk {
  const disk = disks.find((one) => one.name === wanted);
  if (disk !== undefined) return disk;
  const text = `VM ${name} has no disk "${wanted}"; it has ${disks.map((one) => one.name).join(', ')}`;
  throw new HoldfastError('unknown-object', text, { hint: '' });
}

/** Tells the disk from a successor of the same name. Null if this host does not know the disk's object. */
export function dataIdOf(
  { storage }: { readonly storage: Pick<Storage, 'objects'> },
  { vm }: VmView,
  disk: DiskSpec,
): string | null {
  const isIt = ({ kind, name }: ObjectView) => kind === 'disk' && name === disk.name;
  return backingOf(disk).address ?? storage.objects(vm).find(isIt)?.object ?? null;
}
