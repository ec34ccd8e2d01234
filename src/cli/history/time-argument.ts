// A point in time as an option's value: a duration ago, or a date and time. Times are UTC, like those in the output.

import { InvalidArgumentError } from '@commander-js/extra-typings';
import { parseDuration } from '../../model/quantities.ts';

const timePattern =
  /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:\.\d{1,3})?)?) ?(Z|UTC|[+-]\d\d:\d\d)?)?$/;

/** Returns milliseconds since 1970. */
export function pointInTime(text: string): number {
  const agoMs = parseDuration(text);
  if (agoMs !== null) return Math.max(0, Math.round(Date.now() - agoMs));
  const [, date, time = '00:00', zone = 'Z'] = timePattern.exec(text.trim()) ?? [];
  const at = Date.parse(`${date}T${time}${zone === 'UTC' ? 'Z' : zone}`);
  // `Date` takes February 30 for a day in March.
  if (at >= 0 && new Date(`${date}T00:00Z`).toISOString().slice(0, 10) === date) return at;
  throw new InvalidArgumentError(
    'Expected a duration such as 30min or 7d, or a UTC time such as 2026-01-31 or "2026-01-31 14:30".',
  );
}

export function timeText(at: number): string {
  return new Date(at).toISOString().slice(0, 23).replace('T', ' ');
}
