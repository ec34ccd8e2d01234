// Sums and counts over lists.

export function sum(values: readonly number[]): number {
  return values.reduce((total, one) => total + one, 0);
}

/** How often each key occurs, in the order of first occurrence. */
export function tally(keys: readonly string[]): Map<string, number> {
  const counts = new Map<string, number>();
  for (const key of keys) counts.set(key, (counts.get(key) ?? 0) + 1);
  return counts;
}
