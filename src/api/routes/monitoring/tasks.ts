// Routes for listing and cancelling tasks.

import {
  TaskPageSchema,
  TaskParamsSchema,
  TaskQuerySchema,
  TaskSchema,
} from '../../../schema/tasks.ts';
import type { RouteTable } from '../route.ts';

export const taskRoutes = {
  'GET /v1/tasks': {
    role: 'viewer',
    members: 'filtered',
    summary: 'List the running and recently ended tasks of all hosts.',
    operationId: 'listTasks',
    query: TaskQuerySchema,
    reply: TaskPageSchema,
  },
  'GET /v1/tasks/:id': {
    role: 'viewer',
    members: 'checked',
    summary: 'Get a task.',
    params: TaskParamsSchema,
    reply: TaskSchema,
  },
  'POST /v1/tasks/:id/cancel': {
    role: 'operator',
    members: 'checked',
    summary: 'Cancel a task.',
    details:
      'This needs the role in its `cancelRole`, and fails with `conflict` if that is null. The task may run on while it cleans up.',
    params: TaskParamsSchema,
    reply: TaskSchema,
  },
} satisfies RouteTable;
