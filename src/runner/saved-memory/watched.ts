// Bounds a transfer of memory, which would wait for as long as its object is inaccessible.

import { HoldfastError } from '../../model/errors.ts';
import { type Clock, unlessObstacle } from '../../ports/clock.ts';

const pollMs = 200;
const maxStallMs = 30_000;

interface Watch {
  readonly obstacle: () => HoldfastError | null;
  readonly doneBytes: () => Promise<number>;
}

/** Settles as the work does. Rejects earlier if there is an obstacle, or no progress; the work itself continues then. */
export function watched<Result>(
  clock: Clock,
  work: Promise<Result>,
  { obstacle, doneBytes }: Watch,
): Promise<Result> {
  let last = { bytes: 0, atMs: clock.now() };
  const note = (bytes: number): void => {
    if (bytes > last.bytes) last = { bytes, atMs: clock.now() };
  };
  return unlessObstacle(clock, pollMs, work, () => {
    const found = obstacle();
    if (found !== null) return found;
    if (clock.now() - last.atMs > maxStallMs) {
      const why = `the transfer of its memory has stalled for ${maxStallMs / 1000} s`;
      return new HoldfastError('inaccessible', why, { hint: '' });
    }
    doneBytes().then(note, () => undefined); // a broken stream also fails the work
    return null;
  });
}
