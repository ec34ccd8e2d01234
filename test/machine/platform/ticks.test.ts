// Periodic work shares its wake-ups, and is never late for that.

import { expect, it } from 'vitest';
import { Ticks } from '../../../src/platform/ticks.ts';
import { VirtualClock } from '../../support/virtual-ports.ts';

function started() {
  const clock = new VirtualClock();
  const state = { wallAheadMs: 0, wakeUps: 0 };
  const ticks = new Ticks({
    now: () => clock.now(),
    wallTime: () => clock.wallTime() + state.wallAheadMs,
    after: (ms, callback) =>
      clock.after(ms, () => {
        state.wakeUps += 1;
        callback();
      }),
  });
  const repeat = (intervalMs: number, rounds: number[] = []): number[] => {
    ticks.add(intervalMs, () => repeat(intervalMs, rounds).push(clock.now()));
    return rounds;
  };
  return { clock, state, ticks, repeat };
}

it('runs work that began at different times in the same wake-ups', () => {
  const { clock, state, repeat } = started();
  clock.advance(120);
  const often = repeat(500);
  clock.advance(250);
  const rarely = repeat(1000);
  clock.advance(1700);
  expect(often).toEqual([500, 1000, 1500, 2000]);
  expect(rarely).toEqual([1000, 2000]);
  expect(state.wakeUps).toBe(4);
});

it.each([50, 200, 333, 750, 1001, 1700])('keeps an interval of %i ms', (intervalMs) => {
  const { clock, repeat } = started();
  const rounds = repeat(intervalMs);
  clock.advance(100 * intervalMs);
  expect(rounds).toHaveLength(100);
});

it.each([-60_000, -130, 130, 4500])('is not late if the wall clock steps by %i ms', (stepMs) => {
  const { clock, state, repeat } = started();
  repeat(5000);
  state.wallAheadMs = stepMs;
  const rounds = repeat(500);
  clock.advance(10_000);
  expect(Math.max(...rounds.map((atMs, index) => atMs - (rounds[index - 1] ?? 0)))).toBe(500);
});

it('skips a round that an earlier one of the same wake-up cancels', () => {
  const { clock, ticks } = started();
  const ran: string[] = [];
  ticks.add(500, () => second.cancel());
  const second = ticks.add(500, () => ran.push('second'));
  ticks.add(500, () => ran.push('third'));
  clock.advance(500);
  expect(ran).toEqual(['third']);
});
