// Words for a disk's unreadable blocks, shared by warnings, the CLI and the web UI.

import { roundSize } from '../quantities.ts';

export interface UnreadableDisk {
  readonly disk: string;
  readonly bytes: number;
}

const maxNamed = 5;

export const unreadableFix =
  'Restore the VM from a backup, or overwrite the blocks from its guest.';

/** "no replica can read 8 KiB of web/disk0, 4 KiB of db/disk1" */
export function unreadableText(disks: readonly UnreadableDisk[]): string {
  const named = disks.slice(0, maxNamed).map(({ disk, bytes }) => `${roundSize(bytes)} of ${disk}`);
  if (disks.length > maxNamed) named.push(`and parts of ${disks.length - maxNamed} more`);
  return `no replica can read ${named.join(', ')}`;
}

/** What to do with a drained device whose disks have unreadable blocks. */
export const afterDrainFix =
  'Restore the VMs from backups, or overwrite the blocks from their guests. Keeping the device does not bring them back.';
