// Durations for people who want to know how long ago, or how soon.

const units: readonly (readonly [name: string, ms: number])[] = [
  ['days', 86_400_000],
  ['h', 3_600_000],
  ['min', 60_000],
];

/** Rounds to the largest unit that gives at least 2, such as `90 s` or `3 h`. */
export function roughDuration(durationMs: number): string {
  const [name, unitMs] = units.find(([, ms]) => durationMs >= 2 * ms) ?? ['s', 1000];
  return `${Math.max(1, Math.round(durationMs / unitMs))} ${name}`;
}
