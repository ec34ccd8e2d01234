import { expect, it } from 'vitest';
import { dayMs } from './device-space.ts';
import { timeLeftText, trendOf } from './forecast-text.ts';

const place = { host: 'h2', device: 'main' };
const fullest = { ...place, isFull: false };

it.each([
  [5000, 'less than 2 min'],
  [3 * 3_600_000, 'about 3 h'],
  [59 * dayMs, 'about 59 days'],
  [150 * dayMs, 'about 5 months'],
  [1100 * dayMs, 'about 3 years'],
  [9000 * dayMs, 'more than 5 years'],
])('gives %d ms as %s', (ms, text) => {
  expect(timeLeftText(ms)).toBe(text);
});

it('names the device that will be full first, and counts those without a forecast', () => {
  const rate = { bytesPerDay: 2 ** 30, freeBytes: 150 * 2 ** 30, basisMs: 7 * dayMs };
  const first = { ...place, ...rate, fullInMs: 150 * dayMs };
  expect(trendOf({ fullest, forecast: { state: 'filling', first, unknownDevices: 2 } })).toEqual({
    headline: 'full in about 5 months at the present rate',
    detail: 'device main of h2 grows by 1 GiB a day; 2 devices have no forecast',
    isUrgent: false,
  });
});

it('does not call storage steady while a device is full', () => {
  const forecast = { state: 'steady', first: null, unknownDevices: 0 } as const;
  expect(trendOf({ fullest, forecast }).headline).toBe('not filling up');
  expect(trendOf({ fullest: { ...place, isFull: true }, forecast }).headline).toBe('full now');
});
