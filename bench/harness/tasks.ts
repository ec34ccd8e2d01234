// Times a task by its own record, without the start of a command.

import { setTimeout } from 'node:timers/promises';
import type { ApiClient } from '../../src/api/client/client.ts';
import type { TaskReply } from '../../src/schema/tasks.ts';

/** Rejects if the task fails. */
export async function taskMs(
  client: ApiClient,
  begun: Promise<TaskReply<unknown>>,
): Promise<number> {
  for (let task = await begun; ; task = await client.task(task)) {
    if (task.error !== null) throw new Error(task.error.message);
    if (task.endedAt !== null) return task.endedAt - task.startedAt;
    await setTimeout(100);
  }
}
