// Looks up the disk that a user has named.

import { HoldfastError } from '../model/errors.ts';
import type { DiskSpec } from '../model/vm/vm.ts';

export function diskNamed<Disk extends DiskSpec>(
  { name, disks }: { readonly name: string; readonly disks: readonly Disk[] },
  wanted: string,
): Disk {
  const disk = disks.find((one) => one.name === wanted);
  if (disk !== undefined) return disk;
  const text = `VM ${name} has no disk "${wanted}"; it has ${disks.map((one) => one.name).join(', ')}`;
  throw new HoldfastError('unknown-object', text, { hint: '' });
}
