// The hard disks that a backup has left out: optional ones that were inaccessible, and those with `backup=no`.

import { diskNames } from '../storage/disk-list.ts';
import { isExcluded } from '../vm/disk-settings.ts';
import { isScratch } from '../vm/vm.ts';
import type { Backup } from './backup.ts';

/** The hard disks of a definition that a backup with these disks has not. The definition is untrusted. */
export function absentDisksIn(
  definition: unknown,
  disks: readonly { name: string }[],
): Pick<Backup, 'missingDisks' | 'excludedDisks'> {
  const { disks: defined } = (definition ?? {}) as { disks?: unknown };
  const absent = (Array.isArray(defined) ? defined : []).filter(
    (disk) =>
      diskNames.includes(disk?.name) &&
      !('media' in disk || isScratch(disk)) &&
      !disks.some(({ name }) => name === disk.name),
  );
  const missingDisks = absent.flatMap((disk) => (isExcluded(disk) ? [] : disk.name));
  const excludedDisks = absent.flatMap((disk) => (isExcluded(disk) ? disk.name : []));
  return {
    ...(missingDisks.length > 0 && { missingDisks }),
    ...(excludedDisks.length > 0 && { excludedDisks }),
  };
}

/** Follows the names of such disks in a sentence. */
export const excludedClause = 'which backups leave out (backup=no)';

/** What a backup or a restore says of them: one sentence without a full stop, or none. */
export const excludedNotes = (disks: readonly string[] = []): string[] =>
  disks.length === 0 ? [] : [`It has no ${disks.join(', ')}, ${excludedClause}`];

export const excludedTexts = (disks?: readonly string[]): string[] =>
  excludedNotes(disks).map((note) => `${note}.`);
