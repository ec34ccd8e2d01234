// Sums and counts over lists.

export function sum(values: readonly number[]): number {
  return values.reduce((total, one) => total + one, 0);
}

/** How often each key occurs, in the order of first occurrence. */
export function tally<Key>(keys: readonly Key[]): Map<Key, number> {
  const counts = new Map<Key, number>();
  for (const key of keys) counts.set(key, (counts.get(key) ?? 0) + 1);
  return counts;
}
