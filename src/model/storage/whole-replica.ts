// Judges a replica by the components that status output lists for it. A stripe that moves to another device has two.

interface Part {
  readonly stripe: number;
  readonly state: string;
}

export function isWholeReplica(parts: readonly Part[]): boolean {
  const isActive = (stripe: number): boolean =>
    parts.some((part) => part.stripe === stripe && part.state === 'active');
  return parts.every(({ stripe }) => isActive(stripe));
}
