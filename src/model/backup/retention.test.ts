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
  [{ yearly: 3 }, ['02-03T14']],
  [{ hourly: 2 }, ['02-03T02', '02-03T14']],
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

function keptOf(instants: readonly string[], keep: Retention, zone: string, pinned = '') {
  const all = instants.map((at) => ({
    at,
    createdAt: Date.parse(`${at}Z`),
    pinned: at === pinned,
  }));
  const expired = expiredBackups(all, keep, zoneNamed(zone)!);
  return all.flatMap((one) => (expired.includes(one) ? [] : one.at));
}

test('hours and years are those of the time zone, and a repeated hour counts twice', () => {
  const night = ['2027-10-31T00:10', '2027-10-31T00:40', '2027-10-31T01:10', '2027-10-31T01:20'];
  expect(keptOf(night, { hourly: 9 }, 'Europe/Berlin')).toEqual([night[1], night[3]]);
  expect(keptOf(night, { hourly: 9 }, 'Asia/Kolkata')).toEqual([night[0], night[3]]);
  const newYear = ['2026-12-31T22:00', '2026-12-31T23:30', '2027-06-01T00:00'];
  expect(keptOf(newYear, { yearly: 2 }, 'Europe/Berlin')).toEqual([newYear[0], newYear[2]]);
});

test('a pinned backup stays, and displaces no other', () => {
  const days = ['2027-01-01T02:00', '2027-01-02T02:00', '2027-01-03T02:00'];
  expect(keptOf(days, { last: 1 }, 'UTC', days[0])).toEqual([days[0], days[2]]);
  expect(keptOf(days, { last: 1 }, 'UTC', days[2])).toEqual([days[1], days[2]]);
});
