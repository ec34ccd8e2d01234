// How long a test waits on real time. The limit only ends a hang, and `SLOWDOWN` multiplies it on a slow or busy machine.

const slowdown = Number(process.env['SLOWDOWN'] || 1);
if (!(slowdown > 0 && slowdown <= 1000)) {
  throw new Error(`SLOWDOWN must be a positive number up to 1000, not ${process.env['SLOWDOWN']}`);
}

export const patienceMs = Math.round(2 * 60_000 * slowdown);

/** The options for `vi.waitFor`, `vi.waitUntil` and `expect.poll`, which by default give up after a second. */
export const patiently = { timeout: patienceMs, interval: 20 };
