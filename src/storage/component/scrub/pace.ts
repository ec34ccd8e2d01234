// The schedule of a scrub pass. Each piece that is read takes an equal share of the progress that is left, so the pace
// follows the data as it grows or shrinks. Progress alone says when a piece is due, so lost time is made up.

export const pieceBytes = 1024 * 1024;

/** The parts of the interval that a pass takes on an idle device, and on a busy one. The rest is a reserve. */
const idleShare = 0.8;
const busyShare = 0.9;
/** A late pass reads at this multiple of its regular rate, or at `minCatchUpPerSecond` pieces if that is more. */
const catchUpFactor = 2;
const minCatchUpPerSecond = 16;

/** The progress after the next `pieces` of `piecesLeft`. */
export function nextProgress(progress: number, pieces: number, piecesLeft: number): number {
  return progress + ((1 - progress) * pieces) / Math.max(pieces, piecesLeft);
}

/** When a pass is to reach this progress, from its start. Between both times it yields to other requests. */
export function dueTimes(
  progress: number,
  intervalMs: number,
): { readonly earliestMs: number; readonly latestMs: number } {
  return {
    earliestMs: progress * idleShare * intervalMs,
    latestMs: progress * busyShare * intervalMs,
  };
}

/** The least average time from one piece to the next, in a pass of so many. */
export function minGapMs(pieces: number, intervalMs: number): number {
  const regularMs = (idleShare * intervalMs) / Math.max(1, pieces);
  return Math.min(regularMs / catchUpFactor, 1000 / minCatchUpPerSecond);
}
