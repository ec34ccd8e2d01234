// The schema of what a VM shows about its backups.

import {
  closed,
  type Infer,
  number,
  numberOrNull,
  objectOrNull,
  optional,
  text,
  textOrNull,
} from '../common.ts';

export const BackupAgesSchema = closed({
  lastGoodAt: numberOrNull(
    'The instant of its newest backup that is not known to be damaged or removed, in milliseconds since 1970.',
  ),
  lastTestedAt: numberOrNull('The instant of the newest backup that has passed a test.'),
  lastTest: objectOrNull('The last test of any of its backups.', {
    backup: text('Id of the backup.'),
    repository: text('Its repository.'),
    at: number('When the test ended.'),
    error: textOrNull('Why it has failed; null if it has passed.'),
  }),
  failure: optional(
    closed({
      plan: text('`schedule NAME` or `job NAME`.'),
      at: number('When the failed run began, or the overdue one was due.'),
      error: textOrNull('Why it made no backup; null if it is overdue.'),
    }),
    'Present if the last run of one of its schedules or jobs made no backup, or the next one is overdue.',
  ),
});

export type BackupAges = Infer<typeof BackupAgesSchema>;
