// The optional disks that a backup has left out because they were inaccessible.

import { diskNames } from '../storage/disk-list.ts';
import { isScratch } from '../vm/vm.ts';

/** The hard disks of a definition that a backup with these disks should have, and has not. The definition is untrusted. */
export function missingDisksIn(definition: unknown, disks: readonly { name: string }[]): string[] {
  const { disks: defined } = (definition ?? {}) as { disks?: unknown };
  return (Array.isArray(defined) ? defined : []).flatMap((disk) =>
    diskNames.includes(disk?.name) &&
    !('media' in disk || isScratch(disk)) &&
    !disks.some(({ name }) => name === disk.name)
      ? disk.name
      : [],
  );
}
