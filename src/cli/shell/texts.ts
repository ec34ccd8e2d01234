// Counts, sizes and times, as all commands print them.

export { counted } from '../../model/text/counted.ts';

/** `2026-01-31 12:00:00`, in UTC. */
export function timeText(wallTimeMs: number): string {
  return new Date(wallTimeMs).toISOString().slice(0, 19).replace('T', ' ');
}

export function spanText(ms: number): string {
  if (ms < 1000) return `${Math.round(ms)} ms`;
  if (ms < 120_000) return `${(ms / 1000).toFixed(1)} s`;
  return ms < 7_200_000 ? `${(ms / 60_000).toFixed(1)} min` : `${(ms / 3_600_000).toFixed(1)} h`;
}
