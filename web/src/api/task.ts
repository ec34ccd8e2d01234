// Follows a task that this page has begun, and reports its end.

import { type InputOf, requestOf } from '../../../src/api/routes/call.ts';
import type { RouteKey } from '../../../src/api/routes/table.ts';
import type { TaskReply } from '../../../src/schema/tasks.ts';
import { ApiError, call, change, ownChanges } from './client.ts';

const pollMs = { first: 100, most: 700 };
/** The host of the task, or that of the page, may be restarting. */
const maxFailedPolls = 30;

export const tooLateText = 'It was too late to cancel.';

const ends = new WeakMap<object, Promise<TaskReply>>();

async function follow(begun: TaskReply): Promise<TaskReply> {
  let task = begun;
  let waitMs = pollMs.first;
  for (let failures = 0; task.state === 'queued' || task.state === 'running';) {
    await new Promise((resolve) => setTimeout(resolve, waitMs));
    waitMs = Math.min(2 * waitMs, pollMs.most);
    try {
      task = await call('GET /v1/tasks/:id', { id: begun.id });
      failures = 0;
    } catch {
      if (++failures < maxFailedPolls) continue;
      const message = `The outcome of this task is not known: ${begun.title}`;
      throw new ApiError(0, { code: 'outcome-unknown', message, todo: 'Look under Tasks.' });
    }
  }
  ownChanges.value++;
  return task;
}

/** Resolves with the task when it has ended, however. All callers share one poll. */
export function endOf(begun: TaskReply): Promise<TaskReply> {
  return ends.getOrInsertComputed(begun, () => follow(begun));
}

/** Resolves with the task's result, and rejects with its error. `cancelled` cancels the task, which succeeds all the same
 * if that comes too late. */
export async function resultOf<Result>(
  begun: TaskReply<Result>,
  cancelled?: AbortSignal,
): Promise<Result> {
  const cancel = (): void =>
    void call('POST /v1/tasks/:id/cancel', { id: begun.id }).catch(() => {});
  if (cancelled?.aborted) cancel();
  cancelled?.addEventListener('abort', cancel);
  const task = await endOf(begun).finally(() => cancelled?.removeEventListener('abort', cancel));
  if (task.error !== null) throw new ApiError(500, task.error);
  return task.result as Result;
}

/** Calls a route that supports `respond-async`, so that waiting holds none of the browser's six connections. */
export function beginTask<Key extends RouteKey>(
  route: Key,
  input: InputOf<Key>,
): Promise<TaskReply<object | null>> {
  return change(requestOf(route, input), { headers: { prefer: 'respond-async' } });
}
