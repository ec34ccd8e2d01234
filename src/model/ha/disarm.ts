// The limit of a disarm's expiry, and how a disarm reads in events and warnings.

import { formatDuration } from '../quantities.ts';

export const maxDisarmMs = 30 * 86_400_000;

export function disarmedText(until: number | null, wallTimeMs: number): string {
  if (until === null) return 'HA is disarmed';
  const leftMs = until - wallTimeMs;
  const unitMs = leftMs > 120_000 ? 60_000 : 1000;
  const rounded = Math.max(1, Math.round(leftMs / unitMs)) * unitMs;
  return `HA is disarmed for the next ${formatDuration(rounded)}`;
}
