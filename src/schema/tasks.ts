// Schemas of tasks: long operations with their progress and result.

import { Type } from 'typebox';
import type { HostId, VmId } from '../model/ids.ts';
import { taskStates } from '../model/operations/task.ts';
import { stepStates } from '../model/vm/batch.ts';
import {
  closed,
  ErrorSchema,
  field,
  type Infer,
  integerOrNull,
  marked,
  nullable,
  number,
  numberOrNull,
  objects,
  optional,
  queryFlag,
  subjects,
  text,
  textOrNull,
  textUpTo,
  VmNameOrId,
  vmIdAndName,
} from './common.ts';
import { Time } from './monitoring/history.ts';
import { pageQuery } from './paging.ts';

export const TaskParamsSchema = closed({
  id: field(marked('task', textUpTo(128, 'the id of a task')), 'Id of the task.'),
});

export const TaskQuerySchema = closed({
  active: queryFlag('`true`: only tasks that are queued or running.'),
  failedSince: optional(
    Time,
    'With `active`: also the tasks that have failed at or after this time, in milliseconds since 1970, unless the same work has succeeded since.',
  ),
  vm: optional(marked('vmFilter', VmNameOrId), 'Only tasks of this VM, by name or id.'),
  kind: optional(textUpTo(64, 'a kind of task'), 'Only tasks of this kind.'),
  ...pageQuery,
});

const BatchStepSchema = closed({
  ...vmIdAndName,
  state: field(Type.Enum([...stepStates]), '`skipped`: the action had nothing to do for the VM.'),
  text: text('What was done, or why the VM was skipped, for people. It may be empty.'),
  result: optional(
    Type.Record(Type.String(), Type.String()),
    'Has `host`, `snapshot`, `backup` or `binItem`, depending on the action.',
  ),
  warning: optional(Type.String(), 'What to know although it has succeeded.'),
  subjects,
  error: optional(ErrorSchema, "Why the VM's request has failed."),
});
export type BatchStep = Infer<typeof BatchStepSchema>;

export const TaskSchema = closed({
  id: text('Id of the task. That of a migration is the id of the migration.'),
  kind: text('Such as `vm.migrate`, `vm.import` or `host.maintenance`. Later releases add kinds.'),
  title: text('What it does, for people.'),
  host: text(
    'The host that keeps the task; of a migration, the source. A queued task moves with its VM.',
  ),
  vm: textOrNull('Id of the VM that it concerns, if that exists.'),
  vmName: textOrNull('Name of that VM.'),
  project: optional(Type.String(), 'The project of that VM when the task began.'),
  user: textOrNull('Who has asked for it over HTTPS.'),
  state: field(
    Type.Enum([...taskStates]),
    '`queued`: it waits, and `progress.text` says for what. The last three are final.',
  ),
  progress: field(
    closed({
      percent: integerOrNull('From 0 to 100; null if it is not known.'),
      text: text('What it is doing or waiting for. It may be empty.'),
    }),
    'How far it has come.',
  ),
  cancelRole: field(
    nullable(Type.Enum(['operator', 'admin'])),
    'The role that can cancel it now; null if nobody can.',
  ),
  finalStep: optional(Type.String(), 'The step since which it can no longer be cancelled.'),
  warning: optional(Type.String(), 'What to know although it has succeeded.'),
  subjects,
  startedAt: number('Milliseconds since 1970.'),
  endedAt: numberOrNull('Milliseconds since 1970.'),
  result: field(Type.Unknown(), 'Null unless it has succeeded. The keys depend on the kind.'),
  error: field(nullable(ErrorSchema), 'Why it has failed or was cancelled.'),
  projects: optional(
    Type.Array(Type.String()),
    'Of a batch: the projects of its VMs when it began, with an empty name for none.',
  ),
  steps: optional(Type.Array(BatchStepSchema), 'Of a batch: one for each VM. Absent in lists.'),
});

export const TaskPageSchema = closed({
  tasks: field(Type.Array(TaskSchema), 'The newest first.'),
  next: textOrNull('The cursor of the next page; null on the last.'),
  missing: objects('The hosts that could not be asked for their tasks.', {
    host: text('Name of the host.'),
    text: text('Why, as a sentence.'),
  }),
});

export type TaskQuery = Infer<typeof TaskQuerySchema>;
export interface TaskReply<Result = unknown> extends Infer<typeof TaskSchema> {
  readonly result: Result | null;
}
export type TaskPageReply = Infer<typeof TaskPageSchema>;
export type TaskProgress = TaskReply['progress'];
export type MissingHost = TaskPageReply['missing'][number];

/** As hosts keep and exchange it. It only reports on its operation: no decision depends on one. */
export interface Task<Result = unknown> extends TaskReply<Result> {
  readonly host: HostId;
  readonly vm: VmId | null;
}
