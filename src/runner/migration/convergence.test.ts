import { expect, it } from 'vitest';
import { Convergence } from './convergence.ts';

const GiB = 2 ** 30;

/** Sends 1 GiB a second of a guest with 256 GiB that is fully throttled. Each pass leaves `ratio` times its size dirty. */
function secondsUntilGivenUp(workingSetGiB: number, ratio: number): number | null {
  const convergence = new Convergence({}, 0);
  let seconds = 0;
  for (let pass = workingSetGiB; pass >= 1; pass *= ratio) {
    for (let left = pass; left > 0; left -= 1) {
      seconds += 1;
      const sizes = { totalBytes: 256 * GiB, sentBytes: seconds * GiB, remainingBytes: left * GiB };
      convergence.report({ ...sizes, bytesPerSecond: GiB, throttlePercent: 99 }, seconds * 1000);
      if (convergence.problem(seconds * 1000) !== null) return seconds;
    }
  }
  return null;
}

it.each([
  [16, 1, 66],
  [2, 1, 31],
  [200, 0.7, null],
])(
  'a working set of %i GiB that shrinks to %d of itself is given up after %s s',
  (size, ratio, seconds) => {
    expect(secondsUntilGivenUp(size, ratio)).toBe(seconds);
  },
);
