// Dates and time zones. A local time is a number of minutes since 1970-01-01 00:00 on a zone's clocks.
//
// Not with `Temporal`: the Node that the Debian package ships is built without it, and it rejects zones such as `PST`,
// which a stored schedule may name.

/* oxlint-disable no-restricted-globals -- `Date` only converts given times here, and never reads the clock. */

export const minuteMs = 60_000;
export const minutesPerDay = 1440;

export function dateOf(days: number): { year: number; month: number; day: number } {
  const date = new Date(days * minutesPerDay * minuteMs);
  return { year: date.getUTCFullYear(), month: date.getUTCMonth() + 1, day: date.getUTCDate() };
}

/** Monday is 0. */
export const weekdayOf = (days: number): number => (((days + 3) % 7) + 7) % 7;

/** Such as `2027-01-31 02:00 UTC`. */
export function utcText(wallTimeMs: number): string {
  return `${new Date(wallTimeMs).toJSON()?.slice(0, -8).replace('T', ' ')} UTC`;
}

/** Such as `2026-01-01 00:00:01.015`. */
export function exactUtcText(wallTimeMs: number): string {
  return new Date(wallTimeMs).toISOString().slice(0, -1).replace('T', ' ');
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
      const day = Date.UTC(part('year'), part('month') - 1, part('day'));
      return day / minuteMs + part('hour') * 60 + part('minute');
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
