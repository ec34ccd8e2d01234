// Durations, times and sizes as people read them.

import { roundSize } from '../../src/model/quantities.ts';

/** `350 ms`, `4.2 s`, `3 min 5 s`, `2 h 10 min`, `3 d 4 h`. */
export function formatDuration(ms: number): string {
  if (ms < 1000) return `${Math.max(0, Math.round(ms))} ms`;
  if (ms < 59_950) return `${Number((ms / 1000).toFixed(1))} s`;
  const seconds = Math.round(ms / 1000);
  const pair = (count: number, per: number, large: string, small: string) =>
    `${Math.floor(count / per)} ${large}${count % per === 0 ? '' : ` ${count % per} ${small}`}`;
  if (seconds < 3600) return pair(seconds, 60, 'min', 's');
  if (seconds < 86_400) return pair(Math.floor(seconds / 60), 60, 'h', 'min');
  return pair(Math.floor(seconds / 3600), 24, 'd', 'h');
}

const timeFormat = new Intl.DateTimeFormat(undefined, { timeStyle: 'medium' });
const dateFormat = new Intl.DateTimeFormat(undefined, { dateStyle: 'medium', timeStyle: 'medium' });

/** In the browser's time zone, with the date unless it is today. */
export function formatTime(atMs: number): string {
  const isToday = new Date(atMs).toDateString() === new Date().toDateString();
  return (isToday ? timeFormat : dateFormat).format(atMs);
}

export const timeOrDash = (atMs: number | null): string => (atMs === null ? '–' : formatTime(atMs));

export const sizeOrDash = (bytes: number | null): string =>
  bytes === null ? '–' : roundSize(bytes);

/** `1 host`, `3 hosts`. */
export function plural(count: number, noun: string, nouns = `${noun}s`): string {
  return `${count.toLocaleString('en')} ${count === 1 ? noun : nouns}`;
}
