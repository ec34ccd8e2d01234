// The backups that a restored VM inherits from the VMs that it replaces, which had other ids. A retention counts them
// together with the VM's own. See docs/internals/protocols/lineage.md.

import type { Backup } from './backup.ts';
import { lineageIdOf } from './lineage.ts';

export interface Evidence {
  /** Whether this cluster has removed the VM that made the backup. */
  readonly isRemoved: (backup: Backup) => boolean;
  /** Whether the user has declared that VM lost. */
  readonly isDeclaredLost?: (backup: Backup) => boolean;
}

/** `backups` come from `inOrder`, and `newest` is the VM's own last one. The result is oldest first. */
export function inheritedBackups(
  backups: readonly Backup[],
  newest: Backup | undefined,
  { isRemoved, isDeclaredLost }: Evidence,
): Backup[] {
  if (newest?.heldUnder === undefined) return [];
  const lineage = backups.filter((one) => lineageIdOf(one) === lineageIdOf(newest));
  const line = lineage.filter((one) => !one.abandoned);
  if (line.at(-1)?.vm !== newest.vm || newest.abandoned) return [];
  const abandoned = lineage.filter((one) => one.abandoned);
  // A VM may be alive if it has made backups beyond the restored one, or if it is the standby after a promotion.
  const isLost = (one: Backup): boolean =>
    newest.heldUnder?.isRestore === true &&
    isDeclaredLost?.(one) === true &&
    abandoned.every(({ vm }) => vm !== one.vm);
  // The last backup under a handover carries the entry that shows earlier backups to be abandoned.
  const isNeededForOrder = (one: Backup, next: Backup | undefined): boolean =>
    handoverOf(next) !== handoverOf(one) &&
    abandoned.some((other) => handoverOf(other) < handoverOf(one));
  // Such a backup may be all that is left of a disk that the restored one lacked.
  const hasLostDisk = ({ disks }: Backup): boolean =>
    disks.some(
      ({ name }) => name.startsWith('disk') && newest.disks.every((own) => own.name !== name),
    );
  return line.filter(
    (one, at) =>
      one.vm !== newest.vm &&
      one.position !== undefined &&
      !hasLostDisk(one) &&
      (isRemoved(one) || isLost(one)) &&
      !isNeededForOrder(one, line[at + 1]),
  );
}

const handoverOf = (backup: Backup | undefined): number => backup?.position?.handover ?? 0;
