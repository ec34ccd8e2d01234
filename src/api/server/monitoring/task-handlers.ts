// Handlers for listing and cancelling tasks.

import type { FastifyRequest } from 'fastify';
import type { Manager } from '../../../manager/api.ts';
import { HoldfastError } from '../../../model/errors.ts';
import { hasTaskEnded, withoutSuperseded } from '../../../model/operations/task.ts';
import { includesRole } from '../../../model/settings/access.ts';
import { batchKind } from '../../../model/vm/batch.ts';
import type { ErrorReply } from '../../../schema/common.ts';
import type { Task, TaskQuery, TaskReply } from '../../../schema/tasks.ts';
import type { taskRoutes } from '../../routes/monitoring/tasks.ts';
import { callerOf } from '../access/callers.ts';
import { pageOf, timeKey } from '../conventions/paging.ts';
import type { Handlers } from '../handlers.ts';
import { scopes } from '../projects/scope.ts';

/** The error of a VM's change can quote its commands or user data, which a viewer must not read. */
function shown(request: FastifyRequest, whole: Task): TaskReply {
  const task = scopes.get(request)?.shownTask(whole) ?? whole;
  const caller = callerOf(request);
  const mayRead =
    caller === null || caller.user === task.user || includesRole(caller.role, 'operator');
  if (mayRead || task.kind !== batchKind('set')) return task;
  const hidden = ({ code }: ErrorReply): ErrorReply => ({
    code,
    message: 'The details are hidden from viewers',
    todo: '',
    subjects: [],
  });
  const steps = task.steps?.map((one) => (one.error ? { ...one, error: hidden(one.error) } : one));
  return { ...task, steps: steps ?? [] };
}

export function taskHandlers(manager: Manager): Handlers<typeof taskRoutes> {
  return {
    'GET /v1/tasks': async (request) => {
      const { query } = request;
      const scope = scopes.get(request);
      const { tasks, missing } = await manager.tasks.list();
      const selected = (query.active === 'true' ? withoutSuperseded(tasks) : tasks).filter(
        (task) => matches(task, query) && (scope?.has(scope.projectOfTask(task)) ?? true),
      );
      const keyOf = ({ startedAt, id }: Task) => `${timeKey(startedAt, 'desc')} ${id}`;
      const { items, next } = pageOf(selected, keyOf, query);
      return { tasks: items, next, missing };
    },
    'GET /v1/tasks/:id': async (request) =>
      shown(request, await manager.tasks.get(request.params.id)),
    'POST /v1/tasks/:id/cancel': async (request) => {
      const { id, cancelRole } = await manager.tasks.get(request.params.id);
      // The guard has decided for the member of a project.
      const caller = scopes.has(request) ? null : callerOf(request);
      if (caller !== null && cancelRole !== null && !includesRole(caller.role, cancelRole)) {
        const text = `Cancelling this task needs the role ${cancelRole}; you are ${caller.user} with the role ${caller.role}`;
        throw new HoldfastError('forbidden', text);
      }
      return shown(request, await manager.tasks.cancel(id));
    },
  };
}

function matches(task: Task, { active, failedSince, vm, kind }: TaskQuery): boolean {
  const isNewFailure =
    task.state === 'failed' && (task.endedAt ?? 0) >= Number(failedSince ?? Infinity);
  if (active === 'true' && hasTaskEnded(task) && !isNewFailure) return false;
  if (vm !== undefined && vm !== task.vm && vm !== task.vmName) return false;
  return kind === undefined || kind === task.kind;
}
