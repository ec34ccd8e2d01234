// Client calls for tasks.

import type { TaskPageReply, TaskQuery, TaskReply } from '../../../schema/tasks.ts';
import type { ApiClient } from '../client.ts';

const taskPath = (id: string): string => `/v1/tasks/${encodeURIComponent(id)}`;

export function listTasks(client: ApiClient, query: TaskQuery = {}): Promise<TaskPageReply> {
  return client.ask(`/v1/tasks?${new URLSearchParams({ ...query }).toString()}`);
}

export function getTask(client: ApiClient, id: string): Promise<TaskReply> {
  return client.ask(taskPath(id));
}

export function cancelTask(client: ApiClient, id: string): Promise<TaskReply> {
  return client.command('POST', `${taskPath(id)}/cancel`, {});
}
