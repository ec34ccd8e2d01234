import { expect, it, vi } from 'vitest';
import { CallLimiter } from '../../../src/platform/linux/call-limiter.ts';
import { DepthTuner } from '../../../src/platform/linux/depth-tuner.ts';

/** Runs a device that serves this many calls at once, in 8 ms each. Returns the depth that was used most. */
function usualDepth(tuner: DepthTuner, parallel: number, clock: { nowMs: number }): number {
  const msAt = new Map<number, number>();
  for (const endMs = clock.nowMs + 60_000; clock.nowMs < endMs;) {
    const tookMs = 8 / Math.min(parallel, tuner.depth);
    msAt.set(tuner.depth, (msAt.get(tuner.depth) ?? 0) + tookMs);
    clock.nowMs += tookMs;
    tuner.completed(clock.nowMs);
  }
  return [...msAt].sort(([, a], [, b]) => b - a)[0]?.[0] ?? 0;
}

it('follows the number of calls that the device serves at once', () => {
  const tuner = new DepthTuner(4, 32);
  const clock = { nowMs: 0 };
  const depths = [1, 100, 16, 1].map((parallel) => usualDepth(tuner, parallel, clock));
  expect(depths).toEqual([4, 32, 16, 4]);
});

it('takes no more threads than are spare, and gives them back', () => {
  let nowMs = 0;
  const now = vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
  const spare = { free: 6, total: 6 };
  const limiter = new CallLimiter(4, spare);
  const running: (() => void)[] = [];
  for (let call = 0; call < 2000; call += 1) limiter.run((ended) => running.push(ended));
  let most = 0;
  while (running.length > 0) {
    most = Math.max(most, running.length);
    nowMs += 8;
    for (const ended of running.splice(0)) ended();
  }
  now.mockRestore();
  expect([most, spare.free]).toEqual([10, 6]);
});

it('gives calls that merge half of the spare threads at once, and a hung device no more', () => {
  const spare = { free: 6, total: 6 };
  const limiter = new CallLimiter(4, spare, true);
  const running: (() => void)[] = [];
  for (let call = 0; call < 20; call += 1) limiter.run((ended) => running.push(ended));
  expect([running.length, spare.free]).toEqual([7, 3]);
  for (const ended of running) ended();
  expect([running.length, spare.free]).toEqual([20, 6]);
});
