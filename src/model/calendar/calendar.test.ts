import { expect, it } from 'vitest';
import { nextOccurrence, parseCalendar } from './calendar.ts';
import { dateOf, utcText } from './local-time.ts';

function occurrences(text: string, from: string, count: number): string[] {
  const calendar = parseCalendar(text);
  let at = Date.parse(`${from}Z`);
  return Array.from({ length: count }, () => {
    at = nextOccurrence(calendar, at);
    return utcText(at).slice(0, 16);
  });
}

// 2027-01-01 is a Friday.
it.each([
  ['minutely', '2027-01-01 12:01', '2027-01-01 12:02'],
  ['hourly', '2027-01-01 13:00', '2027-01-01 14:00'],
  ['daily', '2027-01-02 00:00', '2027-01-03 00:00'],
  ['weekly', '2027-01-04 00:00', '2027-01-11 00:00'],
  ['monthly Asia/Kolkata', '2027-01-31 18:30', '2027-02-28 18:30'],
  ['2:30', '2027-01-02 02:30', '2027-01-03 02:30'],
  ['Mon..Fri 21:00:00 UTC', '2027-01-01 21:00', '2027-01-04 21:00'],
  ['sat,Sunday 8,20:15', '2027-01-02 08:15', '2027-01-02 20:15'],
  ['*:0/45', '2027-01-01 12:45', '2027-01-01 13:00'],
  ['8..18/5:00', '2027-01-01 13:00', '2027-01-01 18:00'],
  ['*-*-31', '2027-01-31 00:00', '2027-03-31 00:00'],
  ['Sun *-*-1..7 03:00', '2027-01-03 03:00', '2027-02-07 03:00'],
  ['Mon 02-29', '2044-02-29 00:00', '2072-02-29 00:00'],
])('finds the occurrences of %s', (text, ...expected) => {
  expect(occurrences(text, '2027-01-01T12:00:00', 2)).toEqual(expected);
});

it('occurs once on the days on which daylight saving time skips or repeats its time', () => {
  const from = (time: string) => occurrences('02:30 Europe/Berlin', time, 2);
  expect(from('2027-03-27T12:00')).toEqual(['2027-03-28 01:00', '2027-03-29 00:30']);
  expect(from('2027-10-30T12:00')).toEqual(['2027-10-31 00:30', '2027-11-01 01:30']);
  expect(from('2027-10-31T01:10')).toEqual(['2027-11-01 01:30', '2027-11-02 01:30']);
});

it.each([
  [' ', 'it is empty'],
  ['0 2 * * *', 'crontab'],
  ['nightly', 'not a weekday'],
  ['24:00', 'the hour must be from 0 to 23'],
  ['*:0/0', 'the step'],
  ['Fri..Mon', 'runs backwards'],
  ['*-02-30', 'no such date'],
  ['2027-01-01', 'a date is'],
  ['02:00:30', 'a time is'],
  ['daily 02:00', 'not expected'],
  ['weekly 02:00 UTC', 'not expected'],
  ['02:00 Mars/Olympus', 'no time zone'],
])('refuses "%s"', (text, reason) => {
  expect(() => parseCalendar(text)).toThrow(reason);
});

it('computes the dates that Date does', () => {
  for (let days = 0; days < 60_000; days += 13) {
    const { year, month, day } = dateOf(days);
    if (Date.UTC(year, month - 1, day) !== days * 86_400_000) expect.fail(`day ${days}`);
  }
  expect(dateOf(0)).toEqual({ year: 1970, month: 1, day: 1 });
});
