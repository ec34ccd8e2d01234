// The periods for which the load of VMs and hosts is kept, each with its resolution.

const hourMs = 3_600_000;

export const loadRangeNames = ['hour', 'day', 'month'] as const;
export type LoadRange = (typeof loadRangeNames)[number];

export const loadRanges: Readonly<Record<LoadRange, { spanMs: number; intervalMs: number }>> = {
  hour: { spanMs: hourMs, intervalMs: 10_000 },
  day: { spanMs: 24 * hourMs, intervalMs: 300_000 },
  month: { spanMs: 30 * 24 * hourMs, intervalMs: 2 * hourMs },
};
