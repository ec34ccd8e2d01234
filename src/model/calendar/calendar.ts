// Calendar events: a subset of systemd's notation (systemd.time(7)), `[WEEKDAYS] [*-MONTH-DAY] [HOUR:MINUTE] [ZONE]`.

import { badField } from '../errors.ts';
import {
  dateOf,
  firstReached,
  minuteMs,
  minutesPerDay,
  utc,
  weekdayOf,
  type Zone,
  zoneNamed,
} from './local-time.ts';

export const maxCalendarLength = 120;

export const calendarSyntax =
  'a calendar event such as daily, 02:30, "Sat 22:00" or "Mon..Fri 21:00 Europe/Berlin"';

/** Each list is in ascending order. */
export interface Calendar {
  readonly weekdays: readonly number[];
  readonly months: readonly number[];
  readonly days: readonly number[];
  readonly minutesOfDay: readonly number[];
  readonly zone: Zone;
}

const shorthands = new Map([
  ['minutely', '*:*'],
  ['hourly', '*:00'],
  ['daily', '00:00'],
  ['weekly', 'Mon'],
  ['monthly', '*-*-01'],
]);

const weekdayNames = ['monday', 'tuesday', 'wednesday', 'thursday', 'friday', 'saturday', 'sunday'];

/** A 29 February falls on each weekday within 40 years. */
const searchedDays = 41 * 366;

class Invalid extends Error {}

/** Throws `bad-request`, also if the event never occurs. */
export function parseCalendar(text: string): Calendar {
  try {
    const calendar = parseWords(text.trim().split(/\s+/));
    if (nextLocalTime(calendar, 0) === null) throw new Invalid('there is no such date');
    return calendar;
  } catch (error) {
    if (!(error instanceof Invalid)) throw error;
    const message = `${JSON.stringify(text)} is not a calendar event: ${error.message}`;
    throw badField('calendar', message, `Give ${calendarSyntax}.`);
  }
}

/** The first occurrence after this time. One that daylight saving time skips is at the end of the gap, and one that it
 * repeats occurs only the first time. */
export function nextOccurrence(calendar: Calendar, afterMs: number): number {
  let local = calendar.zone(Math.floor(afterMs / minuteMs));
  for (;;) {
    local = nextLocalTime(calendar, local) as number; // `parseCalendar` has found one
    const atMs = firstReached(calendar.zone, local) * minuteMs;
    if (atMs > afterMs) return atMs;
  }
}

function nextLocalTime(calendar: Calendar, after: number): number | null {
  const today = Math.floor(after / minutesPerDay);
  for (let days = today; days < today + searchedDays; days += 1) {
    if (!calendar.weekdays.includes(weekdayOf(days))) continue;
    const { month, day } = dateOf(days);
    if (!calendar.months.includes(month) || !calendar.days.includes(day)) continue;
    const minute = calendar.minutesOfDay.find((it) => days * minutesPerDay + it > after);
    if (minute !== undefined) return days * minutesPerDay + minute;
  }
  return null;
}

function parseWords(given: readonly string[]): Calendar {
  const [first = '', ...others] = given;
  if (first === '') throw new Invalid('it is empty');
  if (given.length === 5 && /^[\d*]/.test(first)) throw new Invalid('it looks like a crontab line');
  const shorthand = shorthands.get(first.toLowerCase());
  const words = [shorthand ?? first, ...others];
  const take = (pattern: RegExp): string | undefined => {
    // Only a zone may follow a shorthand.
    const isAllowed = shorthand === undefined || words.length === given.length;
    return isAllowed && pattern.test(words[0] ?? '') ? words.shift() : undefined;
  };
  const weekdays = take(/^[a-z]/i) ?? 'Mon..Sun';
  const date = take(/^[^a-z:]*-[^a-z:]*$/i) ?? '*-*-*';
  const time = take(/:/) ?? '00:00';
  const zone = /^[a-z]/i.test(words[0] ?? '') ? zoneOf(words.shift() ?? '') : utc;
  if (words.length > 0) throw new Invalid(`"${words[0]}" is not expected there`);
  return { weekdays: weekdaysOf(weekdays), ...datesOf(date), minutesOfDay: timesOf(time), zone };
}

function zoneOf(name: string): Zone {
  const zone = name.toUpperCase() === 'UTC' ? utc : zoneNamed(name);
  if (zone === null) throw new Invalid(`there is no time zone ${name}`);
  return zone;
}

function weekdaysOf(list: string): number[] {
  const weekday = (name: string): number => {
    const index = weekdayNames.findIndex((it) => [it, it.slice(0, 3)].includes(name.toLowerCase()));
    if (index < 0) throw new Invalid(`"${name}" is not a weekday`);
    return index;
  };
  return ascending(
    list.split(',').flatMap((item) => {
      const [from = '', to = from, ...rest] = item.split('..');
      if (rest.length > 0) throw new Invalid(`"${item}" is not a range`);
      return range(item, weekday(from), weekday(to), 1);
    }),
  );
}

function datesOf(date: string): Pick<Calendar, 'months' | 'days'> {
  const [, month, day] = /^(?:\*-)?([^-]+)-([^-]+)$/.exec(date) ?? [];
  if (month === undefined || day === undefined) throw new Invalid('a date is *-MONTH-DAY');
  return { months: numbersOf(month, 'month', 1, 12), days: numbersOf(day, 'day', 1, 31) };
}

function timesOf(time: string): number[] {
  const [, hour, minute] = /^([^:]+):([^:]+)(?::00?)?$/.exec(time) ?? [];
  if (hour === undefined || minute === undefined) throw new Invalid('a time is HOUR:MINUTE');
  const minutes = numbersOf(minute, 'minute', 0, 59);
  return numbersOf(hour, 'hour', 0, 23).flatMap((it) => minutes.map((more) => it * 60 + more));
}

/** A list of `*`, `N` and `N..M`, each with an optional `/STEP`. */
function numbersOf(list: string, unit: string, least: number, most: number): number[] {
  return ascending(
    list.split(',').flatMap((item) => {
      const match = /^(?:\*|(\d\d?)(?:\.\.(\d\d?))?)(?:\/(\d\d?))?$/.exec(item);
      const [, first, last, step] = match ?? [];
      const from = Number(first ?? least);
      const to = Number(last ?? (first === undefined || step !== undefined ? most : from));
      if (match === null || from < least || Math.max(from, to) > most) {
        throw new Invalid(`the ${unit} must be from ${least} to ${most}, not "${item}"`);
      }
      const every = Number(step ?? 1);
      if (every < 1 || every > most) throw new Invalid(`the step of "${item}" is not 1 to ${most}`);
      return range(item, from, to, every);
    }),
  );
}

function range(item: string, from: number, to: number, step: number): number[] {
  if (to < from) throw new Invalid(`the range "${item}" runs backwards`);
  return Array.from({ length: Math.floor((to - from) / step) + 1 }, (_, at) => from + at * step);
}

const ascending = (values: number[]): number[] => [...new Set(values)].sort((a, b) => a - b);

/** On average. */
export function runsPerDay({ weekdays, months, days, minutesOfDay }: Calendar): number {
  const daysPerMonth = 365.25 / 12;
  const share =
    (weekdays.length / 7) * (months.length / 12) * Math.min(1, days.length / daysPerMonth);
  return share * minutesOfDay.length;
}
