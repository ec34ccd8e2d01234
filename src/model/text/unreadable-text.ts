// Words for a disk's unreadable blocks, shared by warnings, the CLI and the web UI.

import { roundSize } from '../quantities.ts';

export interface UnreadableDisk {
  readonly disk: string;
  readonly bytes: number;
}

export interface ByteRange {
  readonly offset: number;
  readonly length: number;
}

/** Where the guest meets the unreadable blocks of an object. */
export interface GuestPlaces {
  readonly disk: string;
  /** Empty if they are not known, or the object is no part of a disk that the guest has. */
  readonly ranges: readonly ByteRange[];
  /** A newer layer lies above the object. The guest may have written good data at these places since. */
  readonly isUnderSnapshot: boolean;
}

const maxNamed = 5;

/** "4096 bytes at 8192 of disk0" */
export function placesText({ disk, ranges, isUnderSnapshot }: GuestPlaces, maxRanges = 3): string {
  if (ranges.length === 0) return `no known place of ${disk}`;
  const listed = ranges
    .slice(0, maxRanges)
    .map(({ offset, length }) => `${length} bytes at ${offset}`);
  if (ranges.length > maxRanges) listed.push(`and ${ranges.length - maxRanges} more ranges`);
  return `${listed.join(', ')} of ${disk}${isUnderSnapshot ? ', unless written since the snapshot' : ''}`;
}

export const restoreOrOverwrite =
  'restore the VM from a backup, or overwrite the blocks that its guest cannot read.';

/** The advice where the disk's other replicas are not known. */
export const unreadableFix = `Unless the cluster's status names a replica that may still have the data, ${restoreOrOverwrite}`;

/** "no replica can read 8 KiB of web/disk0, 4 KiB of db/disk1" */
export function unreadableText(disks: readonly UnreadableDisk[]): string {
  const named = disks.slice(0, maxNamed).map(({ disk, bytes }) => `${roundSize(bytes)} of ${disk}`);
  if (disks.length > maxNamed) named.push(`and parts of ${disks.length - maxNamed} more`);
  return `no replica can read ${named.join(', ')}`;
}

/** What to do with a drained device whose disks have unreadable blocks. */
export const afterDrainFix =
  'Restore the VMs from backups, or overwrite the blocks from their guests. Until then the device keeps their old replicas.';

export const acceptanceWarning =
  'The bytes may be wrong or out of date, and the guest then reads them without an error. They replace those of the other replicas. This cannot be undone.';

interface Accepted {
  readonly acceptedBytes: number;
  readonly unreadableBytes: number;
}

/** "Accepted 8 KiB of web/disk0 from h2. No block is unreadable now." */
export function acceptedText(disk: string, host: string, result: Accepted): string {
  const { acceptedBytes, unreadableBytes } = result;
  const accepted = acceptedBytes === 0 ? 'no block' : roundSize(acceptedBytes);
  const left =
    unreadableBytes === 0
      ? 'No block is unreadable now'
      : `Still unreadable: ${roundSize(unreadableBytes)}, which that replica could not supply`;
  return `Accepted ${accepted} of ${disk} from ${host}. ${left}.`;
}

export function afterAcceptanceFix({ unreadableBytes }: Accepted): string {
  return unreadableBytes === 0
    ? "Check the guest's file systems and data."
    : `Try another replica, if there is one. ${unreadableFix}`;
}
