// Exponential back-off: a delay that doubles with each failure, up to a limit.

export interface BackoffRange {
  readonly minMs: number;
  readonly maxMs: number;
}

/** The shortest delay of the range, doubled so many times. */
export function backoffMs({ minMs, maxMs }: BackoffRange, doublings: number): number {
  return Math.min(maxMs, minMs * 2 ** doublings);
}

/** Between half and all of the delay, so that many who have failed together do not retry together. */
export function withJitter(delayMs: number, random: { next(): number }): number {
  return delayMs * (0.5 + random.next() / 2);
}
