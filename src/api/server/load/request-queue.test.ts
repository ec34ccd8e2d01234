import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { PassBudget } from '../../../ports/pass-budget.ts';
import { type QueuedRequest, queueLimits, RequestQueue } from './request-queue.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

function queued() {
  let computedMs = 0;
  const deferred: (() => void)[] = [];
  const budget = new PassBudget({
    now: () => computedMs,
    defer: (next) => void deferred.push(next),
  });
  /** The event loop makes a pass every 10 ms. */
  function run(durationMs: number): void {
    for (let leftMs = durationMs; leftMs > 0; leftMs -= 10) {
      for (const callback of deferred.splice(0)) callback();
      vi.advanceTimersByTime(10);
    }
  }
  const queue = new RequestQueue(budget, (delayMs, callback) => {
    const timer = setTimeout(callback, delayMs);
    return { cancel: () => clearTimeout(timer) };
  });
  const [begun, shed]: [string[], string[]] = [[], []];
  /** `name` is the caller and the lane. The requests stay in progress until the test ends them. */
  const add = (name: string, count = 1, more: Partial<QueuedRequest> = {}) =>
    Array.from({ length: count }, () =>
      queue.add({
        class: 'ordinary',
        caller: name.charAt(0),
        lane: name,
        kind: 'read',
        begin: () => void begun.push(name),
        shed: () => void shed.push(name),
        ...more,
      }),
    );
  /** A computation that never ends. */
  function compute(): void {
    computedMs += 2;
    budget.take(compute);
  }
  return { run, queue, add, begun, shed, compute };
}

it('begins power actions first, and then lets callers and their lanes take turns', () => {
  const { run, add, begun } = queued();
  add('a1', 3);
  add('a2');
  for (const lane of ['x1', 'x2', 'x3']) add(lane, 1, { class: 'anonymous' });
  add('b1');
  add('aP', 2, { class: 'power', kind: 'change' });
  run(20);
  expect(begun.join(' ')).toBe('aP aP a1 x1 b1 a2 x2 a1 x3 a1');
});

it('sheds only from the lane that is full, or has waited too long', () => {
  const { run, queue, add, begun, shed, compute } = queued();
  compute();
  add('a1', queueLimits.maxPerLane + 1);
  add('a2');
  run(10);
  expect(shed).toEqual(['a1']);
  run(queueLimits.maxWaitMs);
  expect(shed.length).toBeLessThan(50);
  run(1500);
  expect(begun).toContain('a2');
  expect(begun).toHaveLength(queueLimits.readsInProgress + 1);
  const count = queueLimits.maxPerLane + 1 - queueLimits.readsInProgress;
  expect(shed).toEqual(Array(count).fill('a1'));
  expect([queue.waiting.ordinary, queue.shed.ordinary]).toEqual([0, count]);
});

it('begins the next request when one ends, or only waits', () => {
  const { run, add, begun } = queued();
  const { readsInProgress, countedMs } = queueLimits;
  const [end] = add('a1', 2 * readsInProgress);
  run(50);
  end?.();
  end?.();
  run(50);
  expect(begun).toHaveLength(readsInProgress + 1);
  run(countedMs);
  expect(begun).toHaveLength(2 * readsInProgress);
});

it('does not count streams, and never begins a request whose client has left', () => {
  const { run, queue, add, begun, shed, compute } = queued();
  compute();
  add('a1', 100, { kind: 'open' });
  for (const leave of add('a2', 3)) leave();
  run(queueLimits.maxWaitMs);
  expect([begun, shed, queue.waiting.ordinary]).toEqual([Array(100).fill('a1'), [], 0]);
});
