// What the API, the CLI and the web UI say about a live restore.

import { roundSize } from '../quantities.ts';

export interface Restore {
  readonly backup: string;
  readonly totalBytes: number;
  readonly missingBytes: number;
  readonly keepsFormerDisks?: true;
}

export function restoredPercent({ totalBytes, missingBytes }: Restore): number {
  return Math.floor((100 * (totalBytes - missingBytes)) / Math.max(1, totalBytes));
}

/** Only then may a user give up what is missing. */
export function mayBeLost({ state, remedy }: { state: string; remedy: string | null }): boolean {
  return state !== 'copying' && state !== 'merging' && !remedy;
}

export const mergingText = "All is copied, and the guest's writes are being merged into Ceph";

export function cancelLossText(vm: string, { backup, keepsFormerDisks }: Restore): string {
  const effect = keepsFormerDisks
    ? `stops VM ${vm}, and gives it its former disks back`
    : `stops and removes VM ${vm}`;
  return `Cancelling ${effect}. All that its guest has written since backup ${backup} is lost, and so is that backup if it has been pruned meanwhile`;
}

export function acceptLossText(vm: string, { missingBytes, keepsFormerDisks }: Restore): string {
  const former = keepsFormerDisks ? ', and its former disks will be deleted' : '';
  return `Up to ${roundSize(missingBytes)} of the disks of VM ${vm} will read as zeros for good${former}. What its guest has written is kept`;
}

export function cancelledText(vm: string, restore: Restore | undefined): string {
  return restore?.keepsFormerDisks
    ? `Cancelled the restore. VM ${vm} has its former disks, and is powered off`
    : `Cancelled the restore, and removed VM ${vm}`;
}
