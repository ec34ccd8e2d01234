// Timings that halve the cost of a simulated second. They suit a test that waits many minutes for some other timer, and
// in which it does not matter how soon a failure is detected.

export const slowHeartbeats = {
  heartbeatIntervalMs: 2000,
  suspectAfterMs: 4000,
  failAfterMs: 6000,
  leaseDurationMs: 8000,
} as const;
