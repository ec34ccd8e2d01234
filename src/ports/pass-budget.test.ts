import { expect, it } from 'vitest';
import { PassBudget, passBudgetMs } from './pass-budget.ts';
import { inSlices, type Work } from './slices.ts';

/** An event loop on which time passes only while work computes. */
function loop() {
  const time = { ms: 0 };
  let deferred: (() => void)[] = [];
  const clock = { now: () => time.ms, defer: (next: () => void) => void deferred.push(next) };
  /** Returns how long the pass has taken. */
  async function pass(): Promise<number> {
    const [beganMs, due] = [time.ms, deferred];
    deferred = [];
    for (const callback of due) {
      callback();
      for (let tick = 0; tick < 5; tick += 1) await Promise.resolve();
    }
    return time.ms - beganMs;
  }
  return { time, pass, budget: new PassBudget(clock), clock, isIdle: () => deferred.length === 0 };
}

it('keeps each pass short, however many computations there are', async () => {
  const { time, pass, budget, clock, isIdle } = loop();
  function* work(): Work<number> {
    for (let step = 0; step < 80; step += 1, time.ms += 0.125) yield;
    return time.ms;
  }
  const all = Array.from({ length: 200 }, () => inSlices({ ...clock, budget }, work()));
  expect(time.ms).toBeLessThan(60);
  while (!isIdle()) expect(await pass()).toBeLessThanOrEqual(passBudgetMs + 2);
  expect(Math.max(...(await Promise.all(all)))).toBe(2000);
});

it('gives urgent turns first, without starving the others', async () => {
  const { pass, budget } = loop();
  let order = '';
  for (let count = 0; count < 2; count += 1) budget.take(() => (order += 'o'));
  for (let count = 0; count < 10; count += 1) budget.take(() => (order += 'U'), true);
  await pass();
  expect(order).toBe('UUUUUUUUoUUo');
});

it('skips passes on request, but not for long', async () => {
  const { time, pass, budget } = loop();
  const turnsAtMs: number[] = [];
  for (let count = 0; count < 3; count += 1) {
    budget.take(() => {
      turnsAtMs.push(time.ms);
      time.ms += passBudgetMs;
    });
  }
  for (; budget.isContended; time.ms += 1) {
    budget.skipPass(8);
    await pass();
  }
  expect(turnsAtMs).toEqual([0, 13, 26]);
});
