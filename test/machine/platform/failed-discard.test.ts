// A device that fails a discard may be slow to say so. Why it has failed is not to be found out by asking it once more on the
// event loop, where leases wait.

import koffi from 'koffi';
import { expect, it, vi } from 'vitest';

const slowMs = 1500;

vi.mock('koffi', async (original) => {
  const { default: real } = await original<{ default: typeof koffi }>();
  const func = (declaration: string) => {
    const call = real.load('libc.so.6').func(declaration);
    const onEventLoop = (...args: unknown[]) => {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, slowMs);
      return call(...args);
    };
    return Object.assign(onEventLoop, { async: call.async.bind(call) });
  };
  return { default: { ...real, load: () => ({ func }) } };
});

it('keeps nobody else waiting', async () => {
  const { punchHole } = await import('../../../src/platform/linux/fallocate.ts');
  let lastMs = performance.now();
  let longestMs = 0;
  const beat = setInterval(() => {
    longestMs = Math.max(longestMs, performance.now() - lastMs);
    lastMs = performance.now();
  }, 10);
  const outcome = await new Promise((resolve) => punchHole(9999, 0, 4096, resolve));
  await new Promise((resolve) => setTimeout(resolve, 50));
  clearInterval(beat);
  expect(outcome).toMatchObject({ code: 'EBADF' });
  expect(longestMs).toBeLessThan(slowMs / 2);
});
