// The schema of what a VM shows about its backups.

import { Type } from 'typebox';
import { closed, field, type Infer, nullable, number, text, textOrNull } from '../common.ts';

export const BackupAgesSchema = closed({
  lastGoodAt: field(
    nullable(Type.Number()),
    'The instant of its newest backup that is not known to be damaged or removed, in milliseconds since 1970.',
  ),
  lastTestedAt: field(
    nullable(Type.Number()),
    'The instant of the newest backup that has passed a test.',
  ),
  lastTest: field(
    nullable(
      closed({
        backup: text('Id of the backup.'),
        repository: text('Its repository.'),
        at: number('When the test ended.'),
        error: textOrNull('Why it has failed; null if it has passed.'),
      }),
    ),
    'The last test of any of its backups.',
  ),
});

export type BackupAges = Infer<typeof BackupAgesSchema>;
