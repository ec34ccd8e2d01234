import { expect, test } from 'vitest';
import { utc, zoneNamed } from '../calendar/local-time.ts';
import type { Retention } from './backup.ts';
import { expiredBackups } from './retention.ts';

/** A time that ends in `!` is that of a damaged backup. */
function kept(times: readonly string[], keep: Retention, zone = utc): string[] {
  const backups = times.map((time) => {
    const createdAt = Date.parse(`2027-${time.replace('!', '')}:00Z`);
    return { time, createdAt, damaged: time.endsWith('!') };
  });
  const expired = expiredBackups(backups, keep, zone);
  return backups.filter((one) => !expired.includes(one)).map(({ time }) => time);
}

// 1 February 2027 is a Monday.
const times = ['01-05T02', '01-30T02', '01-31T23', '02-01T00', '02-03T02', '02-03T14'];

test.each<[Retention, string[]]>([
  [{ last: 2 }, ['02-03T02', '02-03T14']],
  [{ daily: 2 }, ['02-01T00', '02-03T14']],
  [{ weekly: 3 }, ['01-05T02', '01-31T23', '02-03T14']],
  [{ last: 2, monthly: 12 }, ['01-31T23', '02-03T02', '02-03T14']],
  [{}, times],
])('%j keeps the newest backup of each period that has one', (keep, expected) => {
  expect(kept(times, keep)).toEqual(expected);
});

test('a damaged backup does not displace an intact one', () => {
  const all = ['01-01T02', '01-02T02', '01-03T02!', '01-04T02!'];
  expect(kept(all, { last: 1 })).toEqual(['01-02T02', '01-04T02!']);
});

test('days and months are those of the zone', () => {
  // 01:00 in Berlin on three days, across the start of summer time.
  const nightly = ['03-27T00', '03-28T00', '03-28T23'];
  expect(kept(nightly, { daily: 3 }, zoneNamed('Europe/Berlin')!)).toEqual(nightly);
  // 21:00 in New York, where the second is the last of January.
  const evenings = ['01-31T02', '02-01T02', '02-02T02'];
  expect(kept(evenings, { monthly: 2 }, zoneNamed('America/New_York')!)).toEqual(evenings.slice(1));
});

test('backups that lack blocks do not displace the last whole one', () => {
  const lacks = { bytes: 4096, ranges: [] };
  const backups = [{}, {}, { lacks }, { lacks }, { damaged: true }].map((one, createdAt) => ({
    createdAt,
    damaged: false,
    ...one,
  }));
  expect(expiredBackups(backups, { last: 1 })).toEqual([backups[0], backups[2]]);
});
