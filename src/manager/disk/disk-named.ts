// Looks up the disk that a user has named.

import { HoldfastError } from '../../model/errors.ts';
import type { DiskSpec, VmSpec } from '../../model/vm/vm.ts';

export function diskNamed({ name, disks }: VmSpec, wanted: string): DiskSpec {
  const disk = disks.find((one) => one.name === wanted);
  if (disk !== undefined) return disk;
  const text = `VM ${name} has no disk "${wanted}"; it has ${disks.map((one) => one.name).join(', ')}`;
  throw new HoldfastError('unknown-object', text, { hint: '' });
}
