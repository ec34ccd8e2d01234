// Moves through a recording.

type Timed = readonly { readonly atMs: number }[];

/** How many of the items, which are in order, have happened by this time. */
export function countUntil(items: Timed, atMs: number): number {
  let [low, high] = [0, items.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((items[middle]?.atMs ?? 0) <= atMs) low = middle + 1;
    else high = middle;
  }
  return low;
}

export function nextChange(frames: Timed, atMs: number, endMs: number): number {
  return frames[countUntil(frames, atMs)]?.atMs ?? endMs;
}

export function previousChange(frames: Timed, atMs: number): number {
  return frames.findLast((frame) => frame.atMs < atMs)?.atMs ?? 0;
}

/** After a stall of the page, it continues where it was, and does not skip ahead. */
const maxFrameMs = 250;

export function advanced(atMs: number, elapsedMs: number, speed: number, endMs: number): number {
  return Math.min(endMs, atMs + Math.min(Math.max(0, elapsedMs), maxFrameMs) * speed);
}
