// The cluster's balance between restoring redundancy and serving guests.

import type { ClusterSettings } from './settings.ts';

export const repairPriorities = ['low', 'normal', 'high'] as const;
export type RepairPriority = (typeof repairPriorities)[number];

/** What a repair gets of busy devices and links: for a disk with one in-sync replica, and for one with more. */
export const repairShares = {
  low: { lastCopyPercent: 30, degradedPercent: 15 },
  normal: { lastCopyPercent: 70, degradedPercent: 30 },
  high: { lastCopyPercent: 90, degradedPercent: 60 },
} as const satisfies Record<RepairPriority, object>;

/** A name from a newer release counts as the default. */
export function repairPriorityOf(settings?: Pick<ClusterSettings, 'get'>): RepairPriority {
  const name = settings?.get('repairPriority')?.name;
  return repairPriorities.find((one) => one === name) ?? 'normal';
}
