// Dates and time zones as arithmetic. A local time is a number of minutes since 1970-01-01 00:00 on a zone's clocks.

export const minuteMs = 60_000;
export const minutesPerDay = 1440;

export interface CivilDate {
  readonly year: number;
  readonly month: number;
  readonly day: number;
}

/** Days since 1970, in years that begin in March, so that a leap day comes last. */
function dayNumber({ year, month, day }: CivilDate): number {
  const years = month <= 2 ? year - 1 : year;
  const leapDays = Math.floor(years / 4) - Math.floor(years / 100) + Math.floor(years / 400);
  return years * 365 + leapDays + Math.floor((153 * ((month + 9) % 12) + 2) / 5) + day - 719_469;
}

export function dateOf(days: number): CivilDate {
  let year = 1971 + Math.floor(days / 365.2425);
  while (dayNumber({ year, month: 1, day: 1 }) > days) year -= 1;
  let month = 12;
  while (dayNumber({ year, month, day: 1 }) > days) month -= 1;
  return { year, month, day: days - dayNumber({ year, month, day: 1 }) + 1 };
}

/** Monday is 0. */
export const weekdayOf = (days: number): number => (((days + 3) % 7) + 7) % 7;

/** Such as `2027-01-31 02:00 UTC`. */
export function utcText(wallTimeMs: number): string {
  const minutes = Math.floor(wallTimeMs / minuteMs);
  const { year, month, day } = dateOf(Math.floor(minutes / minutesPerDay));
  const two = (value: number): string => String(value).padStart(2, '0');
  const time = `${two(Math.floor(minutes / 60) % 24)}:${two(minutes % 60)}`;
  return `${year}-${two(month)}-${two(day)} ${time} UTC`;
}

/** Takes minutes since 1970 in UTC, and returns the local time. */
export type Zone = (utcMinutes: number) => number;

export const utc: Zone = (minutes) => minutes;

/** `name` is from the IANA database. Null: there is no such zone. */
export function zoneNamed(name: string): Zone | null {
  const numeric = 'numeric';
  try {
    const format = new Intl.DateTimeFormat('en-US', {
      timeZone: name,
      hourCycle: 'h23',
      year: numeric,
      month: numeric,
      day: numeric,
      hour: numeric,
      minute: numeric,
    });
    return (minutes) => {
      const parts = format.formatToParts(minutes * minuteMs);
      const part = (type: string): number => Number(parts.find((it) => it.type === type)?.value);
      const days = dayNumber({ year: part('year'), month: part('month'), day: part('day') });
      return days * minutesPerDay + part('hour') * 60 + part('minute');
    };
  } catch {
    return null;
  }
}

/** The first minute, in UTC, at which the zone's clocks show this time or have skipped it. */
export function firstReached(zone: Zone, local: number): number {
  const offsets = [local - minutesPerDay, local + minutesPerDay].map((at) => zone(at) - at);
  let minutes = local - Math.max(...offsets);
  while (zone(minutes) < local) minutes += 1;
  return minutes;
}
