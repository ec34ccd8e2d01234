import { expect, test } from 'vitest';
import { scaleOf } from '../../../web/src/timeline/scale.ts';

const outage = {
  kind: 'outage',
  outcome: 'restarted',
  startedAt: 0,
  durationMs: 7000,
  downtimeMs: 7000,
  from: 'h1',
  to: 'h2',
  text: '',
  restart: null,
  parts: [
    { name: 'detection', offsetMs: 0, durationMs: 4000, note: null },
    { name: 'start', offsetMs: 4000, durationMs: 3000, note: null },
  ],
};

test('parts lie to scale on an axis that ends at a round time', () => {
  const { parts, ticks, totalMs } = scaleOf(outage, 60_000);
  expect(totalMs).toBe(7000);
  expect(ticks.map(({ label }) => label)).toEqual(['0', '2 s', '4 s', '6 s', '8 s']);
  expect(parts.map(({ start, length }) => [start, length])).toEqual([
    [0, 0.5],
    [0.5, 0.375],
  ]);
});

test('only the last part of an ongoing entry grows, and the axis follows it', () => {
  const { parts, ticks } = scaleOf({ ...outage, outcome: 'ongoing' }, 173_000);
  expect(parts.map(({ durationMs }) => durationMs)).toEqual([4000, 176_000]);
  expect(ticks.at(-1)).toEqual({ at: 1, label: '3 min' });
});

test('an entry without a known end still has an axis', () => {
  const parts = [{ name: 'down', offsetMs: 0, durationMs: null, note: null }] as const;
  const scale = scaleOf({ ...outage, outcome: 'unknown', durationMs: null, parts }, 500);
  expect(scale.parts).toMatchObject([{ start: 0, length: 0, durationMs: null }]);
});
