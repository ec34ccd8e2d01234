// The forecast of storage in words, for the status, the web UI and warnings alike.

import { roundSize } from '../quantities.ts';
import { roughDuration } from '../text/rough-duration.ts';
import { dayMs, isFullSoon, type SpaceForecast } from './device-space.ts';

const yearMs = 365 * dayMs;

/** Such as `about 3 h` or `about 5 months`. */
export function timeLeftText(ms: number): string {
  if (ms < 120_000) return 'less than 2 min';
  if (ms < 60 * dayMs) return `about ${roughDuration(ms)}`;
  if (ms < 2 * yearMs) return `about ${Math.round((12 * ms) / yearMs)} months`;
  return ms > 5 * yearMs ? 'more than 5 years' : `about ${Math.round(ms / yearMs)} years`;
}

/** The period in which a rate is given: one that the device lasts for. */
function ratePeriodOf(fullInMs: number | null): readonly [name: string, ms: number] {
  if (fullInMs === null || fullInMs >= 2 * dayMs) return ['a day', dayMs];
  return fullInMs >= 7_200_000 ? ['an hour', 3_600_000] : ['a minute', 60_000];
}

/** Such as `2 GiB an hour`. */
export function rateText(bytesPerDay: number, fullInMs: number | null): string {
  const [name, ms] = ratePeriodOf(fullInMs);
  return `${roundSize((bytesPerDay * ms) / dayMs)} ${name}`;
}

/** Of one device. It begins in lower case. */
export function forecastText(forecast: SpaceForecast | null | undefined): string {
  if (forecast == null) return 'no forecast yet';
  const { fullInMs, bytesPerDay } = forecast;
  if (fullInMs === null) return 'not filling up';
  if (fullInMs === 0) return 'full now';
  return `full in ${timeLeftText(fullInMs)}: it grows by ${rateText(bytesPerDay, fullInMs)}`;
}

interface Place {
  readonly host: string;
  readonly device: string;
}

interface ClusterStorage {
  readonly fullest: (Place & { readonly isFull: boolean }) | null;
  readonly forecast: {
    readonly state: 'unknown' | 'steady' | 'filling';
    readonly first: (SpaceForecast & Place) | null;
    readonly unknownDevices: number;
  };
}

interface Trend {
  /** It begins in lower case. */
  readonly headline: string;
  readonly detail: string | null;
  readonly isUrgent: boolean;
}

const deviceText = ({ host, device }: Place): string => `device ${device} of ${host}`;

export function trendOf({ fullest, forecast }: ClusterStorage): Trend {
  const { state, first, unknownDevices } = forecast;
  const isUrgent = isFullSoon(first);
  if (first?.fullInMs === 0)
    return { headline: 'full now', detail: `${deviceText(first)} has no free space`, isUrgent };
  if (fullest?.isFull === true && !isUrgent) {
    const detail = `${deviceText(fullest)} takes no new disks`;
    return { headline: 'full now', detail, isUrgent: true };
  }
  if (state === 'unknown')
    return { headline: 'no forecast yet', detail: 'it needs about a day of history', isUrgent };
  const unknown = `${unknownDevices} ${unknownDevices === 1 ? 'device has' : 'devices have'} no forecast`;
  // An urgent forecast needs only minutes of history, so the others have none that is urgent.
  const rest = unknownDevices === 0 || isUrgent ? [] : [unknown];
  if (first?.fullInMs == null)
    return { headline: 'not filling up', detail: rest[0] ?? null, isUrgent };
  const growth = `${deviceText(first)} grows by ${rateText(first.bytesPerDay, first.fullInMs)}`;
  return {
    headline: `full in ${timeLeftText(first.fullInMs)} at the present rate`,
    detail: [growth, ...rest].join('; '),
    isUrgent,
  };
}
