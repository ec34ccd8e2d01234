// The options for `vi.waitFor`, `vi.waitUntil` and `expect.poll`, which by default give up after a second. The limit
// only ends a hang, and does so before the test's own, to show what was found.

export const patiently = { timeout: 5 * 60_000, interval: 20 };
