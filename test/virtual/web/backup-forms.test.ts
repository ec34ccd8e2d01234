import { expect, test } from 'vitest';
import {
  keepText,
  scheduleFormOf,
  scheduleRequest,
} from '../../../web/src/pages/backups/backup-values.ts';

const settings = {
  calendar: '02:30',
  repository: '/b',
  keyFile: '/k',
  keep: { last: 2, daily: 7 },
};
const form = scheduleFormOf({ name: 'nightly', ...settings });

test('an untouched form saves the same schedule', () => {
  expect(scheduleRequest(form)).toEqual(settings);
  expect(keepText(settings.keep)).toBe('2 newest, 7 daily');
});

test('empty fields mean no key, and that all backups stay', () => {
  const keep = { ...form.keep, last: '', daily: '' };
  expect(scheduleRequest({ ...form, keyFile: ' ', keep })).toStrictEqual({
    calendar: '02:30',
    repository: '/b',
  });
});
