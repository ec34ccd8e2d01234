// Follows a task that this page has begun, and reports its end.

import type { TaskReply } from '../../../src/schema/tasks.ts';
import { ApiError, call, ownChanges } from './client.ts';

const pollMs = 700;
/** The host of the task, or that of the page, may be restarting. */
const maxFailedPolls = 30;

/** Resolves with the task's result, and rejects with its error. */
export async function resultOf<Result>(
  begun: TaskReply<Result>,
  onWarning?: (text: string) => void,
): Promise<Result> {
  let task: TaskReply = begun;
  for (let failures = 0; task.state === 'queued' || task.state === 'running';) {
    await new Promise((resolve) => setTimeout(resolve, pollMs));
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
  if (task.error !== null) throw new ApiError(500, task.error);
  if (task.warning !== undefined) onWarning?.(task.warning);
  return task.result as Result;
}
