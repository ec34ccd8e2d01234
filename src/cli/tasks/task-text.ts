// Tasks as text.

import { roughDuration } from '../../model/text/rough-duration.ts';
import { sentence } from '../../model/text/sentence.ts';
import type { BatchStep, TaskPageReply, TaskReply } from '../../schema/tasks.ts';
import type { Io } from '../shell/io.ts';
import { pairs, tableOf, textLines } from '../shell/tables.ts';
import { timeText } from '../shell/texts.ts';

function stateText(io: Io, { state }: TaskReply): string {
  return state === 'failed' ? io.style('red', state) : state;
}

/** Such as `42%, Copying memory`. */
export function progressText({ progress: { percent, text } }: TaskReply): string {
  return [percent === null ? '' : `${percent}%`, text].filter((part) => part !== '').join(', ');
}

function detailsText(task: TaskReply): string {
  const { startedAt, endedAt, error } = task;
  if (endedAt === null) return progressText(task);
  return error?.message ?? `took ${roughDuration(Math.max(0, endedAt - startedAt))}`;
}

export function taskTable(io: Io, { tasks, next, missing }: TaskPageReply): string {
  const table = tableOf(io, tasks, (task) => ({
    ID: task.id,
    STARTED: timeText(task.startedAt),
    TASK: task.title,
    STATE: stateText(io, task),
    DETAILS: detailsText(task),
  }));
  return [
    tasks.length === 0 ? 'There are no such tasks.\n' : table,
    next === null ? '' : 'There are older tasks; raise --limit to see them.\n',
    textLines(missing.map(({ host, text }) => `The tasks of ${host} are missing: ${text}`)),
  ].join('');
}

export function taskDetails(io: Io, task: TaskReply): string {
  const { endedAt, result, error, cancelRole, finalStep } = task;
  const tooLate = endedAt === null && finalStep ? `no longer possible: ${finalStep}` : null;
  const details = pairs(io, [
    ['Task', task.title],
    ['Id', task.id],
    ['Kind', task.kind],
    ['Host', task.host],
    ['User', task.user],
    ['State', stateText(io, task)],
    ['Progress', endedAt === null ? progressText(task) || null : null],
    ['Started', timeText(task.startedAt)],
    ['Ended', endedAt === null ? null : timeText(endedAt)],
    ['Cancel', cancelRole === null ? tooLate : `holdfast task cancel ${task.id}`],
    ['Result', result === null ? null : JSON.stringify(result)],
    ['Error', error?.message],
  ]);
  return task.steps?.length ? `${details}\n${stepTable(io, task.steps)}` : details;
}

/** `state` may also be a word that only the CLI has. */
export type ShownStep = Omit<BatchStep, 'state'> & { readonly state: string };

export function stepTable(io: Io, steps: readonly ShownStep[]): string {
  return tableOf(io, steps, ({ name, state, text, warning, error }) => ({
    NAME: name,
    RESULT: state === 'failed' ? io.style('red', state) : state,
    DETAILS: error
      ? `${sentence(error.message)} ${error.todo}`
      : [text, warning && `Warning: ${warning}`].filter(Boolean).join('. '),
  }));
}
