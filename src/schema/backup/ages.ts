// The schema of what a VM shows about its backups.

import {
  closed,
  type Infer,
  number,
  numberOrNull,
  objectOrNull,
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
});

export type BackupAges = Infer<typeof BackupAgesSchema>;
