import { expect, test } from 'vitest';
import {
  advanced,
  countUntil,
  nextChange,
  previousChange,
} from '../../../web/src/pages/rehearsal/simulation/playback.ts';

const frames = [0, 1000, 1000, 4500].map((atMs) => ({ atMs }));

test('an item has happened from its own time on', () => {
  expect([0, 999, 1000, 9000].map((atMs) => countUntil(frames, atMs))).toEqual([1, 1, 3, 4]);
  expect(countUntil([], 5)).toBe(0);
});

test('stepping visits each change once, and stops at the ends', () => {
  expect([0, 1000, 4500].map((atMs) => nextChange(frames, atMs, 9000))).toEqual([1000, 4500, 9000]);
  expect([9000, 4500, 1000, 0].map((atMs) => previousChange(frames, atMs))).toEqual([
    4500, 1000, 0, 0,
  ]);
});

test('playing stops at the end, and does not skip ahead after a stall', () => {
  expect(advanced(100, 16, 4, 9000)).toBe(164);
  expect(advanced(8990, 16, 4, 9000)).toBe(9000);
  expect(advanced(0, 60_000, 4, 9000)).toBe(1000);
});
