// Measures the delay of the control thread's event loop, by how late a periodic timer fires. It is a property of the
// process, so there is one measurement.

const everyMs = 250;
const samplesPerMinute = 60_000 / everyMs;

let totalMs = 0;
let recentMs: number[] = [];

/** Zero until the delay is watched. `longestMs` covers about the last minute. */
export function loopDelay(): { readonly totalMs: number; readonly longestMs: number } {
  return { totalMs, longestMs: Math.max(0, ...recentMs) };
}

/** Calls back with each delay. The clock is CLOCK_MONOTONIC, so a suspend of the machine is no delay. */
export function watchLoopDelay(onDelay: (delayMs: number) => void): { stop(): void } {
  let lastMs = performance.now();
  recentMs = [];
  const timer = setInterval(() => {
    const nowMs = performance.now();
    const delayMs = Math.max(0, nowMs - lastMs - everyMs);
    lastMs = nowMs;
    totalMs += delayMs;
    if (recentMs.push(delayMs) > samplesPerMinute) recentMs.shift();
    onDelay(delayMs);
  }, everyMs).unref();
  return { stop: () => clearInterval(timer) };
}
