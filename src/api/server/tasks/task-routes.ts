// Routes that list, show and cancel tasks.

import type { Manager } from '../../../manager/api.ts';
import { HoldfastError } from '../../../model/errors.ts';
import { hasTaskEnded, type Task } from '../../../model/operations/task.ts';
import { includesRole } from '../../../model/settings/access.ts';
import { NothingSchema } from '../../../schema/common.ts';
import {
  type TaskPageReply,
  TaskPageSchema,
  TaskParamsSchema,
  type TaskQuery,
  TaskQuerySchema,
  type TaskReply,
  TaskSchema,
} from '../../../schema/tasks.ts';
import { callerOf } from '../access/callers.ts';
import type { App } from '../app.ts';
import { pageOf, timeKey } from '../conventions/paging.ts';

export function addTaskRoutes(app: App, manager: Manager): void {
  app.get(
    '/v1/tasks',
    {
      schema: {
        summary: 'List the running and recently ended tasks of all hosts.',
        querystring: TaskQuerySchema,
        returns: TaskPageSchema,
      },
    },
    async ({ query }): Promise<TaskPageReply> => {
      const { tasks, missing } = await manager.tasks.list();
      const selected = tasks.filter((task) => matches(task, query));
      const keyOf = ({ startedAt, id }: Task) => `${timeKey(startedAt, 'desc')} ${id}`;
      const { items, next } = pageOf(selected, keyOf, query);
      return { tasks: items, next, missing };
    },
  );
  app.get(
    '/v1/tasks/:id',
    { schema: { summary: 'Get a task.', params: TaskParamsSchema, returns: TaskSchema } },
    ({ params }): Promise<TaskReply> => manager.tasks.get(params.id),
  );
  app.post(
    '/v1/tasks/:id/cancel',
    {
      schema: {
        summary: 'Cancel a task.',
        details:
          'This needs the role in its `cancelRole`, and fails with `conflict` if that is null. The task may run on while it cleans up.',
        params: TaskParamsSchema,
        body: NothingSchema,
        returns: TaskSchema,
      },
    },
    async (request): Promise<TaskReply> => {
      const { id, cancelRole } = await manager.tasks.get(request.params.id);
      const caller = callerOf(request);
      if (caller !== null && cancelRole !== null && !includesRole(caller.role, cancelRole)) {
        const text = `Cancelling this task needs the role ${cancelRole}; you are ${caller.user} with the role ${caller.role}`;
        throw new HoldfastError('forbidden', text);
      }
      return manager.tasks.cancel(id);
    },
  );
}

function matches(task: Task, { active, vm, kind }: TaskQuery): boolean {
  if (active === 'true' && hasTaskEnded(task)) return false;
  if (vm !== undefined && vm !== task.vm && vm !== task.vmName) return false;
  return kind === undefined || kind === task.kind;
}
