// Schemas of backup schedules.

import { Type } from 'typebox';
import { scheduleStates } from '../../model/backup/schedule.ts';
import { calendarSyntax, maxCalendarLength } from '../../model/calendar/calendar.ts';
import {
  closed,
  field,
  flag,
  type Infer,
  marked,
  Name,
  nullable,
  number,
  numberOrNull,
  objectOrNull,
  optional,
  text,
  textOrNull,
  VmNameOrId,
} from '../common.ts';
import { newRepository, RetentionSchema, repositoryKeys } from './backups.ts';

const Calendar = Type.String({
  pattern: '^[ -~]+$',
  maxLength: maxCalendarLength,
  description: calendarSyntax,
});

export const scheduleSettings = {
  calendar: field(Calendar, "When to back up, in systemd's notation. The default zone is UTC."),
  ...repositoryKeys,
  keep: optional(
    RetentionSchema,
    'Which of its backups the schedule keeps, by the days of its calendar.',
    'all',
  ),
  copyTo: optional(
    marked('repository', Name),
    'After each run, copy its backups to this named repository.',
    'no copies',
  ),
  copyKeep: optional(RetentionSchema, 'Which of the copies it keeps.', 'like `keep`'),
  copyUnencrypted: flag('Allow the copies of encrypted backups to be plain.'),
  verify: optional(
    Calendar,
    "The first run after each of these times also verifies the VM's backups.",
    'never',
  ),
  test: optional(
    marked('backupTest', Calendar),
    'The first run after each of these times also tests its backup.',
    'never',
  ),
};

const run = {
  host: text('The host that makes the backup.'),
  startedAt: number('Milliseconds since 1970.'),
};

export const unencrypted = flag('Allow a move from an encrypted repository to a plain one.');

export const BackupScheduleRequestSchema = closed({
  ...scheduleSettings,
  newRepository,
  unencrypted,
});

export const BackupScheduleSchema = closed({
  vm: text('Id of the VM.'),
  vmName: text('Name of the VM.'),
  name: text('Name of the schedule.'),
  ...scheduleSettings,
  repositoryId: text('A run fails unless it finds this repository at the path.'),
  state: field(
    Type.Enum(scheduleStates),
    '`new`: it has not run yet. `missed`: a run has been due for more than an hour.',
  ),
  paused: optional(Type.String(), 'Why it does not run.'),
  checkedAt: optional(
    closed({
      verify: optional(Type.Number(), 'Of a verification.'),
      test: optional(Type.Number(), 'Of a test.'),
    }),
    'When the last run that has passed each check began.',
  ),
  nextAt: number('When the next run is due, in milliseconds since 1970.'),
  running: field(nullable(closed(run)), 'The run that is under way.'),
  last: objectOrNull('The last run that has ended.', {
    ...run,
    backup: textOrNull('Id of the backup; null if it has failed.'),
    error: textOrNull('Why the backup has failed, or else a step after it.'),
    pruneFailed: optional(Type.Literal(true), 'One of the failed steps was a pruning.'),
  }),
  lastSuccessAt: numberOrNull('When the last run that made a backup began.'),
});

export const BackupScheduleQuerySchema = closed({
  vm: optional(VmNameOrId, 'Only the schedules of this VM.'),
});

export const BackupScheduleParamsSchema = closed({
  vm: field(VmNameOrId, 'Name or id of the VM.'),
  schedule: field(marked('backupSchedule', Name), 'Name of the schedule.'),
});

export type BackupScheduleBody = Infer<typeof BackupScheduleRequestSchema>;
export type BackupScheduleReply = Infer<typeof BackupScheduleSchema>;
