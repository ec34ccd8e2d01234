// Follows a task to its end, with progress on standard error.

import { ApiError } from '../../api/client/client.ts';
import { statesOf } from '../../api/client/tasks.ts';
import { HoldfastError } from '../../model/errors.ts';
import { hasTaskEnded } from '../../model/operations/task.ts';
import type { TaskReply } from '../../schema/tasks.ts';
import { interruption } from '../shell/process/signals.ts';
import type { Session } from '../shell/session.ts';
import { eraseLine, redraw } from '../shell/status-line.ts';
import { inline } from '../shell/terminal.ts';
import { progressText } from './task-text.ts';

/** Between lines of progress, where they cannot be redrawn. */
const linePauseMs = 2000;

const lastWarnings = new WeakMap<Session, string>();

/** A plan, and then the work itself, have the same warning. */
function warnOnce(session: Session, text: string): void {
  if (lastWarnings.get(session) !== text) session.io.err(`warning: ${inline(text)}\n`);
  lastWarnings.set(session, text);
}

/** Resolves with the task's result, and rejects with its error. */
export async function resultOf<Result>(
  session: Session,
  begun: TaskReply<Result>,
): Promise<Result> {
  const { error, result } = await waitForTask(session, begun);
  if (error !== null) throw new ApiError(error);
  return result as Result;
}

/** Like `resultOf`, but Ctrl-C cancels the task. A second one ends the wait. */
export async function resultOrCancel<Result>(
  session: Session,
  begun: TaskReply<Result>,
): Promise<Result> {
  const stop = interruption('The command');
  stop.signal.addEventListener('abort', () => {
    stop.release();
    session.call('POST /v1/tasks/:id/cancel', { id: begun.id }).catch(() => undefined);
  });
  return resultOf(session, begun).finally(stop.release);
}

/** One line on standard error, which is redrawn at a terminal. With JSON output there is none. */
export function progressLine(session: Session): Disposable & { show(text: string): void } {
  let shown = { line: '', atMs: Number.NEGATIVE_INFINITY };
  return {
    show(text) {
      const line = inline(text).trimEnd();
      if (session.io.errIsTerminal) return redraw(session, line);
      if (line === shown.line || performance.now() - shown.atMs < linePauseMs) return;
      shown = { line, atMs: performance.now() };
      session.tell(line);
    },
    [Symbol.dispose]: () => eraseLine(session),
  };
}

interface Following {
  /** How long the task's host may be unreachable. */
  readonly outageMs?: number | undefined;
  readonly onPoll?: (task: TaskReply) => Promise<void>;
  /** Ends the display of progress. */
  readonly quietAfter?: AbortSignal;
  /** Takes the task's warning, which is otherwise printed at once. */
  readonly onWarning?: (text: string) => void;
}

/** Resolves with the task when it has ended, in whatever state. */
export async function waitForTask<Result>(
  session: Session,
  first: TaskReply<Result>,
  timeoutMs = Number.POSITIVE_INFINITY,
  { outageMs, onPoll, quietAfter, onWarning = (text) => warnOnce(session, text) }: Following = {},
): Promise<TaskReply<Result>> {
  const line = progressLine(session);
  const deadlineMs = performance.now() + timeoutMs;
  let task = first;
  try {
    for await (task of statesOf(await session.client(), first, outageMs)) {
      if (hasTaskEnded(task)) break;
      if (performance.now() >= deadlineMs) {
        throw new HoldfastError('timeout', `Task ${task.id} is still ${task.state}`, { hint: '' });
      }
      await onPoll?.(task);
      if (!quietAfter?.aborted) line.show(`${task.title} ... ${progressText(task)}`);
    }
    return task;
  } finally {
    eraseLine(session);
    if (!session.json && task.warning !== undefined) onWarning(task.warning);
  }
}
