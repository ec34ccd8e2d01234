import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { PolledWait } from '../../../src/platform/polling.ts';

let nowMs = 0;
let pending: (() => void)[] = [];

beforeEach(() => {
  nowMs = 0;
  pending = [];
  vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
  vi.stubGlobal('setImmediate', (callback: () => void) => pending.push(callback));
});

afterEach(() => {
  vi.restoreAllMocks();
  vi.unstubAllGlobals();
});

/** Waits for this many turns of 12 us, and returns the number of those in which the event loop could not sleep. */
function polledTurns(wait: PolledWait, turns: number): number {
  let polled = 0;
  wait.begin();
  for (let turn = 0; turn < turns; turn += 1) {
    nowMs += 0.012;
    if (pending.length > 0) polled += 1;
    for (const callback of pending.splice(0)) callback();
  }
  wait.end();
  for (const callback of pending.splice(0)) callback();
  expect(pending).toEqual([]);
  return polled;
}

it('polls a wait only if the one before it was short', () => {
  const wait = new PolledWait();
  expect([3, 3, 2].map((turns) => polledTurns(wait, turns))).toEqual([0, 3, 2]);
});

it('stops polling after 50 us, and until a wait is short again', () => {
  const wait = new PolledWait();
  expect([1, 100, 100, 1, 1].map((turns) => polledTurns(wait, turns))).toEqual([0, 5, 0, 0, 1]);
});

it('polls once for waits that overlap', () => {
  const wait = new PolledWait();
  polledTurns(wait, 1);
  wait.begin();
  wait.begin();
  expect(pending).toHaveLength(1);
});
